"""The remedy of raising a ResourceQuota."""

from __future__ import annotations

from collections.abc import Iterator

from attrs import evolve

from gangsched.why.documents import quantity
from gangsched.why.model import Change, Remedy
from gangsched.why.remedies.proof import Prover
from gangsched.why.state.cluster import Cluster, Finding
from gangsched.why.wording import quota_amount
from gangsched_framework.objects import Pod


def raise_quota(cluster: Cluster, finding: Finding, prover: Prover) -> Iterator[Remedy | None]:
    """Raise the quota for the job's refused pods, and for the other refused pods that would take it first."""
    own = [pod for pod in finding.needed if pod.key in cluster.held]
    if not own or not _raised(cluster, own).change.patch:
        return
    keys = {pod.key for pod in own}
    others = [pod for pod in cluster.held.values() if pod.namespace == own[0].namespace and pod.key not in keys]
    yield prover.smallest(lambda count: _raised(cluster, [*own, *others[: count - 1]]), 1, len(others) + 1)


def _raised(cluster: Cluster, pods: list[Pod]) -> Remedy:
    patch, texts = [], []
    for quota in cluster.view.resource_quotas.values():
        more = cluster.rules.usage(quota, pods)
        wanted = {name: cluster.rules.used(quota)[name] + more[name] for name in quota.hard if more[name]}
        if raised := {name: value for name, value in wanted.items() if value > quota.hard[name]}:
            written = {name: quantity(*quota_amount(name, value)) for name, value in raised.items()}
            patch.append((evolve(quota, hard={**quota.hard, **raised}), {"spec": {"hard": written}}))
            texts.append(f"ResourceQuota {quota.name} to {', '.join(map('='.join, written.items()))}")
    return Remedy("raise-quota", f"raise {' and '.join(texts)}", Change(patch=tuple(patch)))
