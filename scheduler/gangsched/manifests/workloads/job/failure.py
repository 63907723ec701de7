"""What a lost pod does to a Job."""

from __future__ import annotations

from gangsched.manifests.facts import dig, items_at
from gangsched.manifests.fields import Raw
from gangsched.manifests.workloads.lost_pods import Reaction, number_at
from gangsched_framework.objects import Pod

_DEFAULT_BACKOFF_LIMIT = 6


def on_lost_pod(_victim: Pod, job: Raw, /) -> Reaction:
    """A deleted pod counts as failed, unless the podFailurePolicy ignores disruptions."""
    for rule in items_at(job, "spec", "podFailurePolicy", "rules"):
        if any(each.get("type") == "DisruptionTarget" for each in items_at(rule, "onPodConditions")):
            if rule.get("action") == "Ignore":
                return Reaction()
            if rule.get("action") == "FailJob":
                return Reaction(retries=0, limit="podFailurePolicy")
            break
    if dig(job, "spec", "backoffLimitPerIndex") is not None:
        return Reaction()
    allowed = number_at(job, _DEFAULT_BACKOFF_LIMIT, "spec", "backoffLimit")
    return Reaction(retries=allowed - number_at(job, 0, "status", "failed"), limit="backoffLimit")
