"""What the page may ask of the server."""

from __future__ import annotations

import threading
from collections.abc import Callable, Mapping
from typing import Any

from gangsched.builder.documents import get
from gangsched.builder.exchange import export, export_fairness, import_sources
from gangsched.builder.fairness import fairness
from gangsched.builder.joining import joined
from gangsched.builder.reading import LimitedDecoder
from gangsched.builder.recorder import record
from gangsched.builder.remedies import why
from gangsched.builder.rows import FieldError, extra_of_copy
from gangsched.builder.scenario import checked_rows, decode, expand
from gangsched.builder.totals import priorities, totals
from gangsched.manifests.reading.sources import source_of
from gangsched_framework.errors import GangschedError

Document = Mapping[str, Any]
_ONE_AT_A_TIME = threading.Lock()
"""Engines share caches and are not written for threads."""


def _import(request: Document) -> Document:
    """A file's name is only shown in errors; its text comes with the request."""
    files = request.get("files")
    if not isinstance(files, list) or not all(isinstance(get(file, "text"), str) for file in files):
        raise GangschedError(
            'the request needs the field "files", a list with one object for each file; each object has a name and a '
            "text"
        )
    sources = (source_of(str(file.get("name")), file["text"]) for file in files)
    return import_sources(sources, checked_rows(request.get("rows") or []))


def _copy(request: Document) -> Document:
    (model,) = checked_rows([request.get("row")])
    if model["kind"] not in ("pods", "node"):
        raise GangschedError("only pods and nodes can be copied")
    return {"extra": extra_of_copy(model)}


def _totals(request: Document) -> Document:
    entries = expand(request.get("rows"))
    objects = decode([entry for entry in entries if not entry.is_edit], LimitedDecoder())
    return {"totals": totals(entries, objects), "priorities": priorities(entries, objects)}


def _export(request: Document) -> Document:
    entries = expand(request.get("rows"))
    return export_fairness(entries) if request.get("view") == "fairness" else export(entries)


ACTIONS: Mapping[str, Callable[[Document], Document]] = {
    "cycle": lambda request: record(expand(request.get("rows"))),
    "fairness": lambda request: fairness(expand(request.get("rows"))),
    "why": lambda request: why(checked_rows(request.get("rows")), str(request.get("name"))),
    "totals": _totals,
    "join": lambda request: {"rows": joined(checked_rows(request.get("rows")), str(request.get("id")))},
    "copy": _copy,
    "export": _export,
    "import": _import,
}


def answer(action: str, request: Document) -> Document:
    """Bad input is normal while someone types, so it is an answer too: a ``problem`` with its row and field."""
    try:
        with _ONE_AT_A_TIME:
            return ACTIONS[action](request)
    except FieldError as error:
        return {"problem": {"message": str(error), "row": error.row, "field": error.field}}
    except GangschedError as error:
        return {"problem": {"message": str(error)}}
