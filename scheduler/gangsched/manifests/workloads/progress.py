"""What a kind needs to judge a workload by its pods. Each kind's rule is in the ``success.py`` of its folder."""

from __future__ import annotations

from collections.abc import Callable

from attrs import frozen

from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.succeeded import Succeeded


@frozen(kw_only=True)
class Progress:
    """How far a workload that has not ended has come."""

    key: str
    """The workload's ``Kind/namespace/name``."""
    done: Succeeded
    """Its pods that have ended for good."""
    is_dumped: bool
    find: Callable[[str], Raw | None]
    """Returns the manifest of the workload with a key, or None if the input lacks it."""
    has_pods: Callable[[str], bool]
    """Returns whether the workload with a key has pods, such as one Job of a JobSet."""

    @property
    def namespace(self) -> str:
        return self.key.split("/", 2)[1]

    @property
    def name(self) -> str:
        return self.key.split("/", 2)[2]

    def manifest(self) -> Raw | None:
        """Return the workload's manifest. This is no field, because a dumped one is parsed at each call."""
        return self.find(self.key)
