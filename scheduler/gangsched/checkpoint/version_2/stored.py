"""Rewrites a decoded state of version 2 or 1 in place, so that each owner reads only today's form."""

from __future__ import annotations

from attrs import evolve

from gangsched.config import SchedulerConfig
from gangsched.config.group_scheduling import SECTION, fields_of
from gangsched.config.model import Overrides
from gangsched.config.plugin_arguments import argument_texts
from gangsched.config.policies import KUEUE, KUEUE_TOPOLOGY
from gangsched_framework.saved_state import State
from gangsched_framework.volcano.tiers import VOLCANO, PluginOption, VolcanoConfig

_BUILT_INTO_VOLCANO = VolcanoConfig(
    ("enqueue", "allocate", "backfill"),
    (
        tuple(map(PluginOption, ("priority", "gang", "conformance"))),
        tuple(map(PluginOption, ("overcommit", "drf", "predicates", "proportion", "nodeorder"))),
    ),
)
"""What Volcano's scheduler uses if it has no file. Up to 2.0.0, this was the default here, and the preset."""


def upgrade(state: State) -> None:
    if (sessions := state["core"].get("volcano")) is not None:
        sessions["default"] = _BUILT_INTO_VOLCANO
    config = state["config"]
    if config.overrides is None:  # up to 0.6.0, also if a later release has saved that engine again
        state["config"] = evolve(config, overrides=_overrides_in_origins(config))


def _overrides_in_origins(old: SchedulerConfig) -> Overrides:
    """Recover the options with which the engine was created."""
    is_option = {path for path, origin in old.origins.items() if origin == "option"}
    choices = {name: each for name, each in fields_of(old.group_scheduling).items() if f"{SECTION}.{name}" in is_option}
    arguments = {
        f"{plugin}.{name}": value
        for profile in old.profiles
        for plugin, values in profile.args.items()
        for name, value in values.items()
        if f"profiles.{profile.scheduler_name}.args.{plugin}.{name}" in is_option
    }
    retry = old.retry if "retry" in is_option else None
    return Overrides(_policy_of(old), retry, choices, argument_texts(arguments))


def _policy_of(config: SchedulerConfig) -> str | None:
    if config.queues_in_kueue:
        return KUEUE_TOPOLOGY if config.kueue_places else KUEUE
    presets = (origin.removeprefix("policy ") for origin in config.origins.values() if origin.startswith("policy "))
    return next(presets, VOLCANO if config.volcano == _BUILT_INTO_VOLCANO else None)
