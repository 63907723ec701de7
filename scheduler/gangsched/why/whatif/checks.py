"""``whatif --fail-on``: the jobs for which a change fails a check."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from gangsched.documents.columns import fitted_columns
from gangsched.why.whatif.comparison import Effect
from gangsched.why.whatif.stranded import Stranded
from gangsched.why.wording import listed

CHECKS = ("evicted", "failed", "stranded")


def failing_jobs(
    checks: Sequence[str], effects: Sequence[Effect], stranded: Sequence[Stranded]
) -> dict[str, list[str]]:
    """The jobs by check. A job that fails is also evicted."""
    jobs = {
        "evicted": [effect.job for effect in effects if effect.kind == "evicted"],
        "failed": [effect.job for effect in effects if effect.failure],
        "stranded": [each.job for each in stranded],
    }
    return {check: jobs[check] for check in CHECKS if check in checks}


def checks_document(failing: Mapping[str, Sequence[str]], stranded: Sequence[Stranded]) -> dict[str, Any]:
    document: dict[str, Any] = {"stranded": [each._asdict() for each in stranded]} if "stranded" in failing else {}
    return {**document, "failOn": failing} if failing else {}


def checks_text(failing: Mapping[str, Sequence[str]], stranded: Sequence[Stranded], width: int) -> Iterator[str]:
    """The paragraphs that follow the effects."""
    if stranded:
        rows = [(each.job, f"{each.cause}: {each.summary}") for each in stranded]
        yield fitted_columns([("STRANDED", "WHY, ON THE EMPTIED CLUSTER"), *rows], width)
    if found := [f"{check}: {listed(jobs)}" for check, jobs in failing.items() if jobs]:
        yield f"The check FAILS; {'; '.join(found)}."
    elif failing:
        yield f"The check passes for {', '.join(failing)}."
