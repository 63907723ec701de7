"""Warns that a user's code may miss what a dump or a recording has dropped."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from gangsched.config.model import SchedulerConfig
from gangsched.documents.columns import listed
from gangsched_framework.registry import Registry


def dropped_for_plugins(config: SchedulerConfig, registry: Registry, keys: Iterable[str]) -> Iterator[str]:
    """Warn if the engine runs a user's code, because it may read the ``keys`` that a dump or a recording dropped."""
    enabled = [name for profile in config.profiles for name in profile.plugin_names()]
    enabled += config.volcano.plugins if config.volcano else ()
    has_users_code = registry.kind_plugins or registry.controller_plugins or any(map(registry.is_third_party, enabled))
    if has_users_code and (dropped := sorted(set(keys))):
        yield (
            f"the dump or recording lacks annotations or fields that your plugin may read: {listed(dropped, most=10)};"
            " to keep one, pass --keep KEY to dump or record"
        )
