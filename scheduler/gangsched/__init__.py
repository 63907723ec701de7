"""A gang scheduler engine to embed, replay and benchmark.

Start with ``Engine`` to schedule objects, or with ``replay_trace``, ``compare`` and ``sweep`` for traces.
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
    from gangsched.host.loops import EvictionLoop
    from gangsched.host.view import ClusterView, JobView, NodeView
    from gangsched.replay.options import ReplayOptions
    from gangsched.replay.run import Replay, replay_trace
    from gangsched.whatif.result import WhatIf
    from gangsched_framework.errors import ConfigurationError, GangschedError, GangschedWarning, InputError, PluginError

__version__ = "0.5.0"

__all__ = [
    "Bind",
    "ClusterView",
    "Comparison",
    "ConfigurationError",
    "CycleReport",
    "DeallocateClaim",
    "Decision",
    "Engine",
    "Evict",
    "EvictionLoop",
    "FeatureGates",
    "GangschedError",
    "GangschedWarning",
    "GroupVerdict",
    "Host",
    "InputError",
    "JobView",
    "NodeView",
    "Nominate",
    "PluginError",
    "PodVerdict",
    "RecordEvent",
    "Refused",
    "Replay",
    "ReplayOptions",
    "Scheduler",
    "SchedulerConfig",
    "SetCondition",
    "SetGroupCondition",
    "SetGroupPhase",
    "Settings",
    "Sweep",
    "WhatIf",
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
    "gangsched.host.view",
    "gangsched.replay.options",
    "gangsched.replay.run",
    "gangsched.experiments.comparison",
    "gangsched.experiments.sweeps",
    "gangsched.whatif.result",
)
"""The modules that are searched, in order, for a name in ``__all__``. Rarely needed modules come last."""


def _imported(name: str) -> Any:
    """Import on first use, so that ``gangsched --version`` and the pytest plugin start without the engine."""
    if name in __all__:
        for module in map(import_module, _MODULES):
            if hasattr(module, name):
                return globals().setdefault(name, getattr(module, name))
    raise AttributeError(f"module 'gangsched' has no attribute {name!r}")


if not TYPE_CHECKING:  # hidden from type checkers, which would otherwise accept any misspelt name
    __getattr__ = _imported


def __dir__() -> list[str]:
    return sorted({*globals(), *__all__})
