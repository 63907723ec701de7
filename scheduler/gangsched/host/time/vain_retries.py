"""Decides whether an embedded engine may skip the retries that cannot succeed, and warns if it runs very many."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Protocol

from gangsched.engine.model.report import SESSION, CycleReport
from gangsched.engine.slow_paths import lacking_pod_scope, unrepeatable
from gangsched.host.default import Host
from gangsched.host.time.playback import PlayedEngine
from gangsched.host.warning_log import logger
from gangsched_framework.framework import Framework
from gangsched_framework.profile import STAND_IN
from gangsched_framework.registry import Registry
from gangsched_framework.runtime.stateless import depends_on_time

MANY_RETRIES = 20_000
_ALWAYS_WATCHING = ("queueSort", "preFilter", "preScore", "reserve", "bind", "postBind")
"""At these points, no declaration forbids a plugin to count its calls or to read why other pods wait."""


class WatchableEngine(PlayedEngine, Protocol):
    host: Host
    registry: Registry
    on_report: list[Callable[[CycleReport], None]]


def is_watched(engine: WatchableEngine, base: type) -> bool:
    """Return whether anybody could notice that a retry is skipped. ``base`` is the class without a user's overrides.

    A callback may read the engine in the middle of a call. A benchmark listens to ``on_report``.
    """
    core, registry = engine.core, engine.registry
    return bool(
        engine.on_report
        or engine.on_skipped
        or engine.host.bind_call is not None
        or engine.api_server.lifecycle.has_users_evict
        or registry.controller_plugins
        or core._context.log.on
        or STAND_IN in core.frameworks  # the warnings about KAI come from the reports
        or (core.volcano is not None and core.volcano.plugins.guards)
        or _overrides(engine, base, "step", "run_ready", "next_due")
        or _overrides(engine.host, Host, "carry_out")
        or any(_may_count_calls(framework, registry) for framework in core.frameworks.values())
    )


def _overrides(part: object, base: type, *methods: str) -> bool:
    return any(getattr(getattr(part, name), "__func__", None) is not vars(base)[name] for name in methods)


def _may_count_calls(framework: Framework, registry: Registry) -> bool:
    """Return whether the profile has a user's plugin that has not declared that its calls may be left out."""
    own = set(filter(registry.is_third_party, framework.plugins))
    if not own:
        return False
    watching = {ref.name for point in _ALWAYS_WATCHING for ref in framework.profile.points.get(point, ())}
    with_hints = {name for name in own if hasattr(framework.plugins[name], "events_to_register")}
    return not own.isdisjoint(watching | with_hints | _needing_retries(framework, registry))


def _needing_retries(framework: Framework, registry: Registry) -> set[str]:
    """Return the ``unrepeatable`` plugins, except those that are only a PreEnqueue which reads just the pod."""
    points = framework.profile.points
    elsewhere = {ref.name for point, refs in points.items() if point != "preEnqueue" for ref in refs}
    needing = elsewhere | lacking_pod_scope(framework, registry)
    names = unrepeatable(framework, registry)
    return {name for name in names if name in needing or depends_on_time(framework.plugins[name])}


class VainRetries:
    """Counts the failed retries of one call, and tells the user once that ``idle`` would skip them."""

    def __init__(self, engine: WatchableEngine) -> None:
        self._engine = engine
        self._has_warned = False
        self.count = 0

    def add(self, reports: Iterable[CycleReport]) -> None:
        """Count the cycles of one instant."""
        if self._has_warned or not self._engine.core._runs_skippable_retries:
            return
        before = self.count
        for each in reports:
            if each.attempt > 1 and each.entity != SESSION:
                self.count += not each.changed if each.root is None else each.root.rejected  # a tree has many decisions
        if before < MANY_RETRIES <= self.count:
            self._warn()

    def _warn(self) -> None:
        core = self._engine.core
        if any(unrepeatable(each, self._engine.registry) for each in core.frameworks.values()):
            return
        self._has_warned = True
        text = (
            f"this call has retried waiting jobs {MANY_RETRIES:,} times in vain; Engine(idle=True) makes the same "
            "decisions, but skips such retries and their reports"
        )
        logger().warning(text)
