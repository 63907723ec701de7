"""When a preemption takes their nominations from the pods of lower priority."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from gangsched_framework.objects import Pod
from gangsched_framework.stated_gates import preempts_synchronously


def clears_nominations(victims: Iterable[Pod], gates: Mapping[str, bool]) -> bool:
    """Return whether a preemption with these victims clears the lower nominations on its nodes.

    Upstream's asynchronous executor returns early if it has no pod to delete. Its synchronous one clears them anyway.
    """
    return any(not victim.deleting for victim in victims) or preempts_synchronously(gates)
