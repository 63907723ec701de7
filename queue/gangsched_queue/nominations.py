"""The queue's view of the nominator, which the engine owns. Upstream: ``PodNominator``."""

from __future__ import annotations

from typing import Protocol

from gangsched_framework.objects import Pod


class PodNominator(Protocol):
    """Tracks ``status.nominatedNodeName`` as pods enter the queue, change and leave it."""

    def add(self, pod: Pod) -> None: ...
    def update(self, old: Pod, new: Pod) -> None: ...
    def delete(self, pod: Pod) -> None: ...
