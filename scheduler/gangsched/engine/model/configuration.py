"""What the core reads of a ``SchedulerConfig``. The core imports neither the configuration nor the plugins."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Protocol

from gangsched.engine.model.settings import Settings
from gangsched_framework.profile import Profile
from gangsched_framework.registry import Registry
from gangsched_framework.volcano.tiers import VolcanoConfig


class Configuration(Protocol):
    @property
    def profiles(self) -> Sequence[Profile]: ...
    @property
    def gates(self) -> Mapping[str, bool]: ...
    @property
    def volcano(self) -> VolcanoConfig | None: ...
    def settings(self) -> Settings: ...
    def installed_plugins(self) -> Registry: ...
