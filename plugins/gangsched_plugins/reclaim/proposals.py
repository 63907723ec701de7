"""Proposes sets of victims for a job's plans, from the cheapest way to find them to the dearest."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import cached_property
from itertools import chain, islice

from attrs import define, field

from gangsched_framework.infos import PodGroupInfo
from gangsched_framework.objects import Pod
from gangsched_plugins.reclaim.harm import CostOf, Harm
from gangsched_plugins.reclaim.plans import Plan
from gangsched_plugins.reclaim.room import FreeRoom, RoomMaker
from gangsched_plugins.reclaim.rule import ReclaimRight
from gangsched_plugins.reclaim.trials import nodes_for, without_victims
from gangsched_plugins.reclaim.victims import NO_VICTIMS, Breakage, Running, Victims

_MOST_STEPS = 3000
"""How many victims the backtracking may weigh, for all plans together."""
_MOST_NODES_TO_PROBE = 16
"""On this many nodes, the filters are asked about each candidate."""


@define(eq=False)
class Proposals:
    """The proposals for some plans, each with a right to it. ``tree`` is None for a pod without a group.

    Counting resources finds most victims. But it does not see all that keeps a pod off a node: its ports, its
    affinities or a parent queue's limit. Nor need the scheduling algorithm choose the nodes that were counted. So the
    later steps propose more victims than counting needs, and the search reprieves the others.
    """

    tree: PodGroupInfo | None
    plans: Sequence[tuple[Plan, ReclaimRight]]
    room: FreeRoom
    harm: Harm
    breakage: Breakage
    has_counted_room: bool = field(init=False, default=False)
    """Whether counting has found room for a plan so far."""

    def __iter__(self) -> Iterator[Victims]:
        if not (self.breakage.jobs or self._allowed):
            return iter(())
        steps = self._least_harm, self._largest_first, self._all_that_may_go, self._backtracked, self._in_the_way
        return chain.from_iterable(step() for step in steps)

    # --- the steps ----------------------------------------------------------------------------------------------------

    def _least_harm(self) -> Iterator[Victims]:
        """Give each pod of a plan the node on which its victims do least harm."""
        for plan, right in self.plans:
            yield from self._counted(plan, right, self.harm.least)

    def _largest_first(self) -> Iterator[Victims]:
        """Take large victims first. Small ones can use up what a queue may lose, and still free no node."""
        for plan, right in self.plans:
            yield from self._counted(plan, right, self.harm.largest_first)

    def _all_that_may_go(self) -> Iterator[Victims]:
        """Take as many victims as the rules allow, wherever they are."""
        for _, right in self.plans:
            yield self._with_all_others(NO_VICTIMS, right)

    def _backtracked(self) -> Iterator[Victims]:
        """Try the choices of nodes and victims one by one. On a small cluster, that covers all of them."""
        for plan, right in self.plans:
            found = self._counted(plan, right, self.harm.least, _MOST_STEPS // len(self.plans))
            for victims in {each.gone: each for each in found}.values():
                yield victims
                yield self._with_all_others(victims, right)

    def _in_the_way(self) -> Iterator[Victims]:
        """Begin with the pods that the filters object to, such as one that holds a host port."""
        candidates, (plan, right) = self.harm.candidates, self.plans[0]
        on_all_nodes = NO_VICTIMS
        for pods in filter(None, self._blocking(plan)):
            on_all_nodes = candidates.add_all(on_all_nodes, pods, right, self.breakage)
            yield self._with_all_others(on_all_nodes, right)
            yield self._with_all_others(NO_VICTIMS, right, (*pods, *candidates.on_node[pods[0].node]))

    # --- their parts --------------------------------------------------------------------------------------------------

    def _counted(self, plan: Plan, right: ReclaimRight, cost: CostOf, steps: int = 0) -> Iterator[Victims]:
        maker = RoomMaker(self.room, self.harm.candidates, right, cost, self.breakage, steps)
        for victims in maker.proposals(self.tree, plan):
            self.has_counted_room = True
            yield victims

    def _with_all_others(self, victims: Victims, right: ReclaimRight, first: Sequence[Running] = ()) -> Victims:
        return self.harm.candidates.add_all(victims, chain(first, self._cheapest_first), right, self.breakage)

    @cached_property
    def _allowed(self) -> list[Running]:
        return [each for each, victims in self.harm.candidates.alone.items() if self.breakage.allows(victims)]

    @cached_property
    def _cheapest_first(self) -> list[Running]:
        return sorted(self._allowed, key=self.harm.alone)

    def _blocking(self, plan: Plan) -> Iterator[list[Running]]:
        """For each node, yield the candidates that keep a pod of the plan off it even if all the others go."""
        handle, on_node = self.harm.handle, self.harm.candidates.on_node

        def blocks(running: Running, pod: Pod) -> bool:
            with without_victims(handle, (each for each in on_node[running.node] if each is not running)):
                node = handle.snapshot.node(running.node)
                return node is None or not any(nodes_for(handle, pod, [node]))

        for pod in {pod.spec: pod for pod in plan}.values():
            usable = (name for name in self.room.allowed[pod.spec] if name in on_node)
            for name in islice(usable, _MOST_NODES_TO_PROBE):
                yield [running for running in on_node[name] if blocks(running, pod)]
