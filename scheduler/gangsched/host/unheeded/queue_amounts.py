"""Warns of a Queue's amount that cannot be what its author meant, whichever scheduler reads it."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from numbers import Number
from typing import Any

from gangsched.documents.errors import closest, describe, is_near_miss, printable
from gangsched.engine.scheduler import Scheduler
from gangsched.host.unheeded.queue_fields import about, is_read
from gangsched_framework.accounting.vectors import written_amounts
from gangsched_framework.errors import GangschedError
from gangsched_framework.gpus import GPU
from gangsched_framework.objects import Node, Queue
from gangsched_framework.policies import QUEUE_AMOUNTS, ROOT_QUEUE, require_nano_units
from gangsched_framework.resources import MEMORY, PODS, REQUESTED, known_to_pods

_UNIT = 10**9
_MILLI = 10**6
"""In nano-units, the least amount that a pod can request."""
_TINY_PART = 10**6
"""A queue's memory is a slip if one node has this many times more. Bytes that are read as nano-units end up there."""


def refuse_text(queue: Queue, core: Scheduler, beside: Sequence[object], *, is_for_kueue: bool) -> None:
    """Raise GangschedError for text in an amount that is read. In a cycle, that error would disable the engine.

    Kueue reads only the resources that a node offers. ``beside`` has the other objects of the request.
    """
    for field in QUEUE_AMOUNTS:
        amounts = getattr(queue, field) or {}
        if not (texts := {name: amounts[name] for name, amount in amounts.items() if isinstance(amount, str)}):
            continue
        try:
            if core.volcano is not None or any(is_read(field, profile) for profile in core.frameworks.values()):
                written_amounts(texts)
            if is_for_kueue and field != "deserved":
                for node in (*core.world.nodes.values(), *(obj for obj in beside if isinstance(obj, Node))):
                    offered = filter(node.allocatable.get, (*REQUESTED, *node.allocatable.scalars))
                    require_nano_units({name: texts.get(name) for name in offered})
        except GangschedError as problem:
            raise GangschedError(f"Queue/{printable(queue.name)}: {field}: {problem}") from None


class AmountCheck:
    """Compares the Queues' amounts with what the ``nodes`` offer."""

    def __init__(self, nodes: Collection[Node]) -> None:
        self._nodes = nodes

    def warnings(self, queues: Iterable[Queue]) -> Iterator[str]:
        """Yield a warning for each field that has a wrong name, and for each that has a wrong unit."""
        written = [queue for queue in queues if queue.name != ROOT_QUEUE]  # Volcano writes the root's amounts
        for field in reversed(QUEUE_AMOUNTS):
            amounts = [(queue, each) for queue in written if (each := getattr(queue, field))]
            for find in (self._wrong_name, self._wrong_unit):
                if slips := [(queue, text) for queue, each in amounts if (text := find(field, each))]:
                    yield about([queue for queue, _ in slips], slips[0][1])

    def _wrong_name(self, field: str, amounts: Mapping[str, int]) -> str:
        for name in amounts:
            if name in (PODS, GPU, *REQUESTED) or name in self._offered:
                continue
            bare = name.removeprefix("requests.").removeprefix("limits.")  # as a ResourceQuota writes it
            meant = closest(bare, sorted({*self._offered, *REQUESTED, GPU} - set(amounts)))
            if bare.lower() in ("gpu", "gpus"):
                meant = min((each for each in self._offered if each.endswith("/gpu")), default=GPU)
            # Names such as mig-1g.5gb and hugepages-1Gi have many real neighbours.
            if not known_to_pods(name) or (is_near_miss(bare, meant) and not any(map(str.isdigit, name))):
                fix = f"write {printable(meant)}" if meant else f"write a resource's whole name, such as {GPU}"
                return f"spec.{field} names the resource {printable(name)}, which no node offers; {fix}"
        return ""

    def _wrong_unit(self, field: str, amounts: Mapping[str, Any]) -> str:
        for name, amount in amounts.items():
            builder = f"Queue(...) takes nano-units, so in Python use make_queue(name).{field}(...)"
            if not isinstance(amounts[name], Number):  # a sort that reads the field refuses it
                return f"spec.{field} has {describe(amount)} for {printable(name)}, which is no number; {builder}"
            if 0 < amount < _MILLI:
                return f"spec.{field} is only {amount} billionths of one {printable(name)}; {builder}"
            if name == MEMORY and 0 < amount * _TINY_PART <= self._most_memory * _UNIT:
                return f"spec.{field} is only {amount / _UNIT:g} bytes of memory; write a unit such as Gi. {builder}"
        return ""

    @cached_property
    def _offered(self) -> set[str]:
        return {name for node in self._nodes for name in (*node.allocatable.scalars, *(node.written_allocatable or ()))}

    @cached_property
    def _most_memory(self) -> int:
        return max((node.allocatable.get(MEMORY) for node in self._nodes), default=0)
