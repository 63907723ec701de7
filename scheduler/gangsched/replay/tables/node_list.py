"""Node lists as tables, such as those of Alibaba's openb and spot-GPU traces."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator, Sequence

from attrs import define, evolve, field

from gangsched.manifests.errors import describe, found
from gangsched.manifests.names import DNS_SUBDOMAIN
from gangsched.replay.complaints import Complaints
from gangsched.replay.reading import TraceText
from gangsched.replay.tables.cells import Ambiguous, Notation, is_missing
from gangsched.replay.tables.columns import meaning_of, normal
from gangsched.replay.tables.rows import from_lines, is_totals

_NODE_ALIASES = {
    **dict.fromkeys(("sn", "nodename", "node", "hostname", "machineid"), "name"),
    "gpucapacitynum": "gpus",
    "model": "gpu_model",
    **dict.fromkeys(("count", "nodecount", "nodes", "numnodes", "quantity"), "count"),
}
"""Column names of node lists, besides those that job tables have too."""


@define
class ListedNode:
    """``amounts`` holds those of ``gpus``, ``cpu`` (milli) and ``memory`` (bytes) that the table gives."""

    name: str = ""
    model: str = ""
    count: int | None = None
    """How many nodes the row stands for, if it describes a pool."""
    amounts: dict[str, int] = field(factory=dict)


def is_table(path: str) -> bool:
    """Whether a file of nodes is a table and not manifests: by its ending or, without a usual one, its first line."""
    name = path.lower().removesuffix(".gz")
    if name.endswith((".yaml", ".yml", ".json")) or not os.path.isfile(path):
        return False
    if name.endswith((".csv", ".tsv")):
        return True
    first = TraceText(Complaints(path)).beginning
    return ":" not in first and is_node_list(re.split("[,;|\t]", first))


def is_node_list(header: Sequence[str]) -> bool:
    fields = _fields(header)
    return "name" in fields and bool(fields & {"gpus", "cpu"}) and not fields & {"submit", "duration", "gpu_milli"}


def read_node_list(path: str, most: int) -> Iterator[ListedNode]:
    """The nodes of a table. Raises InputError."""
    complaints = Complaints(path)
    table = from_lines(TraceText(complaints).table_lines(), lambda header: len(_fields(header)), complaints)
    if table is None or not is_node_list(table.header):
        raise complaints.at(1, found("no node list", "a table with the columns name, gpus, cpu, memory and model"))
    notation, seen = Notation(prefer_point=table.separator == ","), set[str]()
    for line, cells in table.rows:
        if is_totals(cells):
            continue
        node = ListedNode()
        for column, text in zip(table.header, cells, strict=True):
            try:
                _fill(node, column, text, notation)
            except ValueError as problem:
                why = "ambiguous: write it without thousands separators" if isinstance(problem, Ambiguous) else problem
                raise complaints.at(line, found(describe(text), f"an amount ({why})", column)) from None
        if len(seen) + (1 if node.count is None else node.count) > most:
            raise complaints.at(line, found("too many nodes", f"at most {most:,}"))
        for name in [node.name] if node.count is None else (f"{node.name}-{number}" for number in range(node.count)):
            if name in seen or not DNS_SUBDOMAIN.accepts(name):
                raise complaints.at(line, found(describe(name), f"a unique node name of {DNS_SUBDOMAIN.allowed}"))
            seen.add(name)
            yield evolve(node, name=name, count=None)


def _meaning(column: str) -> tuple[str, int | None]:
    own = _NODE_ALIASES.get(normal(column))
    meaning, unit = (own, None) if own else meaning_of(column)
    return meaning.removesuffix("_per_pod"), unit  # gpus_per_node


def _fields(header: Sequence[str]) -> set[str]:
    return {_meaning(column)[0] for column in header} - {""}


def _fill(node: ListedNode, column: str, text: str, notation: Notation) -> None:
    meaning, unit = _meaning(column)
    if meaning == "name":
        node.name = text.lower()
    elif meaning == "gpu_model":
        node.model = "" if is_missing(text) else text
    elif meaning == "count":
        node.count = notation.whole(text, 0, 2**31)
    elif meaning == "gpus":
        node.amounts[meaning] = notation.whole(text or "0", 0, 9999)
    elif meaning in ("cpu", "memory"):
        node.amounts[meaning] = (notation.milli_cpu if meaning == "cpu" else notation.memory)(text, unit)
