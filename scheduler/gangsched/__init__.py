"""gangsched: kube-scheduler's queue and PodGroup cycle as an engine to embed, replay and benchmark.

The names below are the documented ones; everything else may move.
"""

from importlib import import_module
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from gangsched.api import Engine
    from gangsched.config import FeatureGates, SchedulerConfig, default_config, load_config
    from gangsched.engine.model.decisions import (
        Bind,
        DeallocateClaim,
        Decision,
        Evict,
        Nominate,
        RecordEvent,
        SetCondition,
        SetGroupCondition,
        SetGroupPhase,
    )
    from gangsched.engine.model.report import CycleReport, GroupVerdict, PodVerdict, Refused
    from gangsched.engine.model.settings import Settings
    from gangsched.engine.scheduler import Scheduler
    from gangsched.experiments.comparison import Comparison, compare
    from gangsched.experiments.sweeps import Sweep, sweep
    from gangsched.host.default import Host
    from gangsched.replay.run import Replay, replay_trace
    from gangsched_framework.errors import GangschedError

__all__ = [
    "Bind",
    "Comparison",
    "CycleReport",
    "DeallocateClaim",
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
    "SetGroupPhase",
    "Settings",
    "Sweep",
    "compare",
    "default_config",
    "load_config",
    "replay_trace",
    "sweep",
]

_MODULES = (
    "gangsched_framework.errors",
    "gangsched.api",
    "gangsched.config",
    "gangsched.engine.model.decisions",
    "gangsched.engine.model.report",
    "gangsched.engine.model.settings",
    "gangsched.engine.scheduler",
    "gangsched.host.default",
    "gangsched.replay.run",
    "gangsched.experiments.comparison",
    "gangsched.experiments.sweeps",
)
"""Searched in this order for a name of ``__all__``; what only some users need comes last."""


def __getattr__(name: str) -> Any:
    """Import on first use, so that ``gangsched --version`` and the pytest plugin start without the engine."""
    if name in __all__:
        for module in map(import_module, _MODULES):
            if hasattr(module, name):
                return globals().setdefault(name, getattr(module, name))
    raise AttributeError(f"module 'gangsched' has no attribute {name!r}")


def __dir__() -> list[str]:
    return sorted({*globals(), *__all__})
