"""What the running cycle has added to each tenant's allocation. It is computed from the snapshot's undo log."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from gangsched_framework.accounting.vectors import Vector, minus, plus
from gangsched_framework.objects import Pod
from gangsched_framework.state.snapshot import Step


class Tentative:
    """Sums, by tenant, the requests of the pods in the snapshot's undo log.

    A read processes only the steps and reverts since the last read. The log is a stack, so if a step is still at its
    old position, all steps below it are unchanged too. A pod counts with the tenant and request that it had when its
    step was first read.
    """

    def __init__(self, charge_of: Callable[[Pod], tuple[str, Vector]], steps: Sequence[Step]) -> None:
        self._charge_of = charge_of
        self._steps = steps
        self._seen: list[tuple[Step, str, Vector]] = []
        self._amounts: dict[str, Vector] = {}

    def of(self, tenant: str) -> Vector:
        """The requests of the tenant's pods that this cycle assumed, minus those of the victims that it removed."""
        steps, seen = self._steps, self._seen
        while seen and (len(seen) > len(steps) or seen[-1][0] is not steps[len(seen) - 1]):
            _, name, change = seen.pop()
            self._amounts[name] = minus(self._amounts[name], change)
        for step in steps[len(seen) :]:
            sign, pod, _, _ = step
            name, request = self._charge_of(pod)
            change = request if sign > 0 else minus((), request)
            seen.append((step, name, change))
            self._amounts[name] = plus(self._amounts.get(name, ()), change)
        return self._amounts.get(tenant, ())

    def _check(self) -> None:
        """Assert that nothing is tentative (between cycles)."""
        self.of("")
        assert not self._seen
        assert not any(map(any, self._amounts.values()))
