"""From a pod to its claims."""

from __future__ import annotations

from gangsched_framework.claims.of_pod import volume_claims
from gangsched_framework.claims.volumes import PersistentVolumeClaim
from gangsched_framework.handle import Handle
from gangsched_framework.objects import Pod
from gangsched_framework.status import Status, unresolvable


def claims_of(handle: Handle, pod: Pod, *, ephemeral: bool) -> list[PersistentVolumeClaim] | Status:
    """The pod's claims, with or without its ephemeral volumes, or the refusal for the first that is missing."""
    found = []
    for key, is_ephemeral in volume_claims(pod).items():
        if is_ephemeral and not ephemeral:
            continue
        claim = handle.lister(PersistentVolumeClaim).get(key)
        if claim is None:
            what = f'persistentvolumeclaim "{key.partition("/")[2]}"'
            waiting = f"waiting for ephemeral volume controller to create the {what}"
            return unresolvable(waiting if is_ephemeral else f"{what} not found")
        if is_ephemeral and claim.owner_uid not in (None, pod.uid):
            return unresolvable(f"PVC {key} was not created for pod {pod.key} (pod is not owner)")
        found.append(claim)
    return found


def is_own_claim(pod: Pod, old: object, new: PersistentVolumeClaim) -> bool:
    """A queueing hint: True if the changed claim is one of the pod's."""
    return new.key in volume_claims(pod)
