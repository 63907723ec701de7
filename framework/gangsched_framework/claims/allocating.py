"""What the engine needs to know to cache the answers of the plugin that allocates devices."""

from __future__ import annotations

from collections.abc import Hashable, Iterable
from typing import Protocol

from gangsched_framework.objects import Pod


class AllocatesDevices(Protocol):
    """A plugin that allocates DRA devices, and whose results the engine may cache.

    Its Filter and Score read only the Node, the pod's claims, and which of the devices that the node can reach are
    taken. Its NormalizeScore scales the scores so that the largest becomes 100.
    """

    def sign_claims(self, pod: Pod) -> Hashable:
        """A cache key: pods with equal keys get equal answers while the same devices are taken.

        None disables caching.
        """
        ...

    def nodes_near(self, keys: Iterable[Hashable]) -> Iterable[str]:
        """The nodes whose results may change when ResourceClaims change. ``keys`` are those claims' ``index_keys``."""
        ...
