"""Finds plugins that run at Filter or Score although their PreFilter or PreScore, which they need, is disabled."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from gangsched.config.document import Entry, PluginSet
from gangsched.documents.yaml_lines import ValuePath
from gangsched_framework.profile import PluginRef
from gangsched_plugins import names

_FILTERS = (names.INTER_POD_AFFINITY, names.NODE_PORTS, names.NODE_RESOURCES_FIT, names.POD_TOPOLOGY_SPREAD)
_SCORERS = (names.INTER_POD_AFFINITY, names.POD_TOPOLOGY_SPREAD, names.TAINT_TOLERATION)
_PAIRS = (("preFilter", "filter", _FILTERS), ("preScore", "score", _SCORERS))


def missing_pre_points(
    points: Mapping[str, Sequence[PluginRef]], written: Mapping[str, PluginSet]
) -> Iterator[tuple[ValuePath, str]]:
    """For each plugin that lacks its PreFilter or PreScore, yield a path and a warning.

    The path leads to the entry that disables the plugin there, and is empty if there is no such entry.
    """
    for first, second, plugins in _PAIRS:
        enabled = {ref.name for ref in points.get(first, ())}
        for ref in points.get(second, ()):
            if ref.name in plugins and ref.name not in enabled:
                text = (
                    f'plugin "{ref.name}" is not in {first}, but needs that step in {second}, so each scheduling '
                    "attempt that calls the plugin ends in an Error"
                )
                yield _entry(ref.name, written.get(first, PluginSet()).disabled), text


def _entry(name: str, disabled: Sequence[Entry]) -> ValuePath:
    return next(((*entry.path, "name") for entry in disabled if entry.name in (name, "*")), ())
