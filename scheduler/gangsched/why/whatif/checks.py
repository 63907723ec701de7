"""``whatif --fail-on``: the jobs for which a change fails a check."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from gangsched.documents.columns import fitted_columns
from gangsched.host.owners import belongs_to_node
from gangsched.queue_check import QueueCheck
from gangsched.why.model import Simulator
from gangsched.why.state.cluster import Cluster
from gangsched.why.whatif.comparison import Effect
from gangsched.why.whatif.stranded import STRANDED_HEADER, Stranded, bare_workloads
from gangsched.why.wording import listed

CHECKS = ("evicted", "failed", "stranded")
_NO_JOB = "the input holds no job that runs or waits, so the change was tried on none"


def judged_jobs(unchanged: Simulator, changed: Simulator, checks: Sequence[str]) -> tuple[int, list[str]]:
    """How many jobs the answer covers, and a caveat if it covers none or leaves some out. Call it before the run."""
    judged = {name for engine in (unchanged, changed) for name in _unfinished_jobs(engine)}
    bare = bare_workloads(unchanged)
    if "stranded" in checks:
        judged.update(bare)
    if bare and set(checks) != {"stranded"}:
        lacking = f"the input has only the Workloads of {listed(bare)}"
        return len(judged), [f"{lacking}; without their jobs and pods, only --fail-on stranded judges them"]
    return len(judged), [] if judged or bare else [_NO_JOB]


def _unfinished_jobs(engine: Simulator) -> Iterator[str]:
    jobs = Cluster(engine).jobs
    for name, job in jobs.by_name.items():
        if not all(map(belongs_to_node, job.pods)) or (not job.pods and jobs.waits(job)):
            yield name


def failing_jobs(
    checks: Sequence[str], effects: Sequence[Effect], stranded: Sequence[Stranded], queues: QueueCheck
) -> dict[str, list[str]]:
    """The jobs by check. A job that fails is also evicted. Every check also fails for the objects under ``queues``."""
    jobs = {
        "evicted": [effect.job for effect in effects if effect.kind == "evicted"],
        "failed": [effect.job for effect in effects if effect.failure],
        "stranded": [each.job for each in stranded],
    }
    broken = list(dict.fromkeys(each.object for each in queues.failures)) if checks else []
    return ({"queues": broken} if broken else {}) | {check: jobs[check] for check in CHECKS if check in checks}


def checks_document(failing: Mapping[str, Sequence[str]], stranded: Sequence[Stranded]) -> dict[str, Any]:
    document: dict[str, Any] = {"stranded": [each._asdict() for each in stranded]} if "stranded" in failing else {}
    return {**document, "failOn": failing} if failing else {}


def checks_text(
    failing: Mapping[str, Sequence[str]], stranded: Sequence[Stranded], judged: int, width: int
) -> Iterator[str]:
    """The paragraphs that follow the effects."""
    if stranded:
        yield fitted_columns([STRANDED_HEADER, *(each.row() for each in stranded)], width)
    if failing:
        yield verdict(failing, judged)


def verdict(failing: Mapping[str, Sequence[str]], judged: int) -> str:
    """'' without checks."""
    if found := [f"{check}: {listed(jobs)}" for check, jobs in failing.items() if jobs]:
        return f"The check FAILS; {'; '.join(found)}."
    if failing and not judged:
        return "The check finds nothing, because it judged no job."
    return f"The check passes for {', '.join(failing)}." if failing else ""
