"""Asks the plugins when time alone may end their refusal of a waiting pod."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from gangsched_framework.durations import FOREVER
from gangsched_framework.framework import Framework
from gangsched_framework.objects import Pod


def next_expiry(frameworks: Mapping[str, Framework], pods: Collection[Pod], after: int) -> int | None:
    """Return the first time later than ``after`` at which a plugin may stop refusing a pending pod among ``pods``.

    A plugin names that time in its optional method ``refusal_expires(pods, after)``, which receives the pending pods of
    its profile. No cluster event marks the time, so a simulation would otherwise end before it.
    """
    first = FOREVER
    for profile, framework in frameworks.items():
        for plugin in framework.plugins.values():
            if (refusal_expires := getattr(plugin, "refusal_expires", None)) is None:
                continue
            pending = [pod for pod in pods if not pod.node_name and pod.scheduler_name == profile]
            time = refusal_expires(pending, after) if pending else None
            if time is not None and after < time < first:
                first = time
    return None if first == FOREVER else first
