"""Sends an embedded engine's new warnings to the logger ``gangsched``, so that a program sees them without asking."""

from __future__ import annotations

import logging
import re
from collections.abc import Iterable
from functools import lru_cache
from typing import Protocol

from gangsched.config.model import SchedulerConfig
from gangsched.engine.scheduler import Scheduler
from gangsched.host.api_server import ApiServer
from gangsched.manifests import Decoder
from gangsched.notes import logs_warnings
from gangsched_framework.errors import on_one_line

MOST_REMEMBERED = 4096
"""How many texts a process remembers as logged."""
_OBJECTS_PER_CALL = 20
"""How many objects the search for warnings may read for each call of the engine, in the long run."""
_COUNT_OF_OTHERS = re.compile(r" \([\d,]+ more\)| and others(?=: )")

_LOGGER = logging.getLogger("gangsched")


class _Engine(Protocol):
    core: Scheduler
    config: SchedulerConfig
    api_server: ApiServer
    decoder: Decoder

    def _warnings_of_input(self) -> list[str]: ...
    def _list_surprises(self, *, may_call_plugins: bool) -> list[str]: ...


class _Search:
    """Decides when to look for one sort of warnings again: only after a change, and less often the more it costs."""

    def __init__(self) -> None:
        self._state: object = None
        self._calls = self._last_call = 0
        self._found: set[str] = set()

    def is_due(self, state: object, cost: int, *, is_short_call: bool = False) -> bool:
        """``state`` differs after each change that matters. ``cost`` is the number of objects that a search reads."""
        if state == self._state:
            return False
        self._calls += 1
        pause = cost // _OBJECTS_PER_CALL
        if not is_short_call:
            pause = min(pause, self._calls // 4)  # a program with few calls gets each warning at once
        if self._last_call and self._calls - self._last_call < pause:
            return False
        self._state, self._last_call = state, self._calls
        return True

    def new_among(self, warnings: list[str]) -> list[str]:
        """Return those that the last search did not find. An engine may have more than the process remembers."""
        known, self._found = self._found, set(warnings)
        return [text for text in warnings if text not in known]


class WarningLog:
    """Logs the warnings of one engine."""

    def __init__(self) -> None:
        self.is_in_call = False
        """True while a call runs cycles. The calls that it makes leave the logging to it."""
        self.requests = -1
        """``ApiServer.requests`` at the last call, so that a single cycle can tell whether its input is new."""
        self.reported: frozenset[str] = frozenset()
        """The warnings that a replay has reported before it gave this engine to the program."""
        self._of_input, self._of_surprises = _Search(), _Search()

    def send(self, engine: _Engine, *, is_short_call: bool) -> None:
        """Log the new warnings. A program may make a short call for each of its events, unlike ``run``."""
        api, world, context = engine.api_server, engine.core.world, engine.decoder.context
        self.requests = api.requests
        if (
            self.is_in_call
            or api.lifecycle.is_busy
            or not logs_warnings.get()
            or not _LOGGER.isEnabledFor(logging.WARNING)
        ):
            return
        told, stated = len(context._warned), len(api.lifecycle.statements.table)
        if self._of_input.is_due((engine.config, told, stated, api.lifecycle.queue_changes), told + len(world.queues)):
            self._log(self._of_input.new_among(engine._warnings_of_input()))
        cost = len(world.pods) + len(world.nodes) + len(api.eviction_effects.failed)
        if self._of_surprises.is_due((api.requests, world.version), cost, is_short_call=is_short_call):
            self._log(self._of_surprises.new_among(engine._list_surprises(may_call_plugins=False)))

    def mark_as_reported(self, engine: _Engine) -> None:
        warnings = (*engine._warnings_of_input(), *engine._list_surprises(may_call_plugins=False))
        self.reported = frozenset(map(_without_count, warnings))

    def _log(self, warnings: Iterable[str]) -> None:
        for text in warnings:
            if (key := _without_count(text)) not in self.reported and not (logged := _logged_as(key)):
                logged.append(text)
                _LOGGER.warning(on_one_line(text))


def _without_count(text: str) -> str:
    """Return what stays the same when one more object has the same problem."""
    return _COUNT_OF_OTHERS.sub("", text)


@lru_cache(maxsize=MOST_REMEMBERED)
def _logged_as(_key: str) -> list[str]:
    """Return the process's record of a warning, which is empty until that is logged."""
    return []
