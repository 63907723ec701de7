"""How much GPU time each job has had, which least-attained-service policies sort by."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from itertools import chain

from gangsched_framework.durations import SECOND
from gangsched_framework.gpus import WHOLE_GPU, milli_gpus_in
from gangsched_framework.handle import Clock
from gangsched_framework.objects import EntityKey, Group, Pod
from gangsched_framework.saved_state import State
from gangsched_framework.state.hierarchy import Forest

_FEW_RECORDS = 1000


_Record = tuple[int, int, str]
"""What a job's past pods have used, in milli-GPUs × nanoseconds; the time at which the latest of them left its node;
and the key of the applied workload that owns the job, or ''.
"""


class GpuTimes:
    """Tracks how much GPU time each job has used.

    A job is a tree of groups, or the ungrouped pods of one workload, or a lone pod. When a pod leaves its node, its
    usage is added to a record under the job's name. The records of a workload that the host has applied last until the
    host deletes that workload, so they survive a suspension.

    Any other pod or tree that is created after its record's last update is a new job that reuses the name, and starts
    from 0. The replacement of an evicted pod keeps the usage, because it is created at the moment of that update.
    """

    def __init__(self, clock: Clock, forest: Forest, pods: Mapping[str, Pod]) -> None:
        self._clock, self._forest, self._pods = clock, forest, pods
        self._records: dict[EntityKey, _Record] = {}
        self._most_records = _FEW_RECORDS
        self._jobs_of_workload: dict[str, set[EntityKey]] = {}
        self._workload_of: Callable[[Pod | Group], str] = lambda _: ""
        self._held: Mapping[str, Pod] = {}
        self._ungrouped: dict[EntityKey, dict[int, int]] | None = None
        """The milli-GPUs that each workload's ungrouped pods hold, by their start. None until somebody asks."""

    def follow_host(self, workload_of: Callable[[Pod | Group], str], held: Mapping[str, Pod]) -> None:
        """``workload_of`` gives the key of an object's applied workload, or ''. ``held`` has the uncreated pods."""
        self._workload_of, self._held = workload_of, held

    # --- changes ------------------------------------------------------------------------------------------------------

    def pod_changed(self, old: Pod | None, new: Pod | None) -> None:
        """Note a pod that may have gained or lost its node."""
        if self._ungrouped is None:
            return
        for pod, sign in ((old, -1), (new, 1)):
            if pod is not None and pod.node_name and _is_ungrouped_member(pod):
                job, start = self.job_of(pod), _start_of(pod)
                held = self._ungrouped.setdefault(job, {})
                if milli_gpus := held.pop(start, 0) + sign * _milli_gpus_of(pod):
                    held[start] = milli_gpus
                if not held:
                    del self._ungrouped[job]

    def pod_leaving(self, pod: Pod) -> None:
        """Add the GPU time of a pod that is leaving its node to the recorded total of the pod's job."""
        self.pod_changed(pod, None)
        if used := self._used_since(_start_of(pod), _milli_gpus_of(pod)):
            job = self.job_of(pod)
            workload = "" if pod.workload is None else self._workload_of(self._forest.group(job) or pod)
            self._keep(job, (self._recorded(job, pod) + used, self._clock.time, workload))
            if len(self._records) > self._most_records:
                self._drop_ended_jobs()

    def _keep(self, job: EntityKey, record: _Record) -> None:
        self._records[job] = record
        if workload := record[2]:
            self._jobs_of_workload.setdefault(workload, set()).add(job)

    def forget_job(self, obj: Pod | Group) -> None:
        """Drop the record under the name of this pod or group, unless an applied workload still owns both."""
        if not self._records:  # every new pod comes here, and its key takes time to build
            return
        job = obj.entity_key if isinstance(obj, Pod) else obj.key
        if job in self._records and not (self._records[job][2] and obj.workload):
            del self._records[job]

    def forget_workload(self, key: str) -> None:
        """Drop the records of the workload ``Kind/namespace/name``, whose pods are gone."""
        for job in self._jobs_of_workload.pop(key, None) or [EntityKey(key.lower())]:
            self._records.pop(job, None)

    def _drop_ended_jobs(self) -> None:
        now, with_pods = self._clock.time, set(map(self.job_of, chain(self._pods.values(), self._held.values())))
        self._records = {
            job: (used, time, workload)
            for job, (used, time, workload) in self._records.items()
            if workload or time == now or job in with_pods or self._forest.group(job) is not None
        }
        self._most_records = 2 * len(self._records) + max(_FEW_RECORDS, len(self._pods) + len(self._held))

    # --- questions ----------------------------------------------------------------------------------------------------

    def seconds(self, pod: Pod) -> float:
        """Return the GPU-seconds that the pod's job has used so far, in both its past and its running pods.

        This method does not read the clock unless the job currently holds GPUs.
        """
        job = self.job_of(pod)
        running = sum(self._used_since(start, milli_gpus) for start, milli_gpus in self._holdings(job, pod))
        return (self._recorded(job, pod) + running) / (WHOLE_GPU * SECOND)

    def job_of(self, pod: Pod) -> EntityKey:
        if (group := pod.group_key) is not None:
            return self._forest.root(group) or group
        if pod.workload is None:
            return pod.entity_key
        kind, name = pod.workload
        return EntityKey(f"{kind.lower()}/{pod.namespace}/{name}")

    def _recorded(self, job: EntityKey, pod: Pod) -> int:
        used, time, workload = self._records.get(job, (0, 0, ""))
        if not used or workload or _is_ungrouped_member(pod):
            return used
        return used if (self._forest.group(job) or pod).creation_timestamp <= time else 0

    def _holdings(self, job: EntityKey, pod: Pod) -> Iterator[tuple[int, int]]:
        """Yield the milli-GPUs that the job holds, each amount after the time at which the job got it."""
        if _is_ungrouped_member(pod):
            if self._ungrouped is None:
                self._ungrouped = {}
                for each in self._pods.values():
                    self.pod_changed(None, each)
            yield from self._ungrouped.get(job, {}).items()
            return
        forest, keys = self._forest, [pod.key]
        if pod.group_key is not None:
            keys = [each.key for leaf in forest.leaves_below(job) for each in forest.scheduled_pods(leaf).values()]
        for known in map(self._pods.get, keys):
            if known is not None and known.node_name:
                yield _start_of(known), _milli_gpus_of(known)

    def _used_since(self, start: int, milli_gpus: int) -> int:
        return milli_gpus * max(0, self._clock.time - start) if milli_gpus else 0

    # --- fork and checkpoint ------------------------------------------------------------------------------------------

    def export_state(self) -> State:
        return {"records": self._records.copy(), "most_records": self._most_records}

    def restore_state(self, state: State) -> None:
        """Continue from an exported state. The pods are restored already."""
        self._records, self._most_records = {}, state.get("most_records", _FEW_RECORDS)
        for job, record in state.get("records", {}).items():
            if len(record) == 3:
                self._keep(job, record)
            else:
                self._keep_old(job, *record)

    def _keep_old(self, job: EntityKey, used: int, time: int) -> None:
        """Take over a record of 0.6.0, which had one for each pod without a group."""
        pod = self._pods.get(job.full_name)
        if pod is not None and pod.entity_key == job and pod.creation_timestamp <= time:
            job = self.job_of(pod)
            used += self._recorded(job, pod)
        self._keep(job, (used, time, ""))


def _is_ungrouped_member(pod: Pod) -> bool:
    return pod.group_key is None and pod.workload is not None


def _milli_gpus_of(pod: Pod) -> int:
    return milli_gpus_in(pod.usage.requested.scalars)


def _start_of(pod: Pod) -> int:
    return pod.creation_timestamp if pod.status.start_time is None else pod.status.start_time
