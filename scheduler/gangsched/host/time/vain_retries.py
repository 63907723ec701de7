"""Warns if an embedded engine runs very many retries that cannot succeed."""

from __future__ import annotations

from collections.abc import Iterable

from gangsched.engine.model.report import SESSION, CycleReport
from gangsched.engine.slow_paths import unrepeatable
from gangsched.host.time.allowed_skips import WatchableEngine
from gangsched.host.warning_log import logger

MANY_RETRIES = 20_000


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
