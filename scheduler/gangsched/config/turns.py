"""Chooses the default of ``groupScheduling.evaluation``, which depends on the queue sort."""

from __future__ import annotations

from collections.abc import Iterator

from attrs import evolve

from gangsched.config.model import EVALUATION, WITH_TURNS, WITHOUT_TURNS, SchedulerConfig, has_default_evaluation
from gangsched_framework.registry import Registry


def with_default_evaluation(config: SchedulerConfig, registry: Registry) -> SchedulerConfig:
    """Let jobs take turns under a fair sort without backfill, unless the user has chosen an evaluation."""
    if not has_default_evaluation(config):
        return config
    takes_turns = _has_fair_sort(config, registry) and not _has_backfill(config)
    evaluation, origin = WITH_TURNS if takes_turns else WITHOUT_TURNS
    groups = evolve(config.group_scheduling, evaluation=evaluation)
    return evolve(config, group_scheduling=groups, origins={**config.origins, EVALUATION: origin})


def doubts_about_turns(config: SchedulerConfig, registry: Registry) -> Iterator[str]:
    """Yield a warning if the user has chosen ``turns`` where they have no effect, or upset a backfill plan."""
    if config.group_scheduling.evaluation != "turns":
        return
    if not _has_fair_sort(config, registry):
        yield f"{EVALUATION}: turns need a fair sort, such as the policy drf; without one, the evaluation is greedy"
    elif _has_backfill(config):
        yield f"{EVALUATION}: backfill does not plan for turns, so an elastic job may delay a reserved one; use greedy"


def _has_fair_sort(config: SchedulerConfig, registry: Registry) -> bool:
    sorts = (ref.name for profile in config.profiles for ref in profile.points.get("queueSort", ()))
    return any(name in registry and registry.sorts_dynamically(name) for name in sorts)


def _has_backfill(config: SchedulerConfig) -> bool:
    return any(profile.points.get("backfill") for profile in config.profiles)
