"""Says how much of a replay rests on estimated durations."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

from gangsched.replay.results.records import Records


class Estimated(NamedTuple):
    """Counts the jobs whose duration is estimated, because the jobs had not ended when the job history was recorded.

    ``gpu_time`` is the fraction of all jobs' GPU time that belongs to these jobs. It is None if no duration is
    estimated, or if no job uses a GPU.
    """

    jobs: int = 0
    gpu_time: float | None = None

    @classmethod
    def of(cls, records: Records) -> Estimated:
        if not (own := [job for job in records.jobs if job.is_estimated]):
            return cls()
        # A job's own GPUs are those that it asks for at one time, which leave out a Job's later completions.
        pods = {(run.job, run.pod): run.gpus * (run.job.duration or 0) for run in records.pods.runs()}
        asked, of_all = sum(time for (job, _), time in pods.items() if job.is_estimated), sum(pods.values())
        return cls(len({job.tree or job for job in own}), round(asked / of_all, 6) if of_all else None)

    @classmethod
    def in_summary(cls, summary: Mapping[str, Any]) -> Estimated:
        known = summary.get("estimated", {})
        return cls(known.get("jobs", 0), known.get("gpu_time"))

    def document(self) -> dict[str, Any]:
        return self._asdict()

    def text(self) -> str:
        """Return a clause that says how many jobs have an estimated duration, or '' if no job has one.

        A job's duration is estimated if the job had not ended when the cluster's history was recorded.
        """
        jobs = "1 job" if self.jobs == 1 else f"{self.jobs:,} jobs"
        part = "" if self.gpu_time is None else f", with {self.gpu_time:.0%} of the GPU time"
        return f"durations are estimated for {jobs} that had not ended in the history{part}" if self.jobs else ""

    def sentence(self) -> str:
        text = self.text()
        return f"{text[0].upper()}{text[1:]}." if text else ""
