"""Builds the plugins of a Volcano configuration and opens them on a session. Third-party plugins are guarded."""

from __future__ import annotations

from typing import Any

from gangsched.engine.volcano.session_guard import SessionGuard
from gangsched_framework.handle import Handle
from gangsched_framework.registry import Registry
from gangsched_framework.runtime.guards import Guard, warnings_of
from gangsched_framework.volcano import Session
from gangsched_framework.volcano.tiers import VolcanoConfig


class SessionPlugins:
    """``by_name`` holds the plugins, ``guards`` the guards of third-party ones. Raises ConfigurationError."""

    def __init__(self, config: VolcanoConfig, registry: Registry, handle: Handle) -> None:
        self.by_name: dict[str, Any] = {}
        self.guards: dict[str, SessionGuard] = {}
        for name, option in config.plugins.items():
            if name in registry.session_plugins and not registry.opens_sessions(name):
                self.by_name[name] = registry.session_plugins[name](option.arguments, handle)
            else:
                self.by_name[name] = registry.build(name, option.arguments, handle)
                self.guards[name] = SessionGuard(Guard(name, registry.class_of(name), handle.give_up))
                self.guards[name].warnings.update(dict.fromkeys(warnings_of(self.by_name[name])))  # of its constructor
        self._opening = [(tier, option) for tier, options in enumerate(config.tiers) for option in options]
        self._closing = [name for name, plugin in self.by_name.items() if hasattr(plugin, "on_session_close")]

    def open(self, session: Session) -> None:
        for tier, option in self._opening:
            if option.name in self.guards:
                self.guards[option.name].begin(session)
                session.begin_plugin(option, tier, self.guards[option.name].wrap)
                self._call(option.name, "on_session_open", session)
                session.hides_jobs |= self.guards[option.name].hides_jobs
            else:
                session.begin_plugin(option, tier)
                self.by_name[option.name].on_session_open(session)

    def close(self, session: Session, *, in_tree_only: bool = False) -> None:
        for name in self._closing:
            if not in_tree_only or name not in self.guards:
                self._call(name, "on_session_close", session)

    def _call(self, name: str, method: str, session: Session) -> None:
        hook = getattr(self.by_name[name], method)
        (self.guards[name].wrap(method, hook) if name in self.guards else hook)(session)
