"""The remedy of raising an ElasticQuota."""

from __future__ import annotations

from collections.abc import Iterator

from attrs import evolve

from gangsched.why.documents import quantity
from gangsched.why.model import Change, Remedy
from gangsched.why.remedies.proof import Prover
from gangsched.why.state.cluster import Cluster, Finding
from gangsched.why.state.elastic_quota import capacity_scheduling, excesses_of


def raise_elastic_quota(cluster: Cluster, finding: Finding, prover: Prover) -> Iterator[Remedy | None]:
    """Yield a fix that raises the ElasticQuota of the job's namespace, or None if the fix fails in simulation.

    If the job exceeds the quota's ``max``, ``max`` is raised to the namespace's usage including the job. If the total
    usage would exceed the sum of all quotas' ``min``, this quota's ``min`` is raised by the excess.
    """
    plugin = capacity_scheduling(cluster, finding.needed[0])
    assert plugin is not None, "only that plugin causes this finding"
    quota = plugin.quotas[finding.needed[0].namespace]
    raised: dict[str, dict[str, str]] = {}
    for limit, resource, wanted, allowed in excesses_of(cluster, finding.needed):
        value = wanted if limit == "max" else quota.min.get(resource) + wanted - allowed
        raised.setdefault(limit, {})[resource] = quantity(resource, value)
    old = quota.source
    spec = {**old.spec, **{limit: {**(old.spec.get(limit) or {}), **values} for limit, values in raised.items()}}
    change = Change(patch=((evolve(old, manifest={**old.manifest, "spec": spec}), {"spec": raised}),))
    texts = (f"{limit} {', '.join(map('='.join, values.items()))}" for limit, values in raised.items())
    yield prover.proved(Remedy("raise-quota", f"raise ElasticQuota {old.key} to {' and '.join(texts)}", change))
