"""Formats the steps of a cycle for ``--trace`` and ``print``: its feasibility checks, placements and reverts.

``remaining 2, scheduled 1, minimum 3 → Wait`` is one call of PlacementFeasible. It counts pods or child groups.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from gangsched.engine.model.settings import SECOND
from gangsched.engine.model.trace import TraceStep
from gangsched_framework.queue_state import EntityState
from gangsched_framework.text import duration

INDENT = "  "
_MOST_NAMES = 12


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
            yield INDENT * max(step.depth, 1) + text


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
        return f"{INDENT}pod {step.subject} {step.text if placed else f'refused: {step.text}'}"
    if step.kind == "placement":
        return f"{step.subject}: placement {step.text}" if step.text else ""
    if step.kind in ("pop", "complete", "requeue"):
        return ""
    if step.kind == "again":
        return f"{step.subject}: walk again {step.text}"
    if step.kind == "note":
        return f"{step.subject}: {step.text}"
    return f"{step.subject}: {step.kind} {step.text}".rstrip()
