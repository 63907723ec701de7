"""EntityKey: the identity of a pod or group."""

from __future__ import annotations

from functools import lru_cache

POD = "pod"
POD_GROUP = "podgroup"
COMPOSITE_POD_GROUP = "compositepodgroup"

_KEPT = 1 << 14
"""How many of the most recently used keys are cached."""


class EntityKey(str):
    """The identity of a pod or group, as the text ``type/namespace/name``.

    Keys are strings, so they sort in byte order. That order breaks the last tie in every sort.
    """

    __slots__ = ()

    @classmethod
    def of(cls, kind: str, namespace: str, name: str) -> EntityKey:
        """Build a key; ``kind`` is ``pod``, ``podgroup`` or ``compositepodgroup``."""
        return _key(kind, namespace, name)

    @property
    def kind(self) -> str:
        return self.split("/", 1)[0]

    @property
    def namespace(self) -> str:
        return self.split("/", 2)[1]

    @property
    def name(self) -> str:
        return self.split("/", 2)[2]

    @property
    def full_name(self) -> str:
        """``namespace/name``, without the type."""
        return self.split("/", 1)[1]


def key_of_pod(name: str) -> EntityKey:
    """The entity key of the pod ``namespace/name``."""
    return EntityKey(f"{POD}/{name}")


@lru_cache(maxsize=_KEPT)
def _key(kind: str, namespace: str, name: str) -> EntityKey:
    """Return one shared object for equal keys, so that a dict finds it by identity without comparing text."""
    return EntityKey(f"{kind}/{namespace}/{name}")
