"""Removes the HTTP extenders from a configuration, for commands whose answer can say that they were not called."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from attrs import evolve

from gangsched.config.model import SchedulerConfig
from gangsched_plugins.names import NODE_RESOURCES_FIT

EXTENDERS = "extenders"
"""Stands for them in ``Profile.not_modelled``."""
NOT_CALLED = "the scheduler's extenders are not called, and they may refuse or prefer nodes"


def without_extenders(config: SchedulerConfig, extenders: Sequence[Mapping[str, Any]]) -> SchedulerConfig:
    """Return a copy of the scheduler configuration for a run that does not call the HTTP extenders.

    Each profile records the extenders in ``not_modelled``, so that the output can warn that they were not called.

    One effect of the extenders is kept, as in kube-scheduler's ``buildExtenders``: the resources that an extender marks
    ``ignoredByScheduler`` replace the ``ignoredResources`` argument of NodeResourcesFit.
    """
    lists = (each.get("managedResources") for each in extenders)
    managed = (each for found in lists if isinstance(found, list | tuple) for each in found)
    ignored = [
        str(each.get("name")) for each in managed if isinstance(each, Mapping) and each.get("ignoredByScheduler")
    ]
    profiles = []
    for profile in config.profiles:
        args = dict(profile.args)
        if ignored and NODE_RESOURCES_FIT in args:
            args[NODE_RESOURCES_FIT] = {**args[NODE_RESOURCES_FIT], "ignoredResources": ignored}
        profiles.append(evolve(profile, args=args, not_modelled=(*profile.not_modelled, EXTENDERS)))
    return evolve(config, profiles=tuple(profiles))
