"""Remedies for a job whose pods are not created, or lack an object that they name."""

from __future__ import annotations

from collections.abc import Iterator

from gangsched.manifests.reading.names import DNS_SUBDOMAIN
from gangsched.manifests.reading.unchecked import dig
from gangsched.manifests.workloads.keys import workload_key
from gangsched.why.documents import NEW_CLAIM_SIZE, claim_manifest, quantity
from gangsched.why.model import Change, Remedy
from gangsched.why.remedies.edits import CONTAINER_RESOURCES
from gangsched.why.remedies.proof import Prover
from gangsched.why.remedies.rewriting import workload_edit
from gangsched.why.state.cluster import Cluster, Finding
from gangsched.why.wording import listed, quota_amount
from gangsched_framework.claims.volumes import PersistentVolumeClaim, StorageClass
from gangsched_framework.pod_spec import Container
from gangsched_framework.resources import CPU, MEMORY

_SMALL = {CPU: "100m", MEMORY: "128Mi"}
"""Placeholder values for a container that requests nothing."""


def resume(cluster: Cluster, _finding: Finding, prover: Prover) -> Iterator[Remedy | None]:
    pending = prover.goal.pending
    manifest = cluster.manifest(workload_key(pending[0])) if pending else None
    if manifest is None or not cluster.kinds.is_suspended(manifest):  # only a RayJob's cluster is suspended, say
        return
    if dig(manifest, "metadata", "ownerReferences"):  # its owner would suspend it again
        return
    kind = cluster.kinds.of_manifest(manifest)
    edit = workload_edit(manifest, dict(kind.resumed(manifest)))
    yield prover.proved(Remedy("resume", f"set {kind.suspend_path[-1]} to false", Change(workloads=(edit,))))


def set_resources(cluster: Cluster, finding: Finding, prover: Prover) -> Iterator[Remedy | None]:
    """Set the requests and limits that a ResourceQuota requires, and raise a LimitRange default that is too low."""
    if not finding.left or cluster.manifest(workload_key(finding.left[0])) is None:
        return
    pods = [prover.given.pods[pod.key] for pod in finding.left]
    required = {name for quota in cluster.rules.quotas_of(pods[0]) for name in quota.hard}
    containers = [each for pod in pods for each in (*pod.spec.containers, *pod.spec.init_containers)]
    edits = {each.name: missing for each in containers if (missing := _missing_resources(each, required))}
    if not edits:
        return
    steps = []
    for name, fields in edits.items():
        values = (f"{field}.{resource}={value}" for field in fields for resource, value in fields[field].items())
        steps.append(f"{', '.join(values)} in container {name}")
    text = f"set {' and '.join(steps)}"
    if any(_has_placeholder(each, edits.get(each.name, {})) for each in containers):
        text += " (the values are placeholders; replace them with what it really needs)"
    change = Change(patch=tuple((pod, {"spec": {CONTAINER_RESOURCES: edits}}) for pod in pods))
    yield prover.proved(Remedy("set-resources", text, change))


def _has_placeholder(container: Container, fields: dict[str, dict[str, str]]) -> bool:
    """Whether a value comes from ``_SMALL``, and not from a request. The kubelet would enforce such a limit."""
    return any(name not in container.requests for values in fields.values() for name in values)


def _missing_resources(container: Container, required: set[str]) -> dict[str, dict[str, str]]:
    found: dict[str, dict[str, str]] = {}
    for name in dict.fromkeys((*_SMALL, *container.requests)):
        request, limit = container.requests.get(name), container.limits.get(name)
        value = _SMALL[name] if request is None else quantity(*quota_amount(name, request))
        if request is None and not required.isdisjoint((name, f"requests.{name}")):
            found.setdefault("requests", {})[name] = value
        lacks_limit = limit is None and name in _SMALL and f"limits.{name}" in required
        if lacks_limit or (limit is not None and limit < (request or 0)):
            found.setdefault("limits", {})[name] = value
    return found


def create_claims(cluster: Cluster, _finding: Finding, prover: Prover) -> Iterator[Remedy | None]:
    """Create missing claims in the default StorageClass, or else in one with a provisioner.

    A pod with claim templates is left to its controller.
    """
    lister = cluster.view.store.lister
    missing = {
        (pod.namespace, name): None
        for pod in prover.goal.pending
        for name in pod.spec.claims
        if not pod.spec.claim_templates and lister(PersistentVolumeClaim).get(f"{pod.namespace}/{name}") is None
    }
    classes = [each for each in lister(StorageClass).all() if each.is_default or each.provisioner] if missing else []
    if not classes or not all(DNS_SUBDOMAIN.accepts(name) for _, name in missing):
        return
    chosen = min(classes, key=lambda each: not each.is_default)
    decoder = prover.engine.fork().decoder
    claims = tuple(claim for key in missing for claim in decoder.decode(claim_manifest(*key, chosen.name)))
    where = "" if chosen.is_default else f" in StorageClass {chosen.name}"
    text = f"create the claim {listed(name for _, name in missing)}{where}"
    text += f" (empty, {NEW_CLAIM_SIZE}; replace that with the size it needs)"
    if len(prover.goal.job.pods) > 1:
        text += "; pods on several nodes need it to be ReadWriteMany"
    yield prover.proved(Remedy("create-claim", text, Change(add=claims)))
