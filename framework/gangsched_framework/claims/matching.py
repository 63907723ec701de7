"""Finds a volume for a claim. The scheduler and the volume controller use the same rule."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from gangsched_framework.claims.volumes import PersistentVolume, PersistentVolumeClaim
from gangsched_framework.state.object_store import Lister


def matching_volume(
    volumes: Lister[PersistentVolume],
    claim: PersistentVolumeClaim,
    node_labels: Mapping[str, str] | None = None,
    usable: Callable[[PersistentVolume], bool] = lambda _: True,
) -> PersistentVolume | None:
    """The volume reserved for the claim, else the smallest free one (FindMatchingVolume).

    ``node_labels`` only narrow the search; ``usable`` must test the node affinity.
    """
    request = claim.request
    if reserved := _reserved_volume(volumes, claim):
        return reserved if usable(reserved) else None
    free = ("free", request.storage_class or "")
    keys = [free] if node_labels is None else [(*free, label) for label in (None, *node_labels.items())]
    candidates = (
        volume
        for key in keys
        for volume in volumes.indexed(key)
        if volume.phase == "Available"
        and _serves(volume, claim)
        and all(mode in volume.access_modes for mode in request.access_modes)
        and (request.selector is None or request.selector.matches(volume.labels))
        and usable(volume)
    )
    return min(candidates, key=_smallest, default=None)


def _reserved_volume(volumes: Lister[PersistentVolume], claim: PersistentVolumeClaim) -> PersistentVolume | None:
    """A suitable volume whose ``claimRef`` names the claim."""
    named = volumes.indexed(("claim", claim.key))
    return min((v for v in named if v.is_reserved_for(claim) and _serves(v, claim)), key=_smallest, default=None)


def _serves(volume: PersistentVolume, claim: PersistentVolumeClaim) -> bool:
    request = claim.request
    return (
        volume.capacity >= request.size
        and volume.volume_mode == request.volume_mode
        and volume.attributes_class == request.attributes_class
        and not volume.deleting
    )


def _smallest(volume: PersistentVolume) -> tuple[int, str]:
    return volume.capacity, volume.name
