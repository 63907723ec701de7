"""Shows the nodes as a pod met them in a scheduling cycle: beside the pods placed before it, and in its placement."""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from gangsched.engine.inspection import Inspector
from gangsched.engine.kube.evaluate import Evaluation
from gangsched.engine.model.results import GroupResult, PodOutcome
from gangsched.why.explain import Explainer, NodeExplanation, ranked
from gangsched_framework.cycle_state import PlacementCycleState
from gangsched_framework.infos import PoppedEntity, QueuedPodInfo
from gangsched_framework.objects import Pod
from gangsched_framework.status import Code


class Choice(NamedTuple):
    """One choice of a node for a pod. The fields are those of ``Explanation``."""

    nodes: tuple[NodeExplanation, ...]
    chosen: str
    message: str
    placement: str


def gets_a_node(view: Inspector, entity: PoppedEntity, pod: str) -> bool:
    """Whether the cycle of an entity that was just popped will place this pod of it."""
    result = view.try_popped(entity)
    if isinstance(result, GroupResult):
        return any(outcome.info.pod.key == pod for outcome in result.placed())
    return isinstance(result, PodOutcome) and result.placed


def choice_in_cycle(view: Inspector, entity: PoppedEntity, pod: str) -> Choice | None:
    """Return the choice that the cycle of a popped entity will make for the pod, or None if it will not get that far.

    A cycle tries the pod in each placement. The choice that counts is the one whose outcome is in the cycle's result.
    """
    choices: dict[PodOutcome, Choice] = {}

    def at_choice(info: QueuedPodInfo, state: PlacementCycleState | None) -> Callable[[PodOutcome], None] | None:
        if info.pod.key != pod:
            return None
        choice = _in_placement(view, info.pod, state)
        return lambda outcome: choices.update({outcome: choice})

    outcomes = _outcomes(view.try_popped(entity, at_choice))
    if (choice := next((choices[each] for each in outcomes if each in choices), None)) is None:
        return None
    inside, reason = {each.node for each in choice.nodes}, f"node(s) outside the placement {choice.placement}".strip()
    outside = (NodeExplanation(name, Code.UNSCHEDULABLE, "", reason) for name in view.nodes if name not in inside)
    return choice._replace(nodes=ranked((*choice.nodes, *outside)))


def _in_placement(view: Inspector, pod: Pod, state: PlacementCycleState | None) -> Choice:
    nodes, chosen, message = Explainer(view, pod, state).look()
    placement = view.pod_search()[0].snapshot.placement
    return Choice(tuple(nodes), chosen, message, "" if placement.rows is None else placement.name)


def _outcomes(result: Evaluation) -> list[PodOutcome]:
    if isinstance(result, GroupResult):
        return [outcome for group in result.by_key().values() for outcome in group.pods]
    return [result] if isinstance(result, PodOutcome) else []
