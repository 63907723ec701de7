"""The keys of the claims that a pod uses."""

from __future__ import annotations

from gangsched_framework.objects import Pod
from gangsched_framework.pod_spec import PodSpec


def volume_claims(pod: Pod) -> dict[str, bool]:
    """Key of each PersistentVolumeClaim -> whether it is an ephemeral volume."""
    found = {f"{pod.namespace}/{each.claim_name(pod.name)}": each.ephemeral for each in pod.spec.claim_templates}
    named = list(pod.spec.claims)
    for each in pod.spec.claim_templates:
        if each.ephemeral and each.name in named:
            named.remove(each.name)  # remove one entry only: another volume may refer to a claim of that name
    for name in named:
        found.setdefault(f"{pod.namespace}/{name}", False)
    return found


def named_resource_claims(spec: PodSpec) -> tuple[str, ...]:
    """The names of the ResourceClaims, without those that a template has yet to create."""
    return spec.resource_claims if spec.resource_claim_names is None else spec.resource_claim_names


def resource_claims(pod: Pod) -> dict[str, str]:
    """Maps the key of each of the pod's ResourceClaims to the name of its template.

    The name is '' unless the simulated controller creates the claim. Upstream gives such a claim a random name. Ours is
    ``POD.ENTRY``, which is unique because an entry has no dot.
    """
    found = {f"{pod.namespace}/{name}": "" for name in named_resource_claims(pod.spec)}
    return found | {f"{pod.key}.{entry}": template for entry, template in pod.spec.resource_claim_templates}
