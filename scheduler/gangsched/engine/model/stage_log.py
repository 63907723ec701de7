"""The log of a cycle: one structlog event per stage, with ``cycle`` and ``entity`` bound. Silent unless asked."""

from __future__ import annotations

from typing import Any


class StageLog:
    """Callers check ``on`` first, so that a run without logging does not compute the values."""

    def __init__(self, on: bool) -> None:
        self.on = on

    def stage(self, event: str, cycle: int, entity: str, **values: Any) -> None:
        """Log a stage: popped, reconciled, decided, completed, post_filtered, submitted, requeued."""
        if self.on:
            import structlog  # on use: it is slow to import, and most runs do not log

            structlog.get_logger("gangsched").bind(cycle=cycle, entity=entity).info(event, **values)
