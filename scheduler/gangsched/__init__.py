"""gangsched: kube-scheduler's queue and PodGroup cycle as an engine to embed, replay and benchmark.

The names below are the documented ones; everything else may move.
"""

from typing import TYPE_CHECKING, Any

from gangsched.api import Engine
from gangsched.config import FeatureGates, SchedulerConfig, default_config, load_config
from gangsched.engine.model.decisions import (
    Bind,
    Decision,
    Evict,
    Nominate,
    RecordEvent,
    SetCondition,
    SetGroupCondition,
)
from gangsched.engine.model.report import CycleReport, GroupVerdict, PodVerdict, Refused
from gangsched.engine.model.settings import Settings
from gangsched.engine.scheduler import Scheduler
from gangsched.host import Host
from gangsched_framework.errors import GangschedError

if TYPE_CHECKING:
    from gangsched.runs.replay import Replay, replay_trace

__all__ = [
    "Bind",
    "CycleReport",
    "Decision",
    "Engine",
    "Evict",
    "FeatureGates",
    "GangschedError",
    "GroupVerdict",
    "Host",
    "Nominate",
    "PodVerdict",
    "RecordEvent",
    "Refused",
    "Replay",
    "Scheduler",
    "SchedulerConfig",
    "SetCondition",
    "SetGroupCondition",
    "Settings",
    "default_config",
    "load_config",
    "replay_trace",
]


def __getattr__(name: str) -> Any:
    """Import the trace readers on first use, so that other commands start without them."""
    if name not in ("Replay", "replay_trace"):
        raise AttributeError(f"module 'gangsched' has no attribute {name!r}")
    from gangsched.runs import replay

    return getattr(replay, name)
