"""How much GPU time each job has had, which least-attained-service policies sort by."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from gangsched_framework.durations import SECOND
from gangsched_framework.gpus import WHOLE_GPU, milli_gpus_in
from gangsched_framework.handle import Clock
from gangsched_framework.objects import EntityKey, Pod
from gangsched_framework.saved_state import State
from gangsched_framework.state.hierarchy import Forest

_FEW_RECORDS = 1000


_Record = tuple[int, int]
"""What a job's pods have used, in milli-GPUs × nanoseconds, and the time at which the latest of them left its node."""


class GpuTimes:
    """Tracks how much GPU time each job has used. A job is a hierarchy of pod groups, or a pod without a group.

    When a pod leaves its node, its usage is added to a record under the job's name. A job that is created after the
    record's last update is taken to be a new job that reuses the name, and starts from 0. The replacement of an evicted
    pod does keep the usage, because it is created under the same name at the moment of that update.
    """

    def __init__(self, clock: Clock, forest: Forest, pods: Mapping[str, Pod]) -> None:
        self._clock, self._forest, self._pods = clock, forest, pods
        self._records: dict[EntityKey, _Record] = {}
        self._most_records = _FEW_RECORDS

    def pod_leaving(self, pod: Pod) -> None:
        """Add the GPU time of a pod that is leaving its node to the recorded total of the pod's job."""
        if used := self._used_by(pod):
            job = self.job_of(pod)
            self._records[job] = self._recorded(job, pod) + used, self._clock.time
            if len(self._records) > self._most_records:
                self._drop_ended_jobs()

    def seconds(self, pod: Pod) -> float:
        """Return the GPU-seconds that the pod's job has used so far, in both its past and its running pods.

        This method does not read the clock unless the job currently holds GPUs.
        """
        job = self.job_of(pod)
        used = self._recorded(job, pod) + sum(map(self._used_by, self._bound_pods(job, pod)))
        return used / (WHOLE_GPU * SECOND)

    def job_of(self, pod: Pod) -> EntityKey:
        group = pod.group_key
        return pod.entity_key if group is None else self._forest.root(group) or group

    def _recorded(self, job: EntityKey, pod: Pod) -> int:
        used, time = self._records.get(job, (0, 0))
        return used if used and (self._forest.group(job) or pod).creation_timestamp <= time else 0

    def _bound_pods(self, job: EntityKey, pod: Pod) -> Iterator[Pod]:
        if pod.group_key is None:
            keys = [pod.key]
        else:
            forest = self._forest
            keys = [each.key for leaf in forest.leaves_below(job) for each in forest.scheduled_pods(leaf).values()]
        return (known for key in keys if (known := self._pods.get(key)) is not None and known.node_name)

    def _used_by(self, pod: Pod) -> int:
        if not (milli_gpus := milli_gpus_in(pod.usage.requested.scalars)):
            return 0
        start = pod.creation_timestamp if pod.status.start_time is None else pod.status.start_time
        return milli_gpus * max(0, self._clock.time - start)

    def _drop_ended_jobs(self) -> None:
        now = self._clock.time
        self._records = {
            job: (used, time)
            for job, (used, time) in self._records.items()
            if time == now or self._forest.group(job) is not None or job.full_name in self._pods
        }
        self._most_records = 2 * len(self._records) + _FEW_RECORDS

    def export_state(self) -> State:
        return {"records": self._records.copy(), "most_records": self._most_records}

    def restore_state(self, state: State) -> None:
        self._records, self._most_records = dict(state.get("records", {})), state.get("most_records", _FEW_RECORDS)
