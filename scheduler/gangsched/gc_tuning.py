"""Python's cyclic garbage collector, set for long runs that make many small objects and hardly a cycle."""

from __future__ import annotations

import gc
from collections.abc import Iterator
from contextlib import contextmanager

YOUNG = 500_000
"""New objects between two looks at the young ones. Python's own 700 costs a fifth of the time of filling gangs, 100,000
a twentieth of that of rollbacks."""


@contextmanager
def calm_collector(*, collect: bool = False) -> Iterator[None]:
    """What stands is not looked through again, and new objects are looked through rarely. For an application only.

    ``collect`` frees existing garbage first, which would otherwise pile up over the rounds of a benchmark.
    """
    before = gc.get_threshold()
    if collect:
        gc.collect()
    gc.freeze()
    gc.set_threshold(YOUNG, *before[1:])
    try:
        yield
    finally:
        gc.freeze()  # with unfreeze, this makes the new objects old, or the next young collection would walk them all
        gc.set_threshold(*before)
        gc.unfreeze()
