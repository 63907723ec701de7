"""What the objects in the ``ObjectStore`` have in common."""

from __future__ import annotations

from collections.abc import Hashable, Iterable

from attrs import frozen

from gangsched_framework.pod_spec import NodeSelectorTerm

NodeSelector = tuple[NodeSelectorTerm, ...]
"""At least one of these terms must match. In an optional field, None selects every node."""


@frozen(kw_only=True)
class Stored:
    """The base class of stored API objects, such as claims and volumes.

    ``namespace`` is empty for a cluster-wide kind.
    """

    name: str
    namespace: str = ""
    uid: str = ""

    @property
    def key(self) -> str:
        return f"{self.namespace}/{self.name}" if self.namespace else self.name

    def index_keys(self) -> Iterable[Hashable]:
        """The keys under which ``Lister.indexed`` finds the object."""
        return ()
