"""The profile of a case: the default one, or with tiers of fair sharing in place of PrioritySort."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from gangsched.config import FeatureGates, SchedulerConfig, default_config, load_config
from gangsched_framework.registry import Registry

FAIR = ("DRF", "Proportion")
HIERARCHICAL = ("HDRF",)


def profile_of(tiers: Sequence[str], registry: Registry, post_filters: Sequence[str] = ()) -> SchedulerConfig:
    """The default configuration, with ``tiers`` at queueSort. Without tiers it keeps PrioritySort."""
    if not tiers:
        return default_config(FeatureGates(), registry)
    return load_config(document_of(tiers, post_filters), FeatureGates(), registry)


def document_of(tiers: Sequence[str], post_filters: Sequence[str] = ()) -> dict[str, Any]:
    """The KubeSchedulerConfiguration with ``tiers`` at queueSort, and ``post_filters`` beside the default ones."""
    plugins = {"queueSort": {"enabled": [{"name": tier} for tier in tiers]}}
    if post_filters:
        plugins["multiPoint"] = {"enabled": [{"name": name} for name in post_filters]}
    return {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "profiles": [{"plugins": plugins}],
    }
