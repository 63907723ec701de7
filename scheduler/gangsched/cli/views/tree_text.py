"""Formats a group's tree for ``gangsched explain podgroup/NAME``: its state after the run, and its next attempt."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from attrs import evolve, frozen

from gangsched.api import Engine
from gangsched.cli.views.cycle_text import step_document, step_lines
from gangsched.cli.views.run_text import run_text
from gangsched.cli.views.run_view import RunView, view_run
from gangsched.engine.inspection import Inspector
from gangsched.engine.model.report import CycleReport
from gangsched.engine.model.trace import TraceStep
from gangsched.why.wording import counted
from gangsched_framework.entity_key import POD_GROUP, EntityKey
from gangsched_framework.errors import GangschedError, did_you_mean
from gangsched_framework.objects import Group


@frozen
class TreeView:
    """The tree of one group. ``view`` is the run's result for this tree, and ``attempt`` the steps of a cycle run now.

    ``attempt`` is empty if all pods have nodes, or if the tree is gated, incomplete or skipped by the queue.
    """

    root: EntityKey
    view: RunView
    attempt: tuple[TraceStep, ...]
    groups: tuple[Group, ...] = ()

    def text(self) -> str:
        """As ``run -o wide`` shows it, then the minimums and the steps."""
        parts = [run_text(self.view), "\n".join(map(minimum_text, self.groups))]
        if self.attempt:
            parts.append("\n".join((f"an attempt of {self.root} now:", *step_lines(self.attempt))))
        return "\n\n".join(parts)

    def document(self) -> dict[str, Any]:
        """For JSON and YAML."""
        return {
            "entity": str(self.root),
            **self.view.document(),
            "attempt": [*map(step_document, self.attempt)],
            "minimums": {str(group.key): group.minimum for group in self.groups},
        }


def minimum_text(group: Group) -> str:
    if group.minimum is None:
        return f"{group.key} has no minimum (basic policy)"
    return f"{group.key} has a minimum of {counted(group.minimum, 'pod' if group.kind == POD_GROUP else 'child group')}"


def view_tree(engine: Engine, reports: Sequence[CycleReport], group: EntityKey) -> TreeView:
    """The view of the tree that contains ``group``, after the cycles in ``reports``.

    Raises GangschedError for an unknown group.
    """
    view = view_run(engine, reports)
    for entity in view.entities:
        groups = {below.key: None for below in entity.groups}
        if group in groups:
            pods = tuple(pod for pod in view.pods if _leaf(pod.key, pod.group) in groups)
            bindings = {pod.key: pod.node for pod in pods if pod.key in view.bindings}
            evicted = {victim: by for victim, by in view.evicted.items() if by in groups}
            alone = evolve(view, entities=(entity,), pods=pods, bindings=bindings, evicted=evicted)
            objects = tuple(filter(None, map(Inspector(engine.core).forest.group, groups)))
            return TreeView(entity.key, alone, engine.core.rehearse(entity.key), objects)
    known = [below.key for entity in view.entities for below in entity.groups]
    raise GangschedError(f"{group} is not known{did_you_mean(group, known)}")


def _leaf(pod: str, group: str) -> EntityKey:
    return EntityKey.of(POD_GROUP, pod.partition("/")[0], group)
