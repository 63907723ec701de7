"""The setting ``jobOrder``: its two defaults, and what overrides them."""

from __future__ import annotations

from typing import get_args

from attrs import evolve

from gangsched.config.model import SchedulerConfig
from gangsched_framework.errors import one_of
from gangsched_framework.ties import JobOrder

SETTING = "jobOrder"
_OF_A_REPLAY = "replay"
"""The origin of a replay's default."""


def with_job_order(config: SchedulerConfig, job_order: JobOrder | None) -> SchedulerConfig:
    """Return the configuration with the option ``job_order``, if that is given. Raises GangschedError."""
    if job_order is None:
        return config
    one_of("job_order", job_order, get_args(JobOrder))
    return evolve(config, job_order=job_order, origins={**config.origins, SETTING: "option"})


def with_default_of_replay(config: SchedulerConfig) -> SchedulerConfig:
    """Return the configuration with ``arrival``, unless the user has chosen an order."""
    if is_stated(config):
        return config
    return evolve(config, job_order="arrival", origins={**config.origins, SETTING: _OF_A_REPLAY})


def with_default_of(old: SchedulerConfig, new: SchedulerConfig) -> SchedulerConfig:
    """Return ``new`` for an engine that had ``old``. If that engine came from a replay, it keeps a replay's default."""
    return with_default_of_replay(new) if origin_of(old) == _OF_A_REPLAY else new


def origin_of(config: SchedulerConfig) -> str:
    return config.origins.get(SETTING, "default")  # an older checkpoint has no entry


def is_stated(config: SchedulerConfig) -> bool:
    """Whether a file, an option or an edited copy of the configuration has chosen the order."""
    defaults = ("name", "default"), ("arrival", _OF_A_REPLAY)
    return (config.job_order, origin_of(config)) not in defaults
