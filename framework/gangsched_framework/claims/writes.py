"""The API writes that must succeed before a pod with claims is bound. ``claim`` is ``namespace/name``.

If pods share a claim, each of them carries the whole write, so one failed binding does not affect the others.

``applied`` returns the written object as it is after the write. It returns its argument unchanged if that already shows
the write, or contradicts it.
"""

from __future__ import annotations

from attrs import evolve, frozen

from gangsched_framework.claims.devices import Allocation, ResourceClaim
from gangsched_framework.claims.stored import Stored
from gangsched_framework.claims.volumes import PersistentVolume, PersistentVolumeClaim

Target = tuple[type[Stored], str]
"""Kind and key of the object that is written."""


@frozen
class BindVolume:
    """Set the volume's ``claimRef``, and wait until the claim is bound."""

    claim: str
    claim_uid: str
    volume: str

    @property
    def target(self) -> Target:
        return PersistentVolume, self.volume

    def applied(self, volume: PersistentVolume) -> PersistentVolume:
        return volume if volume.claim else evolve(volume, claim=self.claim, claim_uid=self.claim_uid)


@frozen
class ProvisionVolume:
    """Annotate the claim with ``volume.kubernetes.io/selected-node``, and wait until it is bound."""

    claim: str
    claim_uid: str
    node: str

    @property
    def target(self) -> Target:
        return PersistentVolumeClaim, self.claim

    def applied(self, claim: PersistentVolumeClaim) -> PersistentVolumeClaim:
        if claim.selected_node or claim.volume_name or claim.uid != self.claim_uid:
            return claim
        return evolve(claim, selected_node=self.node)


@frozen
class ReserveClaim:
    """Write the ResourceClaim's allocation if it is missing, and add the pod to ``status.reservedFor``."""

    claim: str
    claim_uid: str
    pod_uid: str
    allocation: Allocation

    @property
    def target(self) -> Target:
        return ResourceClaim, self.claim

    def applied(self, claim: ResourceClaim) -> ResourceClaim:
        if claim.uid != self.claim_uid or (claim.allocation and self.pod_uid in claim.reserved_for):
            return claim
        allocation = claim.allocation or self.allocation
        return evolve(claim, allocation=allocation, reserved_for=(*claim.reserved_for, self.pod_uid))


ClaimWrite = BindVolume | ProvisionVolume | ReserveClaim
