"""Checks on example nodes and pods that what a plugin declares about itself is true."""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from datetime import timedelta
from typing import Any

from attrs import evolve

from gangsched_framework.cycle_state import CycleState
from gangsched_framework.objects import Node, Pod
from gangsched_framework.registry import Registry
from gangsched_framework.runtime import run_pod
from gangsched_framework.runtime.stateless import is_stateless
from gangsched_framework.state.node_info import NodeInfo
from gangsched_framework.state.snapshot import Snapshot
from gangsched_framework.status import Status
from gangsched_framework.testing.fakes import FakeClock, FakeHandle, make_snapshot

Answers = dict[tuple[str, str], object]
"""What a plugin answers for one pod, by method and node name. None is success."""

_CLOCK_STEPS = (timedelta(seconds=1), timedelta(minutes=7), timedelta(hours=13), timedelta(days=400))


def check_declarations(
    plugin_class: type[Any], nodes: Iterable[Node], pods: Iterable[Pod], args: Mapping[str, Any] | None = None
) -> None:
    """Raise AssertionError if the examples disprove one of the plugin's declarations.

    It covers ``stateless``, ``locality``, ``sign_pod``, ``applies_to`` and ``reserves_always``.

    Pods with a node name run on that node; the others are tried on every node. The check finds only what the examples
    show, so give pods that differ in all the plugin might read. It takes (pods x nodes)^2 calls.
    """
    pods = list(pods)
    snapshot = make_snapshot(nodes, pods)
    waiting = [pod for pod in pods if not pod.node_name]
    if len(waiting) < 2 or len(snapshot.nodes) < 2:
        raise ValueError("check_declarations needs at least two nodes and two pods without a node")
    name, registry = getattr(plugin_class, "name", plugin_class.__name__), Registry()
    registry.supply(plugin_class)
    handle = FakeHandle(snapshot)
    check = _Check(registry.build(name, args or {}, handle), snapshot)
    check.statelessness(waiting, handle.clock)
    check.signatures(waiting)
    for pod in waiting:
        check.idleness(pod)
        check.locality(pod, waiting)


class _Check:
    def __init__(self, plugin: Any, snapshot: Snapshot) -> None:
        self._plugin = plugin
        self._snapshot = snapshot
        self._local = getattr(plugin, "locality", "") == "node"
        self._stateless = is_stateless(plugin)

    def _fail(self, text: str) -> None:
        raise AssertionError(f"plugin {self._plugin.name}: {text}")

    def _at(self, method: str) -> list[Any]:
        return [self._plugin] if hasattr(self._plugin, method) else []

    def _answers(self, pod: Pod, passed: Callable[[CycleState, NodeInfo], None] | None = None) -> Answers:
        """Filter and Score of every node. ``passed`` is called for each feasible one."""
        state, nodes = CycleState(), self._snapshot.nodes
        outcome = run_pod.run_pre_filter(self._at("pre_filter"), state, pod, nodes)
        answers: Answers = {}
        for node in nodes:
            if outcome.names is None or node.name in outcome.names:
                status = outcome.status or run_pod.run_filter(self._at("filter"), state, pod, node)
                answers["filter", node.name] = _text(status)
            else:
                answers["filter", node.name] = "left out by pre_filter"
        feasible = [node for node in nodes if answers["filter", node.name] is None]
        broken = run_pod.run_pre_score(self._at("pre_score"), state, pod, feasible) if feasible else None
        for node in feasible:
            if self._at("score") and not state.skip_score:
                answers["score", node.name] = _text(broken or self._plugin.score(state, pod, node))
            if passed is not None:
                passed(state, node)
        return answers

    def _same(self, one: Answers, other: Answers, claim: str, ignored: str = "") -> None:
        for key in {**one, **other}:
            if key[1] != ignored and one.get(key) != other.get(key):
                self._fail(f"{claim}: {key[0]} on {key[1]} gave {one.get(key)!r}, then {other.get(key)!r}")

    def statelessness(self, pods: Sequence[Pod], clock: FakeClock) -> None:
        """Check that no answer depends on earlier calls, on the pod's name or UID, or on the time."""
        if getattr(self._plugin, "stateless", None) is True and not self._stateless:
            self._fail(f"stateless has no effect beside locality = {self._plugin.locality!r}")
        if not self._stateless:
            return
        first = {pod: self._answers(pod) for pod in pods}
        for pod in (*reversed(pods), *pods):
            self._same(first[pod], self._answers(pod), f"stateless is True, but a later call for {pod.key} differs")
        for pod in pods:
            for other in (*pods, evolve(pod, name="renamed", uid="renamed")):
                claim = f"stateless is True, but {pod.key} gets another answer with the name and UID of {other.key}"
                self._same(first[pod], self._answers(evolve(pod, name=other.name, uid=other.uid)), claim)
        for step in _CLOCK_STEPS:
            clock.advance(step)
            for pod in pods:
                claim = f"stateless is True, but the time changes the answer for {pod.key}"
                self._same(first[pod], self._answers(pod), claim)

    def signatures(self, pods: Sequence[Pod]) -> None:
        if not self._at("sign_pod"):
            return
        if not self._local and not self._stateless:
            self._fail('sign_pod has no effect without locality = "node"')
        first: dict[Hashable, Pod] = {}
        for pod in pods:
            like = first.setdefault(self._plugin.sign_pod(pod), pod)
            self._same(self._answers(like), self._answers(pod), f"sign_pod is equal for {like.key} and {pod.key}")

    def locality(self, pod: Pod, others: Sequence[Pod]) -> None:
        if not self._local and not self._stateless:
            return
        declared = "stateless is True" if self._stateless else 'locality is "node"'
        snapshot, before = self._snapshot, self._answers(pod)
        for node in snapshot.nodes:
            claim = f"{declared}, but a pod on {node.name} changes the answer for {pod.key}"
            mark = snapshot.mark()
            for running in list(node.pods.values()):
                snapshot.remove(running, node.name)
                self._same(before, self._answers(pod), claim, node.name)
            for other in others:
                snapshot.assume(evolve(other, name=f"{other.name}-copy", uid=f"{other.uid}-copy"), node.name)
                self._same(before, self._answers(pod), claim, node.name)
            snapshot.rollback(mark)

    def idleness(self, pod: Pod) -> None:
        """Check ``applies_to`` and ``reserves_always``, which both promise that the plugin rejects nothing."""
        plugin, snapshot = self._plugin, self._snapshot
        idle = bool(self._at("applies_to")) and not plugin.applies_to(pod.spec)
        if not idle and not getattr(plugin, "reserves_always", False):
            return
        claim = "applies_to is False" if idle else "reserves_always is True"

        def bind(state: CycleState, node: NodeInfo) -> None:
            snapshot.assume(pod, node.name)
            for method in filter(self._at, ("reserve", "permit", "pre_bind") if idle else ("reserve",)):
                if said := _text(getattr(plugin, method)(state, pod, node.name)):
                    self._fail(f"{claim}, but {method} of {pod.key} on {node.name} gave {said!r}")
            if self._at("unreserve"):
                plugin.unreserve(state, pod, node.name)
            snapshot.rollback(snapshot.mark() - 1)

        answers = self._answers(pod, bind)
        score = answers.get(("score", snapshot.nodes[0].name))
        for (method, node), said in answers.items() if idle else ():
            if said != (score if method == "score" else None):
                self._fail(f"{claim}, but {method} of {pod.key} on {node} gave {said!r}")


def _text(answer: Status | int | None) -> object:
    if not isinstance(answer, Status):
        return answer
    return None if answer.ok else f"{answer.code.value}: {answer.message}"
