"""Tells the queue whether a user's sort is the only code of the user's that runs during a replay."""

from __future__ import annotations

from contextlib import AbstractContextManager, nullcontext

from gangsched.api import Engine
from gangsched.host.time.allowed_skips import keeping_keys
from gangsched.notes import as_advice
from gangsched.replay.prepare import Setup


def keeping_keys_in_replay(setup: Setup, *, is_read_lazily: bool) -> AbstractContextManager[None]:
    """Return the block in which to play the trace. ``is_read_lazily`` is True if the user's code may yield events."""
    engine, options = setup.engine, setup.options
    renewal = engine.core.queue.waiting.renewal
    if renewal is None:
        return nullcontext()
    # The two paths ask for keys at different moments, but must report the same warnings. So this is only a note.
    renewal.on_slow = lambda text: setup.complaints.tell(as_advice(text))
    calls_function_at_stop = any(stop.may_only_look for stop in setup.cluster.changes.stops)
    if is_read_lazily or calls_function_at_stop:
        return nullcontext()
    # `on_start` has run by now, and the engine has the callbacks that it added.
    return keeping_keys(engine, Engine, options.on_instant, options.on_progress)
