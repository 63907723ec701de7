"""Warns of kube-scheduler's plugins that decide nothing, because Volcano's sessions or Kueue decide in their place."""

from __future__ import annotations

from collections.abc import Iterator

from gangsched.config.model import SchedulerConfig
from gangsched_framework.registry import Registry
from gangsched_plugins import names

_ONLY_SESSIONS = (
    "because Volcano's sessions schedule every pod; choose their plugins in a volcano-scheduler.conf, or give the pods "
    "another schedulerName"
)


def ignored_by_sessions(config: SchedulerConfig, registry: Registry) -> Iterator[str]:
    """Yield the warnings for an input in which Volcano's sessions schedule every pod."""
    if plugins := _configured_order(config, registry):
        yield f"the configuration's order of jobs ({', '.join(plugins)}) has no effect, {_ONLY_SESSIONS}"
    if plugins := _with_stated_arguments(config, registry):
        yield f"the arguments of {', '.join(plugins)} have no effect, {_ONLY_SESSIONS}"


def ignored_by_kueue(config: SchedulerConfig, registry: Registry) -> Iterator[str]:
    """Yield the warning for a sort or backfill plugin under a preset of Kueue."""
    plugins = [
        name
        for point, name in _order_plugins(config)
        if point == "backfill" or not registry.is_third_party(name)  # `idle_behind_kueue` names a user's sort
    ]
    if plugins:
        yield (
            f"the order of jobs ({', '.join(plugins)}) applies only to jobs that Kueue has already admitted, so it "
            "does not choose among those that wait for quota; to study that order, use a policy without Kueue"
        )


def _order_plugins(config: SchedulerConfig) -> list[tuple[str, str]]:
    """Return the point and name of each sort and backfill plugin but the default sort."""
    points = config.profiles[0].points  # all profiles have the same sort
    enabled = ((point, ref.name) for point in ("queueSort", "backfill") for ref in points.get(point, ()))
    return [(point, name) for point, name in enabled if name != names.PRIORITY_SORT]


def _configured_order(config: SchedulerConfig, registry: Registry) -> list[str]:
    """Return the sort and backfill plugins that a file enables. A preset's and a passed one have other warnings."""
    profile = f"profiles.{config.profiles[0].scheduler_name}"
    return [
        name
        for point, name in _order_plugins(config)
        if name not in registry.supplied
        if not config.origins.get(f"{profile}.{point}.{name}", "").startswith("policy ")
    ]


def _with_stated_arguments(config: SchedulerConfig, registry: Registry) -> list[str]:
    """Return the built-in plugins of which a file or an option sets an argument."""
    plugins = set()
    for profile in config.profiles:
        for name, arguments in profile.args.items():
            for field in arguments:
                origin = config.origins.get(f"profiles.{profile.scheduler_name}.args.{name}.{field}", "default")
                if origin != "default" and not origin.startswith("policy "):
                    plugins.add(name)
    return sorted(name for name in plugins if not registry.is_third_party(name))
