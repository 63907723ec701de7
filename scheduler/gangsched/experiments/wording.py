"""Small pieces of English that the sentences of a finding share."""

from __future__ import annotations

from collections.abc import Sequence

MOST_RUNS_NAMED = 4


def joined(items: Sequence[str]) -> str:
    """``a, b and c``."""
    *others, last = items
    return f"{', '.join(others)} and {last}" if others else last


def as_sentence(clause: str) -> str:
    """The clause with a capital and a full stop. It must not begin with a name, whose spelling would change."""
    return f"{clause[:1].upper()}{clause[1:]}."
