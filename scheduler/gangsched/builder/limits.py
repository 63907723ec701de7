"""How large a scenario may be. The page schedules it again after every edit, so it has to be small."""

from __future__ import annotations

from gangsched_framework.errors import GangschedError

MAX_NODES = 64
MAX_GROUPS = 64
MAX_PODS = 256
MAX_OBJECTS = 512
MAX_STAGES = 20
MAX_STEPS = 5_000
MAX_BYTES = 2**20
MAX_CPU_SECONDS = 10


class TooLarge(GangschedError):
    """A scenario is past a limit."""


def require_at_most(count: float, limit: int, what: str) -> None:
    if count > limit:
        raise TooLarge(f"the builder's limit is {limit:,} {what}; make the scenario smaller, or use gangsched run")
