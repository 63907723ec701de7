"""Kueue's quotas for ``top queues``, and its settings for ``config view``."""

from __future__ import annotations

from collections.abc import Container, Iterable
from typing import Any

from gangsched.documents.kueue_configuration import KueueConfig
from gangsched.documents.narrow import blocks
from gangsched.why.wording import number
from gangsched_framework.durations import go_duration
lazy from gangsched.host.kueue.quota import Queue


def quotas_document(queues: Iterable[Queue], unstated: Container[str]) -> list[dict[str, Any]]:
    """CPU is in millicores, and memory in bytes. The ``unstated`` resources have no quota to show."""
    return [
        {
            "name": queue.name,
            "cohort": None if queue.parent is None else queue.parent.name,
            "admitted": len(queue.admitted),
            "pending": len(queue.line),
            "quotas": [
                {
                    "flavor": flavor,
                    "resource": resource,
                    "nominal": quota.nominal,
                    "used": queue.used[flavor, resource],
                    "borrowed": max(0, queue.used[flavor, resource] - quota.nominal),
                }
                for (flavor, resource), quota in queue.quotas.items()
                if resource not in unstated
            ],
        }
        for queue in queues
    ]


def quotas_text(queues: Iterable[Queue], unstated: Container[str], width: int | None) -> str:
    head = "CLUSTERQUEUE", "COHORT", "ADMITTED", "PENDING", "FLAVOR", "RESOURCE", "NOMINAL", "USED", "BORROWED"
    rows: list[tuple[str, ...]] = [head]
    for queue in quotas_document(queues, unstated):
        first = queue["name"], queue["cohort"] or "-", str(queue["admitted"]), str(queue["pending"])
        if not queue["quotas"]:
            rows.append((*first, *"-----"))
        for quota in queue["quotas"]:
            amounts = (number(quota["resource"], quota[name]) for name in ("nominal", "used", "borrowed"))
            rows.append((*first, quota["flavor"], quota["resource"], *amounts))
            first = "", "", "", ""
    return blocks(rows, width, split=head.index("FLAVOR"))


def settings_document(config: KueueConfig) -> dict[str, Any]:
    """Under the names of Kueue's Configuration."""
    requeuing = "waitForPodsReady.requeuingStrategy"
    return {
        "fairSharing.preemptionStrategies": list(config.fair_strategies),
        "waitForPodsReady.timeout": go_duration(config.ready_timeout),
        "waitForPodsReady.recoveryTimeout": go_duration(config.recovery_timeout),
        "waitForPodsReady.blockAdmission": config.blocks_admission,
        f"{requeuing}.timestamp": "Creation" if config.requeues_by_creation else "Eviction",
        f"{requeuing}.backoffLimitCount": config.backoff_limit,
        f"{requeuing}.backoffBaseSeconds": config.backoff_base // 10**9,
        f"{requeuing}.backoffMaxSeconds": config.backoff_max // 10**9,
        "resources.excludeResourcePrefixes": list(config.excluded_prefixes),
        "integrations.frameworks": list(config.frameworks),
        "manageJobsWithoutQueueName": config.manages_unlabelled_jobs,
        "managedJobsNamespaceSelector": {
            "matchLabels": dict(config.namespaces.match_labels),
            "matchExpressions": [
                {"key": line.key, "operator": line.operator, "values": list(line.values)}
                for line in config.namespaces.match_expressions
            ],
        },
    }
