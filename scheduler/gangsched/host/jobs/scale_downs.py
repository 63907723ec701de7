"""Forgets how the pods that a scale-down removes had ended. They count no more, and run again if the job grows."""

from __future__ import annotations

from gangsched.engine.scheduler import Scheduler
from gangsched.host.lifecycle import Lifecycle
from gangsched.manifests.reading.expansion import Expansion
from gangsched.manifests.reading.unchecked import dig
from gangsched.manifests.workloads.job.failure import INDEXES_FAILED
from gangsched.manifests.workloads.job_set import JobSet
from gangsched.manifests.workloads.job_set.failure import counter_prefix
from gangsched.manifests.workloads.job_set.pods import completions_of_indexed_jobs
from gangsched.manifests.workloads.keys import JOB, VOLCANO_JOB, workload_key
from gangsched.manifests.workloads.lost_pods import number_at


class ScaleDowns:
    """Serves an Indexed Job, the Indexed Jobs of a JobSet, and a Volcano Job."""

    def __init__(self, core: Scheduler, lifecycle: Lifecycle) -> None:
        self._core = core
        self._workloads = lifecycle.workloads
        self._victims = lifecycle.victims

    def note_update(self, new: Expansion) -> None:
        """Call this before ``new`` replaces the record of its workload."""
        if new.key in self._workloads.ends:
            return
        old = self._workloads.applied.get(new.key)
        if dig(old and old.manifest, "spec", "completions") != dig(new.manifest, "spec", "completions"):
            self.forget_high_indexes(new)
        if old is None:
            return
        if new.kind == VOLCANO_JOB:
            self.forget_lost_replicas(new)
        elif new.kind == JobSet.kind and self._workloads.has_succeeded_pods(new.key):
            self._forget_high_indexes_in_set(old, new)

    def forget_high_indexes(self, job: Expansion) -> None:
        """Forget the indexes that an Indexed Job no longer has."""
        spec = dig(job.manifest, "spec")
        if job.kind == JOB and dig(spec, "completionMode") == "Indexed" and job.key not in self._workloads.ends:
            failed = self._workloads.forget_indexes_from(job.key, number_at(spec, 1, "completions"))
            self._victims.give_back(job.key, INDEXES_FAILED, failed)

    def forget_lost_replicas(self, job: Expansion) -> None:
        """Forget the replicas that a Volcano Job no longer has. Its controller deletes their ended pods too.

        If a scale-down leaves only succeeded pods in a task, ``TaskCompleted: CompleteJob`` completes the Job, which
        Volcano lets run on. A failed pod still slows a Job that has one duration after its replica is removed.
        """
        workloads = self._workloads
        if job.kind != VOLCANO_JOB or not workloads.done(job.key):
            return
        if job.key in workloads.ends or workloads.is_finished(job.key):  # a dump's finished Job has no end here
            return
        replicas = {pod.name for pod in job.pods}
        gone = workloads.done(job.key).names.keys() - replicas
        if gone:
            workloads.forget_ends(job.key, gone)
            for pod in self._core.world.forest.finished.named(job.key.partition("/")[2]):
                if pod.name in gone and workload_key(pod) == job.key:
                    self._core.delete(pod)
        workloads.to_judge[job.key] = None  # the edit may have saved it

    def _forget_high_indexes_in_set(self, old: Expansion, new: Expansion) -> None:
        """Forget the high indexes of each Job that shrinks in a JobSet. A Job that has ended keeps them."""
        key, before = new.key, completions_of_indexed_jobs(old.manifest)
        for job, completions in completions_of_indexed_jobs(new.manifest).items():
            if completions >= before.get(job, 0):
                continue
            done = self._workloads.done(key)
            has_ended = all(done.generated_from(f"{job}-{index}-") for index in range(before[job]))
            if not has_ended:
                failed = self._workloads.forget_indexes_from(key, completions, job)
                # An index stays failed only in a JobSet without a failurePolicy, which never restarts its Jobs.
                self._victims.give_back(key, f"{counter_prefix(job, attempt=0)}{INDEXES_FAILED}", failed)
                if failed and not self._victims.has_lost_an_index(key):
                    self._workloads.withdraw_failure(key)
