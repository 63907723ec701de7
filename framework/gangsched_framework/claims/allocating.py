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
        """A cache key: pods with equal keys get equal answers while the same devices are taken.

        None disables caching.
        """
        ...

    def nodes_near(self, keys: Iterable[Hashable]) -> Iterable[str]:
        """The nodes whose answers may change when the ResourceClaims under these index keys change."""
        ...
