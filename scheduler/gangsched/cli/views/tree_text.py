"""Formats a group's tree for ``gangsched explain podgroup/NAME``: its state after the run, and its next attempt."""

from __future__ import annotations

import textwrap
from collections.abc import Container, Sequence
from typing import Any

from attrs import evolve, frozen

from gangsched.api import Engine
from gangsched.cli.views.explain_text import step_document
from gangsched.cli.views.run_summary import tree_summary
from gangsched.cli.views.run_text import run_text
from gangsched.cli.views.run_view import PENDING, SUCCESS, RunView, view_run, with_purposes
from gangsched.engine.inspection import Inspector
from gangsched.engine.model.report import CycleReport
from gangsched.engine.model.trace import TraceStep
from gangsched.host.server.names import namesake_hint
from gangsched.why.explain.explanation import attempt_text
from gangsched.why.wording import counted
from gangsched_framework.entity_key import POD_GROUP, EntityKey
from gangsched_framework.errors import GangschedError, did_you_mean
from gangsched_framework.objects import Group

_STAYS_BOUND = (
    "An attempt tries only the pods that wait. If it binds none, the scheduler calls the whole job Unschedulable, "
    "but the bound pods keep their nodes."
)


@frozen
class TreeView:
    """The tree of one group. ``view`` is the run's result for this tree, and ``attempt`` the steps of a cycle run now.

    ``attempt`` is empty if all pods have nodes, or if the tree is gated, incomplete or skipped by the queue.
    """

    root: EntityKey
    view: RunView
    attempt: tuple[TraceStep, ...]
    groups: tuple[Group, ...] = ()

    def text(self, engine: Engine, had_pods: Container[EntityKey | None], width: int) -> str:
        """As ``run`` shows it, then the steps. ``had_pods`` holds the groups that had pods before the run."""
        groups = (group.key for group in self.groups)
        evicted = with_purposes(self.view.evicted, self.view.reclaimed_for)
        parts = [tree_summary(engine, groups, had_pods, evicted, width)]
        if self.attempt:
            parts.append(attempt_text(self.root, self.attempt, width))
        if self.attempt and self.view.entities[0].bound:
            parts.append(textwrap.fill(_STAYS_BOUND, width))
        return "\n\n".join(parts)

    def wide_text(self) -> str:
        """As ``run -o wide`` shows it, then the minimums and the steps."""
        parts = [run_text(self.view), "\n".join(map(minimum_text, self.groups))]
        if self.attempt:
            parts.append(attempt_text(self.root, self.attempt))
        if any(group.bound and group.verdict not in (SUCCESS, PENDING) for group in self.view.entities[0].groups):
            parts.append(f"VERDICT is that of the latest attempt. {_STAYS_BOUND}")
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
    raise GangschedError(f"{group} is not known{namesake_hint(group, known) or did_you_mean(group, known)}")


def _leaf(pod: str, group: str) -> EntityKey:
    return EntityKey.of(POD_GROUP, pod.partition("/")[0], group)
