"""Finds the pods that a Job creates when earlier ones have succeeded.

The rule is to apply the workload's manifest again. That reads all its pods, which is quadratic for a Job that has
thousands at once. So, as long as its pods only succeed, the expansion gets one pod of each Job as a sample of the rest.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress

from attrs import evolve

from gangsched.engine.scheduler import Scheduler
from gangsched.host.jobs.update_plan import Plan, same_group
from gangsched.host.jobs.workloads import Workloads
from gangsched.host.observer import Observer
from gangsched.host.server.batches import Batch, planning
from gangsched.host.server.sources import collecting
from gangsched.manifests import Decoder
from gangsched.manifests.reading.expansion import Earlier, Expansion, Expansions, Sample, identity_of
from gangsched.manifests.workloads.keys import workload_key
from gangsched_framework.errors import InputError
from gangsched_framework.objects import ClusterObject, Pod


class _NeedsAllPods(Exception):
    """Signals that all of a Job's pods must be read to work out which pods the Job creates next.

    To save time, ``Completions`` normally reads only one pod of each Job, as a sample of the rest. That shortcut works
    only while the Job's pods simply succeed. It fails, for example, after a pod has been deleted.
    """


class _Run:
    """Tracks the pods and groups of one running workload.

    ``record.objects`` is a live view of those pods and groups, so that adding a pod does not copy the other objects.
    """

    def __init__(self, record: Expansion) -> None:
        self.objects = {identity_of(obj): obj for obj in record.objects}
        self.record = evolve(record, objects=self.objects.values())
        self.groups = [obj for obj in record.objects if not isinstance(obj, Pod)]
        self.pods_by_job: dict[str, dict[str, Pod]] = {}
        self.to_check: list[Pod] = record.pods
        """The pods that may have ended."""
        for pod in record.pods:
            self.add(pod)

    def add(self, pod: Pod) -> None:
        self.objects[identity_of(pod)] = self.pods_by_job.setdefault(_job_of(pod), {})[pod.name] = pod

    def remove(self, pod: Pod) -> None:
        if isinstance(made := self.objects.pop(identity_of(pod), None), Pod):
            del self.pods_by_job[_job_of(made)][made.name]

    def samples(self) -> dict[str, Sample]:
        return {job: Sample(next(reversed(pods.values())), len(pods)) for job, pods in self.pods_by_job.items() if pods}


class Completions(Observer):
    """Plans the pods that a Job creates after earlier pods have succeeded, until the Job reaches its ``completions``.

    ``next_pods`` only returns a batch of changes. The caller must apply that batch to the cluster.
    """

    takes_samples = True
    """The off switch, for tests and benchmarks."""

    def __init__(self, core: Scheduler, decoder: Decoder, workloads: Workloads) -> None:
        self._core, self._decoder, self._workloads = core, decoder, workloads
        self._runs: dict[str, _Run] = {}

    def deleted(self, obj: ClusterObject) -> None:
        if isinstance(obj, Pod) and (run := self._runs.get(workload_key(obj))) is not None:
            run.to_check.append(obj)

    def applied(self, obj: ClusterObject) -> None:
        if isinstance(obj, Pod) and obj.terminal:
            self.deleted(obj)

    def succeeded(self, pod: Pod) -> None:
        self.deleted(pod)

    lost = unneeded = succeeded

    def workload_deleted(self, key: str) -> None:
        self._runs.pop(key, None)

    def next_pods(self, workload: Expansion) -> Batch | None:
        """Return the batch of changes that creates the workload's next pods after some of its pods have succeeded.

        Return None if the workload has no Job that creates further pods.

        Raises InputError if the workload's manifest cannot be expanded.
        """
        assert workload.manifest is not None
        if self._may_sample(workload):
            with suppress(_NeedsAllPods, InputError), self._decoder.reverting():
                return self._from_samples(workload)
        self._runs.pop(workload.key, None)
        with planning(self._core, self._decoder, self._workloads, resubmit=False) as batch:
            batch.add(self._decoder.decode(workload.manifest, now=self._core.now))
        if workload.jobs_with_later_pods or any(each.jobs_with_later_pods for each in batch.read.latest.values()):
            return batch
        # The workload is from a checkpoint of 0.4.0, which did not store that it has no later completions.
        self._workloads.applied[workload.key] = evolve(workload, jobs_with_later_pods=())
        return None

    def _may_sample(self, workload: Expansion) -> bool:
        workloads, key = self._workloads, workload.key
        kind = workloads.kinds.of_key(key)
        # A user's kind may treat the first of its pods differently, or count them.
        if not self.takes_samples or not workload.jobs_with_later_pods or workload.skips_indexes or kind.is_users:
            return False
        is_stopped = workloads.is_finished(key) or workloads.is_or_was_suspended(key)
        return not (is_stopped or kind.stops_at_first_success(workload.manifest))

    def _from_samples(self, workload: Expansion) -> Batch:
        assert workload.manifest is not None
        run = self._run_of(workload)
        self._drop_succeeded(run)
        samples = run.samples()
        names = [sample.newest.name for sample in samples.values()]
        earlier = Earlier(run.record, names, self._workloads.done(workload.key), samples=samples)
        with collecting(self._decoder, Expansions(lambda _: earlier)) as read:
            objects = self._decoder.decode(workload.manifest, now=self._core.now)
        new = [obj for obj in objects if isinstance(obj, Pod) and identity_of(obj) not in run.objects]
        groups = [obj for obj in objects if not isinstance(obj, Pod)]
        has_surplus = len(objects) - len(new) - len(groups) < len(samples)
        if has_surplus or not self._are_unchanged(run.groups, groups) or any(self._core.pod(pod.key) for pod in new):
            raise _NeedsAllPods
        for pod in new:
            run.add(pod)
        return Batch(Plan(records={workload.key: run.record}), read, [(pod, False) for pod in new])

    def _run_of(self, workload: Expansion) -> _Run:
        run = self._runs.get(workload.key)
        if run is None or run.record is not workload:
            if self._workloads.earlier(workload).in_dumped_groups:
                raise _NeedsAllPods
            run = self._runs[workload.key] = _Run(workload)
        return run

    def _drop_succeeded(self, run: _Run) -> None:
        done, later = self._workloads.done(run.record.key), run.record.jobs_with_later_pods or ()
        while run.to_check:
            pod = run.to_check.pop()
            if (pod.name in done) == bool(self._workloads.existing([pod])):
                raise _NeedsAllPods  # a pod that was deleted, for example, is created again
            if pod.name in done and _job_of(pod) in later:
                run.remove(pod)

    def _are_unchanged(self, old: Sequence[ClusterObject], new: Sequence[ClusterObject]) -> bool:
        """Return whether a workload's pod groups (``old``) all still exist, and equal the rebuilt groups (``new``).

        To save time, the caller first rebuilds the groups from one sample pod of each Job. That gives a wrong size to a
        group whose size depends on the number of pods. The result False makes the caller start again with all the pods.
        """
        if not len(old) == len(new) == len(self._workloads.existing(old)):
            return False
        return all(map(same_group, old, new))


def _job_of(pod: Pod) -> str:
    return pod.owner[1] if pod.owner else ""
