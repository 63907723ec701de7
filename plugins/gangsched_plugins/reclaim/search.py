"""The search for victims. Counting proposes them, and the scheduling algorithm has the last word.

The search tries every choice on a small cluster. On a large one it is not exhaustive.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from itertools import chain, islice

from attrs import define, field, frozen

from gangsched_framework.accounting.vectors import Vector
from gangsched_framework.cycle_state import CycleState
from gangsched_framework.framework import Framework
from gangsched_framework.handle import Handle
from gangsched_framework.infos import PodGroupInfo
from gangsched_framework.objects import Pod
from gangsched_framework.preemption.units import started
from gangsched_plugins.reclaim.claims import Claim
from gangsched_plugins.reclaim.plans import Plan, Plans
from gangsched_plugins.reclaim.room import Nodes, Room, RoomMaker
from gangsched_plugins.reclaim.victims import NO_VICTIMS, Candidates, Running, Victims, size_of, total_of

Nominations = Mapping[str, str]
"""The node of each pod, by ``namespace/name``."""

_MOST_STEPS = 3000
"""How many victims the backtracking may weigh, for all plans together."""
_MOST_TRIALS = 48
"""How many proposals the scheduling algorithm checks, once without broken jobs and once with them."""
_FEW = 16
"""Up to this many victims or nodes are tried one by one."""


@frozen(eq=False)
class Reclaimer:
    """The job that reclaims. ``tree`` is None for a pod without a group.

    ``place`` runs the scheduling algorithm on the snapshot as it is. It returns the nodes for the job's minimum, or
    else for its next turn, and nothing if the job does not fit.
    """

    pods: Sequence[Pod]
    tree: PodGroupInfo | None
    place: Callable[[], Nominations]


@frozen(eq=False)
class Found:
    """Victims after whose eviction the reclaimer gets these nodes, under this claim."""

    victims: Victims
    nominations: Nominations
    claim: Claim


@define(eq=False)
class Search:
    """One attempt for one job.

    ``shares`` has each tenant's share. ``claim_to`` returns the claim of the job's queue to a request, if it has one.
    """

    handle: Handle
    reclaimer: Reclaimer
    candidates: Candidates
    shares: Mapping[str, float]
    claim_to: Callable[[Vector], Claim | None]
    _plans: list[tuple[Plan, Claim]] = field(init=False, factory=list)
    _nodes: Nodes = field(init=False)
    _trials: dict[frozenset[Running], Nominations] = field(init=False, factory=dict)
    _counts_lost_work: bool = field(init=False, default=False)

    def run(self) -> Found | None:
        """Return the victims, or None if there are none. No job is broken if optional pods and children are enough."""
        if not self._make_plans():
            return None
        for may_break in (False, True):
            if found := self._first_that_works(may_break):
                # Lost work grows with time. It may change who goes, but not whether anybody does: the engine counts a
                # retry on an unchanged cluster as failed, without running it.
                self._counts_lost_work = True
                return self._reprieve(self._first_that_works(may_break) or found)
        return None

    def _make_plans(self) -> bool:
        """Place the job as if all candidates were gone. Returns False if it has no plan within its queue's share."""
        reclaimer = self.reclaimer
        everything = dict.fromkeys(each for victims in self._distinct_first_victims() for each in victims.pods)
        with without(self.handle, ((each.pod, each.node) for each in everything)):
            placed = reclaimer.place()
            if not placed:
                return False
            turn = tuple(pod for pod in reclaimer.pods if pod.key in placed)
            kinds = {pod.spec: pod for pod in reclaimer.pods}
            allowed = {spec: dict.fromkeys(nodes_for(self.handle, pod)) for spec, pod in kinds.items()}
        for pod in turn:  # a pod with an affinity to its siblings fits no node alone
            allowed[pod.spec][placed[pod.key]] = None
        self._nodes = Nodes(self.handle, reclaimer.pods, {spec: list(names) for spec, names in allowed.items()})
        plans = [turn] if reclaimer.tree is None else Plans(self.handle, reclaimer.tree, reclaimer.pods).beside(turn)
        self._plans = [(plan, claim) for plan in plans if (claim := self.claim_to(self._request_of(plan)))]
        return bool(self._plans)

    def _distinct_first_victims(self) -> Iterable[Victims]:
        return dict.fromkeys(self.candidates.alone.values())

    # --- proposals ----------------------------------------------------------------------------------------------------

    def _first_that_works(self, may_break: bool) -> Found | None:
        tried: set[frozenset[Running]] = set()
        for victims in self._proposals(may_break):
            if victims.gone in tried:
                continue
            tried.add(victims.gone)
            if (found := self._check(victims)) or len(tried) == _MOST_TRIALS:
                return found
        return None

    def _proposals(self, may_break: bool) -> Iterator[Victims]:
        """Yield sets of victims, the most promising first."""
        tree, candidates = self.reclaimer.tree, self.candidates
        alone = candidates.alone
        cheapest = [each for each in alone if may_break or not alone[each].broken]
        if not (cheapest or may_break):
            return

        # Small victims can use up what a queue may lose, so that the large one that would make room must stay.
        for plan, claim in self._plans:
            for cost in (self._least_harm, self._largest_first):
                yield from RoomMaker(self._nodes, candidates, claim, cost, may_break).proposals(tree, plan)
        cheapest.sort(key=lambda each: self._least_harm(NO_VICTIMS, alone[each]))

        # Counting does not see all that keeps a pod off a node: its ports, its affinities or a parent queue's limit.
        # Nor need the algorithm choose the nodes that were counted. So try more victims too, and reprieve them later.
        def with_all_others(victims: Victims, claim: Claim, first: Sequence[Running] = ()) -> Victims:
            return candidates.add_all(victims, chain(first, cheapest), claim, may_break=may_break)

        for _, claim in self._plans:
            yield with_all_others(NO_VICTIMS, claim)
        steps = _MOST_STEPS // len(self._plans)
        for plan, claim in self._plans:
            maker = RoomMaker(self._nodes, candidates, claim, self._least_harm, may_break, steps)
            distinct = {victims.gone: victims for victims in maker.proposals(tree, plan)}
            for victims in distinct.values():
                yield victims
                yield with_all_others(victims, claim)
        plan, claim = self._plans[0]
        on_all_nodes = NO_VICTIMS
        for pods in filter(None, self._blocking(plan)):
            on_all_nodes = candidates.add_all(on_all_nodes, pods, claim, may_break=may_break)
            yield with_all_others(on_all_nodes, claim)
            yield with_all_others(NO_VICTIMS, claim, (*pods, *candidates.on_node[pods[0].node]))

    def _blocking(self, plan: Plan) -> Iterator[list[Running]]:
        """For each node, yield the candidates that keep a pod of the plan off it even if all the others go."""

        def blocks(running: Running, pod: Pod) -> bool:
            others = [each for each in self.candidates.on_node[running.node] if each is not running]
            with without(self.handle, ((each.pod, each.node) for each in others)):
                return not any(nodes_for(self.handle, pod, only=running.node))

        for pod in {pod.spec: pod for pod in plan}.values():
            usable = (name for name in self._nodes.allowed[pod.spec] if name in self.candidates.on_node)
            for name in islice(usable, _FEW):
                yield [running for running in self.candidates.on_node[name] if blocks(running, pod)]

    def _least_harm(self, before: Victims, after: Victims) -> tuple[float, ...]:
        """A ``Cost``: no broken job, a low priority, little lost work, a queue far above its share, and small pods."""
        new = after.pods[len(before.pods) :]
        if not new:
            return ()
        priority = max(each.job.priority for each in new)
        size = size_of(total_of(each.request for each in new), self.handle.accounts.total)
        share = min(self.shares[each.job.tenant.name] for each in new)
        return after.broken > before.broken, priority, self._lost_work(new), -share, size

    def _largest_first(self, before: Victims, after: Victims) -> tuple[float, ...]:
        """A ``Cost``: large victims, and then the least harm."""
        harm = self._least_harm(before, after)
        return (-harm[-1], *harm) if harm else ()

    def _lost_work(self, pods: Iterable[Running]) -> float:
        if not self._counts_lost_work:
            return 0
        now, cluster = self.handle.clock.time, self.handle.accounts.total
        return sum(size_of(each.request, cluster) * max(0, now - started(each.pod)) for each in pods)

    # --- the last word ------------------------------------------------------------------------------------------------

    def _check(self, victims: Victims) -> Found | None:
        """Place the job without the victims, and check the rules again for the pods that it really gets."""
        if victims.gone not in self._trials:
            with without(self.handle, ((each.pod, each.node) for each in victims.pods)):
                self._trials[victims.gone] = self.reclaimer.place()
        nominations = self._trials[victims.gone]
        if not nominations:
            return None
        claim = self.claim_to(self._request_of(pod for pod in self.reclaimer.pods if pod.key in nominations))
        if claim is None:
            return None
        allowed = self.candidates.add_all(NO_VICTIMS, victims.chosen, claim, may_break=True)
        return Found(allowed, nominations, claim) if allowed.gone == victims.gone else None

    def _reprieve(self, found: Found) -> Found:
        """Spare the victims that the job does not need, beginning with the dearest."""
        if len(found.victims.chosen) > _FEW:  # a trial for each would take too long, so first count which are needed
            used = set(found.nominations.values())
            alone = self.candidates.alone
            found = self._with_only(found, [each for each in found.victims.chosen if used & alone[each].freed.keys()])
        chosen = found.victims.chosen
        dearest_last = sorted(chosen, key=lambda each: self._least_harm(NO_VICTIMS, self.candidates.alone[each]))
        for spared in reversed(dearest_last):
            if len(chosen) <= _FEW or not self._is_in_the_way(spared, found):
                found = self._with_only(found, [each for each in found.victims.chosen if each is not spared])
        return found

    def _with_only(self, found: Found, chosen: Sequence[Running]) -> Found:
        """Return the result with only these victims if the job gets as much with it, or else ``found``."""
        fewer = self.candidates.add_all(NO_VICTIMS, chosen, found.claim, may_break=True)
        better = self._check(fewer) if fewer.gone < found.victims.gone else None
        return better if better is not None and len(better.nominations) >= len(found.nominations) else found

    def _is_in_the_way(self, victim: Running, found: Found) -> bool:
        """Whether the pods that are nominated to the victim's node need its room."""
        coming = [pod for pod in self.reclaimer.pods if found.nominations.get(pod.key) == victim.node]
        with_victim = Room(found.victims, {victim.node: victim.request})
        return bool(coming) and self._nodes.lack(victim.node, self._request_of(coming), with_victim) > 0

    def _request_of(self, pods: Iterable[Pod]) -> Vector:
        return total_of(map(self.handle.accounts.vector, pods))


def nodes_for(handle: Handle, pod: Pod, only: str = "") -> Iterator[str]:
    """Yield the names of the nodes that pass PreFilter and Filter for the pod. ``only`` names the one to test."""
    framework, state, nodes = handle.framework_for(pod.scheduler_name), CycleState(), handle.snapshot.all_nodes
    assert isinstance(framework, Framework)
    outcome = framework.run_pre_filter(state, pod, nodes)
    if outcome.status is not None:
        return
    for node in nodes:
        is_named = only in ("", node.name) and (outcome.names is None or node.name in outcome.names)
        if is_named and framework.run_filter_with_nominated_pods(state, pod, node) is None:
            yield node.name


@contextmanager
def without(handle: Handle, pods: Iterable[tuple[Pod, str]]) -> Iterator[None]:
    """Take the pods off their nodes in the snapshot, for the length of the block."""
    snapshot = handle.snapshot
    mark, saved = snapshot.mark(), set()
    try:
        for pod, name in list(pods):
            node = snapshot.node(name)
            if node is not None and pod.key in node.pods:
                snapshot.remove(node.pods[pod.key], name, keep=name not in saved)
                saved.add(name)
        yield
    finally:
        snapshot.rollback(mark)
