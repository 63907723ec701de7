"""Reads a volcano-scheduler.conf. Volcano ignores what it does not know; here a misspelt name is an error."""

from __future__ import annotations

import math
from collections.abc import Collection, Mapping
from fnmatch import fnmatchcase
from typing import Any

from gangsched.config.problems import ConfigFileError, Problem, Source, dotted, shown
from gangsched.documents.errors import is_near_miss, printable
from gangsched.documents.yaml_lines import ValuePath
from gangsched_framework.durations import parse_go_duration
from gangsched_framework.errors import did_you_mean
from gangsched_framework.registry import Registry
from gangsched_framework.volcano.tiers import ACTIONS, GANG_ARGUMENTS, PluginOption, VolcanoConfig

_FIELDS = ("actions", "tiers", "configurations", "metrics")
_HIERARCHY = "enableHierarchy"
# fmt: off
_SWITCHES = (  # "enable" and "enabled" are mixed as in Volcano
    _HIERARCHY, "enableJobOrder", "enableJobReady", "enableJobPipelined", "enableTaskOrder", "enablePreemptable",
    "enableReclaimable", "enablePreemptive", "enableQueueOrder", "enabledClusterOrder", "enablePredicate",
    "enableBestNode", "enableNodeOrder", "enableTargetJob", "enableReservedNodes", "enableJobEnqueued", "enabledVictim",
    "enableJobStarving", "enabledOverused", "enabledAllocatable", "enabledHyperNodeOrder", "enabledSubJobReady",
    "enabledSubJobPipelined", "enabledSubJobOrder", "enabledHyperNodeGradient",
)
# fmt: on
_PLUGIN_FIELDS = ("name", "arguments", *_SWITCHES)
_MISSING_PLUGINS = (
    "cdp",
    "deviceshare",
    "extender",
    "fairshare",
    "numa-aware",
    "rescheduling",
    "task-topology",
    "tdm",
    "usage",
)
_MISSING_ACTIONS = ("shuffle",)
_ERROR_CACHE = "predicateErrorCacheEnable"
_TYPES = {
    bool: "true or false",
    int: "a whole number",
    float: "a number",
    str: "text",
    list: "a list",
    dict: "a mapping",
}


def is_volcano(content: object) -> bool:
    """A volcano-scheduler.conf has no ``kind``, so its fields give it away. A chart's values have some of them too."""
    if not isinstance(content, dict) or "kind" in content:
        return False
    return "actions" in content or "tiers" in content or (bool(content) and content.keys() <= set(_FIELDS))


