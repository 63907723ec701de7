"""Explains each node's verdict on a pod, as a scheduling attempt would find it now. Changes nothing."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from attrs import evolve

from gangsched.engine.inspection import Inspector
from gangsched.engine.placing.pod_algorithm import NO_NODES, score_nodes
from gangsched.engine.scheduler import Scheduler
from gangsched.why.explain.explanation import Explanation as Explanation
from gangsched.why.explain.explanation import NodeExplanation as NodeExplanation
from gangsched.why.explain.explanation import PluginScore as PluginScore
from gangsched.why.waiting import entity_of, waiting
from gangsched_framework.cycle_state import CycleState, PlacementCycleState
from gangsched_framework.framework import Framework
from gangsched_framework.objects import Pod
from gangsched_framework.runtime.run_pod import PreFilterOutcome, ScoreTable
from gangsched_framework.state.node_info import NodeInfo
from gangsched_framework.status import Status, unresolvable


def explain(core: Scheduler, pod: Pod) -> Explanation:
    """Explain a known pod. The snapshot and the start index of the node search stay unchanged.

    Raises GangschedError while a cycle is open.
    """
    core.require_closed("explain")
    view = Inspector(core)
    with view.without(pod) as stands:
        tried = evolve(pod, node_name="", status=evolve(pod.status, nominated_node_name="")) if stands else pod
        nodes, chosen, message = Explainer(view, tried).look()
        by_nodes = view.why_no_columns(tried)
    entity = entity_of(core, pod)
    node = view.node_of(pod)  # a pod that waits at Permit stands on a node, but is not bound to it
    waits = not node
    return Explanation(
        pod=pod.key,
        entity=entity,
        node=node,
        nodes=ranked(nodes),
        chosen=chosen,
        message=message,
        by_nodes=by_nodes,
        waiting=waiting(core, pod, entity) if waits else None,
        attempt=core.rehearse(entity) if waits else (),
    )


def ranked(nodes: Iterable[NodeExplanation]) -> tuple[NodeExplanation, ...]:
    return tuple(sorted(nodes, key=lambda node: (not node.feasible, node.total is None, -(node.total or 0), node.node)))


class Explainer:
    """Looks at all nodes of the current placement for one pod. ``state`` is that placement's, in a group's cycle."""

    def __init__(self, view: Inspector, pod: Pod, state: PlacementCycleState | None = None) -> None:
        self._pod, self._state = pod, state
        self._framework = view.profiles.get(pod.scheduler_name)
        self._algorithm, self._nodes = view.pod_search()

    def look(self) -> tuple[list[NodeExplanation], str, str]:
        """The nodes, the name of the chosen one ('' = none) and the message of a refusal."""
        nodes, framework = self._nodes, self._framework
        if framework is None:
            return [], "", f"no profile for scheduler {self._pod.scheduler_name}"
        if not nodes:
            return [], "", NO_NODES
        verdicts = list(self._verdicts(framework, nodes))
        state = CycleState(self._state)
        found = self._algorithm.find_feasible(framework, state, self._pod, nodes)
        if not isinstance(found, list):
            return [_refused(n, s) for n, s in zip(nodes, verdicts, strict=True)], "", found.message
        table = score_nodes(framework, state, self._pod, found)
        if isinstance(table, Status):
            return [_refused(n, s) for n, s in zip(nodes, verdicts, strict=True)], "", table.message
        scored = {node.name: i for i, node in enumerate(found)}
        looked = [
            _scored(node, table, scored[node.name]) if node.name in scored else _refused(node, status)
            for node, status in zip(nodes, verdicts, strict=True)
        ]
        return looked, found[self._algorithm.choose(table.total)].name, ""

    def _verdicts(self, framework: Framework, nodes: Sequence[NodeInfo]) -> Iterator[Status | None]:
        """The PreFilter and Filter result for every node, including the nodes that an attempt would not reach."""
        state = CycleState(self._state)
        outcome = framework.run_pre_filter(state, self._pod, self._algorithm.snapshot.all_nodes)
        for node in nodes:
            yield _pre_filtered(outcome, node) or framework.run_filter_with_nominated_pods(state, self._pod, node)


def _pre_filtered(outcome: PreFilterOutcome, node: NodeInfo) -> Status | None:
    """PreFilter's refusal of the pod, or of this node."""
    if outcome.status is not None:
        return outcome.status
    if outcome.names is None or node.name in outcome.names:
        return None
    names = sorted(outcome.plugins)
    return unresolvable(f"node(s) didn't satisfy plugin(s) [{' '.join(names)}]", plugin=names[0])


def _refused(node: NodeInfo, status: Status | None) -> NodeExplanation:
    """The explanation of a node without a score. ``status`` is None if it is feasible but the search ends earlier."""
    if status is None:
        return NodeExplanation(node.name)
    return NodeExplanation(node.name, status.code, status.plugin, status.message)


def _scored(node: NodeInfo, table: ScoreTable, i: int) -> NodeExplanation:
    scores = tuple(
        PluginScore(name, raw[i], table.normalized[name][i], table.weights[name]) for name, raw in table.raw.items()
    )
    return NodeExplanation(node.name, scores=scores, total=table.total[i])
