"""Formats a cycle for ``--trace`` and ``print``: its feasibility checks, placements, reverts and result.

``remaining 2, scheduled 1, minimum 3 → Wait`` is one call of PlacementFeasible. It counts pods or child groups.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from gangsched.engine.model.decisions import Bind, SetGroupPhase
from gangsched.engine.model.report import CycleReport, GroupVerdict, PodVerdict
from gangsched.engine.model.settings import SECOND
from gangsched.engine.model.trace import TraceStep
from gangsched_framework.errors import on_one_line
from gangsched_framework.objects import EntityKey
from gangsched_framework.queue_state import EntityState
from gangsched_framework.status import Code
from gangsched_framework.text import duration

_INDENT = "  "
_MOST_NAMES = 12


def cycle_text(report: CycleReport) -> str:
    """The cycle as lines that are indented by tree level."""
    return "\n".join(map(on_one_line, _lines(report)))


def _lines(report: CycleReport) -> Iterator[str]:
    if report.jobs is not None:
        yield f"cycle {report.cycle} at {duration(report.time)}: Volcano session"
        yield from step_lines(report.trace)
        phases = (each for each in report.decisions if isinstance(each, SetGroupPhase))
        yield from (f"{_INDENT}close: job {each.group.full_name} is {each.phase}" for each in phases)
        return
    yield f"cycle {report.cycle} at {duration(report.time)}: {report.entity}, attempt {report.attempt}"
    yield from step_lines(report.trace)
    if report.groups:
        yield f"{_INDENT}complete:"
        for key, verdict in report.groups.items():
            yield _INDENT * 2 + _group(key, report.raw.get(key), verdict)
    yield f"{_INDENT}pods:" if report.pods else f"{_INDENT}no pod was tried"
    for pod, outcome in report.pods.items():
        yield _INDENT * 2 + _pod(pod, outcome)
    if requeue := getattr(report, "_requeue", ""):
        yield f"{_INDENT}requeue: {requeue}"


def step_lines(steps: Sequence[TraceStep]) -> Iterator[str]:
    """The steps as indented lines. Steps that the closing sections of a cycle show are left out."""
    placed: list[str] = []
    starts: dict[str, tuple[int, int]] = {}  # group -> (pods placed before its first check, its depth)
    for step in steps:
        if step.kind == "feasible":
            starts.setdefault(step.subject, (len(placed), step.depth))
        elif step.kind == "pod" and step.text.startswith("-> "):
            placed.append(step.subject)
        # A new placement reverts the pods of the previous one.
        elif step.kind == "placement" and step.subject in starts:
            del placed[starts.pop(step.subject)[0] :]
            starts = {group: (start, depth) for group, (start, depth) in starts.items() if depth <= step.depth}
        text = _step(step)
        if step.kind == "revert":
            start, _ = starts.pop(step.subject, (0, 0))
            text += f", taking back {_names(placed[start:])}"
            del placed[start:]
        elif step.kind == "again":
            text += f", taking back {_names(placed)}" if placed else ""
            placed, starts = [], {}
        if text:
            yield _INDENT * max(step.depth, 1) + text


def requeue_text(part: str, entity: EntityState | None) -> str:
    """Say which ``part`` of the queue holds the entity after its cycle, and with which pods."""
    if entity is None:
        return "none, it has left the queue"
    where = "active queue, without backoff" if part == "active" else part
    if entity.expires is not None:
        where += f" until {duration(entity.expires + SECOND)}"
    elif entity.gated_by:
        where += f", gated by {entity.gated_by}"
    return where + _members(entity)


def _members(entity: EntityState) -> str:
    names = [name for pods in entity.members.values() for name in pods]
    return f", with {_names(names)}" if names else ""


def _names(pods: Sequence[str]) -> str:
    """The pods' names without namespaces. A long list is cut short."""
    names = [pod.rpartition("/")[2] for pod in pods[:_MOST_NAMES]]
    return ", ".join(names) + (f" and {len(pods) - _MOST_NAMES} more" if len(pods) > _MOST_NAMES else "")


def _step(step: TraceStep) -> str:
    """The text of a step. '' for a step whose result is shown in the closing sections."""
    if step.kind == "feasible":
        remaining, scheduled, minimum = step.progress or (0, 0, 0)
        return f"{step.subject}: remaining {remaining}, scheduled {scheduled}, minimum {minimum} → {step.text}"
    if step.kind == "pod":
        placed = step.text.startswith("-> ")
        return f"{_INDENT}pod {step.subject} {step.text if placed else f'refused: {step.text}'}"
    if step.kind == "placement":
        return f"{step.subject}: placement {step.text}" if step.text else ""
    if step.kind in ("pop", "complete", "requeue"):
        return ""
    if step.kind == "again":
        return f"{step.subject}: walk again {step.text}"
    if step.kind == "note":
        return f"{step.subject}: {step.text}"
    return f"{step.subject}: {step.kind} {step.text}".rstrip()


def _group(key: EntityKey, raw: Code | None, verdict: GroupVerdict) -> str:
    status = verdict.status
    shown = status.code.value
    if raw is Code.SUCCESS and not status.ok:
        shown = f"S→F {shown}"
    elif raw is None and not status.ok:
        shown = f"not evaluated, {shown}"
    waiting = " (waits for preempted pods to leave)" if verdict.waiting_on_preemption else ""
    return f"{key}: {shown}{waiting}" + (f": {status.brief}" if status.brief else "")


def _pod(pod: str, outcome: PodVerdict) -> str:
    if isinstance(outcome, Bind):
        return f"{pod}: bound to {outcome.node}"
    nominated = f" (nominated to {outcome.nominated})" if outcome.nominated else ""
    message = f": {outcome.status.message}" if outcome.status.message else ""
    return f"{pod}: {outcome.status.code.value}{nominated}{message}"