class VolcanoReader:
    """Reads one volcano-scheduler.conf. With ``lenient``, it skips unknown plugins and fields.

    ``read`` raises ConfigFileError, and fills ``warnings``.
    """

    def __init__(self, source: Source, registry: Registry, *, lenient: bool = False) -> None:
        self._source, self._registry, self._lenient = source, registry, lenient
        self._plugins = [*registry.session_plugins, *filter(registry.opens_sessions, registry)]
        self._listed: set[str] = set()
        self._not_modelled: dict[str, None] = {}
        self.warnings: list[str] = []

    def read(self, content: object) -> VolcanoConfig:
        document = self._fields(content, (), _FIELDS)
        actions = self._actions(document.get("actions"))
        written = self._typed(document.get("tiers"), ("tiers",), list)
        tiers = tuple(self._tier(tier, ("tiers", at)) for at, tier in enumerate(written))
        uncached, by_action, configured = [], {}, set[str]()
        for at, raw in enumerate(self._typed(document.get("configurations"), ("configurations",), list)):
            path = ("configurations", at)
            entry = self._fields(raw, path, ("name", "arguments"))
            name = self._typed(entry.get("name"), (*path, "name"), str)
            if name not in ACTIONS:
                self._refuse_slip(name, (*path, "name"), "action", (*ACTIONS, *_MISSING_ACTIONS))
            elif name in configured:
                self._warn(
                    path,
                    f"this entry is ignored, as Volcano reads only the first one for {name}; merge the entries of "
                    "that action",
                )
            elif name in actions and name.startswith("gang"):
                by_action[name] = self._arguments(entry, path, GANG_ARGUMENTS)
            elif name in actions and not self._arguments(entry, path, {_ERROR_CACHE: True}).get(_ERROR_CACHE, True):
                uncached.append(name)
            configured.add(name)
        left_out = tuple(self._not_modelled)
        return VolcanoConfig(
            actions, tiers, tuple(uncached), self._source.name, action_arguments=by_action, not_modelled=left_out
        )

    def _refuse_slip(self, name: str, path: ValuePath, what: str, known: Collection[str]) -> None:
        """Reject a name only if it is close to a known one, because vendors add their own plugins and settings."""
        if not name or (did_you_mean(name, known) and any(is_near_miss(name, each) for each in known)):
            self._require(name, path, what, known)

    def _leave_out(self, what: str, name: str, path: ValuePath, hint: str = "") -> None:
        self._not_modelled[f"{what} {printable(name)}"] = None
        if name in (*_MISSING_PLUGINS, *_MISSING_ACTIONS):
            self._warn(path, f'Volcano\'s {what} "{name}" is not implemented; the run goes on without it')
        else:
            self._warn(path, f'{what} "{printable(name)}" is not modelled; the run goes on without it{hint}')

    def _actions(self, written: object) -> tuple[str, ...]:
        path = ("actions",)
        if not isinstance(written, str) or not written.strip():
            raise self._error(path, f'found {shown(written)}, but expected text such as "enqueue, allocate, backfill"')
        names = [name.strip() for name in written.split(",")]
        for name in names:
            if name in _MISSING_ACTIONS:
                self._leave_out("action", name, path)
            else:
                self._require(name, path, "action", ACTIONS)
        return tuple(name for name in names if name in ACTIONS)

    def _tier(self, raw: object, path: ValuePath) -> tuple[PluginOption, ...]:
        entries = self._typed(self._fields(raw, path, ("plugins",)).get("plugins"), (*path, "plugins"), list)
        read = [self._plugin(entry, (*path, "plugins", at)) for at, entry in enumerate(entries)]
        options = {option.name: option for option in read if option is not None}
        if "proportion" in options and "drf" in options and options["drf"].hierarchy:
            raise self._error(
                path, f"drf with {_HIERARCHY} conflicts with proportion; remove one or move it to another tier"
            )
        return tuple(options.values())

    def _plugin(self, raw: object, path: ValuePath) -> PluginOption | None:
        entry = self._typed(raw, path, dict)
        name = self._typed(entry.get("name"), (*path, "name"), str)
        if not name:
            self._fields(raw, path, _PLUGIN_FIELDS)
        if name not in self._plugins:
            known = (*self._plugins, *_MISSING_PLUGINS)
            if not self._lenient:
                self._refuse_slip(name, (*path, "name"), "plugin", known)
            self._leave_out("plugin", name, path, did_you_mean(name, known))
            return None
        if name in self._listed:
            raise self._error((*path, "name"), f'plugin "{name}" is listed twice; remove one entry')
        self._listed.add(name)
        for key in () if self._lenient else [str(key) for key in entry if key not in _PLUGIN_FIELDS]:
            self._refuse_slip(key, (*path, key), "field", _PLUGIN_FIELDS)
            self._warn(
                (*path, key),
                f"field {shown(key)} of {name} is ignored, as in Volcano; is it an argument? If so, move it under "
                "arguments",
            )
        switches = {key: self._typed(entry[key], (*path, key), bool) for key in _SWITCHES if entry.get(key) is not None}
        if self._registry.opens_sessions(name):
            arguments = self._typed(entry.get("arguments"), (*path, "arguments"), dict)
        else:
            plugin = self._registry.session_plugins[name]
            where, defaults = (*path, "arguments"), {**plugin.defaults, **plugin.layouts}
            arguments = self._mapping(name, entry.get("arguments"), where, defaults, decoded=bool(plugin.layouts))
            for text in plugin.without_effect(arguments):
                self._warn(where, text)
        hierarchy = switches.pop(_HIERARCHY, False)
        disabled = tuple(key for key, on in switches.items() if not on)
        return PluginOption(name, arguments, disabled, hierarchy, self._place(path))

    def _arguments(self, entry: Mapping[str, Any], path: ValuePath, defaults: Mapping[str, Any]) -> dict[str, Any]:
        """The plugin's arguments that have an effect.

        A value of the wrong type gets only a warning, since Volcano then keeps the default.
        """
        return self._mapping(entry["name"], entry.get("arguments"), (*path, "arguments"), defaults)

    def _mapping(
        self, owner: str, raw: object, path: ValuePath, defaults: Mapping[str, Any], *, decoded: bool = False
    ) -> dict[str, Any]:
        """Check a mapping of arguments against ``defaults``, and return those that have an effect.

        ``decoded`` is True if Volcano reads them with mapstructure, which ignores the letter case of nested fields.
        """
        kept: dict[str, Any] = {}
        fields = {known.lower(): known for known in defaults if decoded and path[-1] != "arguments"}
        for spelt, written in self._typed(raw, path, dict).items():
            where, key = (*path, spelt), fields.get(str(spelt).lower(), str(spelt))
            default = next((default for known, default in defaults.items() if fnmatchcase(key, known)), None)
            kind = type(default)
            if default is None:
                self._warn(where, f'argument "{key}" of {owner} has no effect here{did_you_mean(key, defaults)}')
            elif kind is dict:
                kept[key] = self._mapping(owner, written, where, default, decoded=decoded)
            elif kind is tuple:
                kept[key] = written if written in default else default[0]
                if written not in default:
                    hint = did_you_mean(str(written), default)
                    self._warn(where, f"{key} {shown(written)} counts as {default[0]}, as in Volcano{hint}")
            elif decoded:
                if written is not None:
                    kept[key] = self._decoded(written, where, kind)
            elif (value := _converted(key, written, kind)) is None:
                wanted = "a duration such as 1h30m" if key.endswith("-time") else _TYPES[kind]
                self._warn(
                    where, f'argument "{key}" is ignored, as in Volcano: found {shown(written)}, but expected {wanted}'
                )
            else:
                kept[key] = value
        return kept

    def _decoded(self, written: Any, path: ValuePath, kind: type) -> Any:
        """Convert a value as mapstructure does: it truncates a fraction, and converts nothing else."""
        if type(written) not in ((int, float) if kind in (int, float) else (kind,)):
            text = f"found {shown(written)}, but expected {_TYPES[kind]}; Volcano's scheduler would exit"
            raise self._error(path, text)
        if kind in (int, float) and not abs(written) < 2**63:
            raise self._error(path, f"found {shown(written)}, but expected a number of at most 18 digits")
        return kind(written)

    def _fields(self, raw: object, path: ValuePath, known: Collection[str]) -> dict[str, Any]:
        fields: dict[str, Any] = self._typed(raw, path, dict)
        for key in () if self._lenient else fields:
            self._require(str(key), (*path, key), "field", known)
        return fields

    def _typed(self, value: object, path: ValuePath, kind: type) -> Any:
        if value is not None and not isinstance(value, kind):
            raise self._error(path, f"found {shown(value)}, but expected {_TYPES[kind]}")
        return kind() if value is None else value

    def _require(self, name: str, path: ValuePath, what: str, known: Collection[str]) -> None:
        if name not in known:
            hint = did_you_mean(name, known) or f"; expected one of {', '.join(known)}"
            raise self._error(path, f"unknown {what} {shown(name)}{hint}")

    def _error(self, path: ValuePath, text: str) -> ConfigFileError:
        return ConfigFileError(self._source, "validate", [Problem(path, f"{dotted(path)}: {text}")])

    def _warn(self, path: ValuePath, text: str) -> None:
        self.warnings.append(f"{self._place(path)}: {text}")

    def _place(self, path: ValuePath) -> str:
        line = self._source.line(path)
        return self._source.name if line is None else f"{self._source.name}:{line}"


def _converted(key: str, value: Any, kind: type) -> Any:
    """The value as Volcano's Arguments getters read it, or None if they would ignore it."""
    if kind is bool and isinstance(value, str):
        return {"true": True, "t": True, "1": True, "false": False, "f": False, "0": False}.get(value.lower())
    if type(value) is not kind and (type(value), kind) != (int, float):
        return None
    if isinstance(value, int | float) and not (abs(value) < 2**63 and math.isfinite(value)):
        return None
    if key.endswith("-time"):
        try:
            parse_go_duration(str(value))
        except ValueError:
            return None
    return value
