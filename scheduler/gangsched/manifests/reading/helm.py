"""Recognizes a Helm chart. It holds no manifests until ``helm template`` has rendered it."""

from __future__ import annotations

import re
import shlex
from pathlib import Path

from gangsched.documents.errors import invalid
from gangsched_framework.errors import InputError, on_one_line

_CHART = "Chart.yaml"
_ACTION = re.compile(r"\{\{-?\s*(\$?\.(Values|Release|Chart)\b|(include|toYaml|range|if|with|define) )")
_TAR_NAME = 100
"""The length of the name with which a tar archive begins."""


def refuse_chart(path: str, text: str) -> None:
    """Raise InputError if the file is a Helm chart, or a part of one that must be rendered first."""
    file = Path(path)
    if text[:_TAR_NAME].rstrip("\0").endswith(f"/{_CHART}"):
        raise _error(path, path)
    is_settings = file.name == _CHART or (file.name.startswith("values") and file.with_name(_CHART).exists())
    if is_settings and not re.search(r"""(?m)^kind:|"kind":""", text):
        raise _error(str(file.parent), str(file.parent))
    for folder in file.absolute().parents:
        if folder.name == "templates" and (folder.parent / _CHART).exists() and _ACTION.search(text):
            raise _error(path, str(folder.parent))


def explain(error: InputError, text: str) -> None:
    """Add a hint about ``helm template`` to a YAML error, if the text looks like a template of a Helm chart."""
    if _ACTION.search(text):
        error.message += "; if this is a template of a Helm chart, render it first: helm template CHART"


def _error(where: str, chart: str) -> InputError:
    command = f"helm template {on_one_line(shlex.quote(chart))}"
    what = "a Helm chart" if where == chart else "a template of a Helm chart"
    return invalid(f"this is {what}; render it first: {command} > manifests.yaml", where=on_one_line(where))
