"""The clock that plugins and the accounts read."""

from typing import Protocol


class Clock(Protocol):
    """The engine's simulated clock."""

    @property
    def time(self) -> int:
        """Nanoseconds since the start."""
        ...
