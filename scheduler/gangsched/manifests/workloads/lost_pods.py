"""What a workload's controller does when it loses a pod. Each kind's rule is in the ``failure.py`` of its folder."""

from __future__ import annotations

from attrs import frozen

from gangsched.manifests.facts import dig
from gangsched_framework.objects import Pod


@frozen
class Reaction:
    """By default, the controller replaces the victim alone, and does so any number of times."""

    same_labels: tuple[str, ...] | None = None
    """If set, the pods that share the victim's values of these labels are replaced too.

    An empty tuple means all pods.
    """
    retries: int | None = None
    """How many more evictions the job survives, given the status in its manifest. None means no limit."""
    limit: str = ""
    """The name of the field that ends the job when ``retries`` are used up."""

    def takes_along(self, victim: Pod, other: Pod) -> bool:
        labels = self.same_labels
        return labels is not None and all(victim.labels.get(name) == other.labels.get(name) for name in labels)


def number_at(manifest: object, default: int, *path: str) -> int:
    found = dig(manifest, *path)
    return found if isinstance(found, int) else default
