"""``Engine.whatif(with_config=…)``: an engine's state under another configuration."""

from __future__ import annotations

from gangsched.config import SchedulerConfig, load_config
from gangsched.config.effective import GivenConfig, effective_config
from gangsched.config.group_scheduling import SECTION, fields_of
from gangsched.config.policies import KUEUE, KUEUE_TOPOLOGY
from gangsched.engine.scheduler import Scheduler
from gangsched.why.model import Simulator
from gangsched_framework.errors import GangschedError
from gangsched_framework.saved_state import State
from gangsched_framework.volcano.tiers import DEFAULT_VOLCANO, VOLCANO


def under_config(engine: Simulator, state: State, given: GivenConfig) -> State:
    """Return the engine's exported ``state`` as it would be if the scheduler restarted with the config ``given``.

    The cluster's objects and controllers keep their state. The new scheduler lists all objects afresh, so no pod is in
    backoff.
    """
    config = _with_same_options(engine, given)
    old = state["settings"]
    is_order_an_option = old.node_order != engine.config.node_order
    settings = config.settings(node_order=old.node_order if is_order_an_option else config.node_order, idle=old.idle)
    core = Scheduler.from_config(config, engine.registry, settings=settings, default_volcano=True)
    core.jump(engine.now)
    core.speeds = engine.core.speeds
    world = engine.core.world
    for obj in world.all_objects():
        core.add(obj)
    core.world.gpu_times.restore_state(world.gpu_times.export_state())
    return {**state, "config": config, "settings": settings, "core": core.export_state()}


def _with_same_options(engine: Simulator, given: GivenConfig) -> SchedulerConfig:
    """Return the scheduler configuration ``given``, overridden by the options with which ``engine`` was created.

    Those options are the scheduling policy, such as ``volcano``, the retry mode, the feature gates, the options for
    group scheduling and the plugin arguments. ``gangsched whatif --with-config`` combines a new configuration with the
    command's options in the same way.
    """
    old, registry = engine.config, engine.registry
    if isinstance(given, bool | int | float):
        raise GangschedError(f"with_config: found {given!r}, but expected a file name, a mapping or a SchedulerConfig")
    if given is not None and not isinstance(given, SchedulerConfig):
        given = load_config(given, old.gates, registry, skip_extenders=True)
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
    return effective_config(given, registry, _policy_of(old), retry, old.gates, choices, arguments)


def _policy_of(config: SchedulerConfig) -> str | None:
    if config.queues_in_kueue:
        return KUEUE_TOPOLOGY if config.kueue_places else KUEUE
    presets = (origin.removeprefix("policy ") for origin in config.origins.values() if origin.startswith("policy "))
    return next(presets, VOLCANO if config.volcano == DEFAULT_VOLCANO else None)
