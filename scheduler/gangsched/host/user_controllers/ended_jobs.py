"""Finds the jobs that have ended, and how, for a user's ``Controller.job_ended``."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from gangsched.host.api_server import ApiServer
from gangsched.host.jobs.index import workload_name
from gangsched.host.jobs.submitted_job import JobOutcome, SubmittedJob
from gangsched.manifests.workloads.keys import workload_key
from gangsched_framework.objects import Pod

_OUTCOME_OF_STATE: Mapping[str, JobOutcome] = {"complete": "succeeded", "failed": "failed"}


class EndedJobs:
    """A job is a workload, or else a tree, a PodGroup or a pod. Its end is told once none of its pods is left.

    Nothing here outlasts a round of the controllers, so no copy needs it.
    """

    def __init__(self, api: ApiServer) -> None:
        self._api = api
        self._with_ended_pods: dict[str, tuple[str, SubmittedJob]] = {}
        """By the job's name: the key of its workload or '', and the record of its pod that has ended last."""

    def note_end_of(self, pod: Pod) -> bool:
        """Note that the pod has succeeded, or is gone for good. Returns whether its job is to be judged."""
        record = self._api.job_records.of_pod(pod)
        if record is None:
            return False
        name = workload_name(pod) or str(record.root.key)
        self._with_ended_pods[name] = workload_key(pod), record
        return True

    def take(self) -> Iterator[tuple[str, JobOutcome]]:
        """Yield the name and the outcome of each job that has ended since the last call."""
        api = self._api
        api.job_records.switch_on()
        api.job_records.settle()
        judged, self._with_ended_pods = self._with_ended_pods, {}
        for name, (workload, record) in judged.items():
            outcome = self._outcome(workload, record)
            if outcome is not None and name not in api.jobs.by_workload():
                yield name, outcome

    def _outcome(self, workload: str, record: SubmittedJob) -> JobOutcome | None:
        """A workload's own rules judge it, because each pod of a Job without a gang has a record of its own."""
        if workload and self._api.workloads.manifest(workload) is not None:
            return _OUTCOME_OF_STATE.get(self._api.controllers.job_ends.state(workload))
        return None if record.end is None else record.end.outcome
