"""The keys of the claims that a pod uses."""

from __future__ import annotations

from gangsched_framework.objects import Pod


def volume_claims(pod: Pod) -> dict[str, bool]:
    """Key of each PersistentVolumeClaim -> whether it is an ephemeral volume."""
    found = {f"{pod.namespace}/{each.claim_name(pod.name)}": each.ephemeral for each in pod.spec.claim_templates}
    for name in pod.spec.claims:
        found.setdefault(f"{pod.namespace}/{name}", False)
    return found


def resource_claims(pod: Pod) -> dict[str, str]:
    """Key of each ResourceClaim -> its template if the simulated controller creates it, else ''.

    Upstream gives such a claim a random name. Ours is ``POD.ENTRY``, which is unique because an entry has no dot.
    """
    found = {f"{pod.namespace}/{name}": "" for name in pod.spec.resource_claims}
    return found | {f"{pod.key}.{entry}": template for entry, template in pod.spec.resource_claim_templates}
