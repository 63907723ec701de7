"""Finds scheduler configurations inside ConfigMaps, as kubectl prints them or as an installer's manifests hold them."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import Any

from gangsched.config.problems import ConfigFileError, Problem, Source
from gangsched.documents.yaml_lines import ValuePath, line_of

_is_configuration = re.compile(
    r'KubeSchedulerConfiguration|config\.kueue\.x-k8s\.io/|(^|[{,])\s*"?(actions|tiers)"?\s*:', re.MULTILINE
).search


def embedded(source: Source, documents: Sequence[Any]) -> list[Source]:
    """The configurations in the ConfigMaps among ``documents``. Raises ConfigFileError if those hold none."""
    maps = [(number, *found) for number, document in enumerate(documents) for found in _config_maps(document, ())]
    sources = [
        _inner(source, number, (*path, "data", key), text)
        for number, path, data in maps
        for key, text in data.items()
        if isinstance(text, str) and _is_configuration(text)
    ]
    if maps and not sources:
        keys = ", ".join(str(key) for _, _, data in maps for key in data) or "nothing"
        text = f"the ConfigMap holds no volcano-scheduler.conf and no KubeSchedulerConfiguration; its data has {keys}"
        raise ConfigFileError(source, "decode", [Problem((), text)])
    return sources


def path_of_text(value: object, path: ValuePath = ()) -> ValuePath | None:
    """Return where a document holds a configuration as text, as a chart's values do. None if it holds none."""
    if isinstance(value, str):
        return path if "\n" in value and _is_configuration(value) else None
    items = value.items() if isinstance(value, dict) else enumerate(value) if isinstance(value, list) else ()
    return next(filter(None, (path_of_text(item, (*path, key)) for key, item in items)), None)


def _config_maps(document: Any, path: ValuePath) -> Iterator[tuple[ValuePath, dict[str, Any]]]:
    if not isinstance(document, dict):
        return
    if document.get("kind") == "ConfigMap":
        yield path, document["data"] if isinstance(document.get("data"), dict) else {}
    elif document.get("kind") == "List" and isinstance(document.get("items"), list):
        for at, item in enumerate(document["items"]):
            yield from _config_maps(item, (*path, "items", at))


def _inner(source: Source, document: int, path: ValuePath, text: str) -> Source:
    """The source of a ConfigMap's value. A literal block keeps its file's line numbers; other text counts from 1."""
    line = line_of(source.text, document, path) if source.text else None
    if source.text and line and re.search(r":\s+\|", "".join(source.text.splitlines()[line - 1 : line])):
        return Source(source.name, "\n" * line + text)
    return Source(f"{source.name}[{path[-1]}]", text)
