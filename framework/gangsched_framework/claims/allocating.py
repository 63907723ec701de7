"""What the engine needs to know to cache the answers of the plugin that allocates devices."""

from __future__ import annotations

from collections.abc import Hashable, Iterable
from typing import Protocol

from gangsched_framework.objects import Pod


class AllocatesDevices(Protocol):
    """Filter and Score of a node read only the Node, the pod's claims, and which devices near the node are taken.

    NormalizeScore scales the scores so that the largest becomes 100.
    """

    def sign_claims(self, pod: Pod) -> Hashable:
        """Equal for pods whose claims get equal answers while the same devices are taken. None allows no cache."""
        ...

    def nodes_near(self, keys: Iterable[Hashable]) -> Iterable[str]:
        """The nodes whose answers may have changed with these index keys of ResourceClaims."""
        ...
