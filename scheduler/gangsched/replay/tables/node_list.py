"""Node lists as tables, such as those of Alibaba's openb and spot-GPU traces."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator, Sequence

from attrs import define, field

from gangsched.manifests.errors import describe, found
from gangsched.manifests.names import DNS_SUBDOMAIN
from gangsched.replay.complaints import Complaints
from gangsched.replay.reading import TraceText
from gangsched.replay.tables.cells import MEMORY_UNITS, Notation, is_missing
from gangsched.replay.tables.columns import normal
from gangsched.replay.tables.rows import from_lines

_COLUMNS: dict[str, tuple[str, int | None]] = {
    **dict.fromkeys(("sn", "nodename", "node", "name", "hostname", "machineid"), ("name", None)),
    **dict.fromkeys(("gpu", "gpus", "numgpus", "gpucapacitynum", "numberofgpus"), ("gpus", None)),
    **dict.fromkeys(("cpu", "cpus", "cores", "cpunum"), ("cpu", None)),
    "cpumilli": ("cpu", 1),
    **{
        name + unit: ("memory", size)
        for name in ("memory", "mem")
        for unit, size in (*MEMORY_UNITS.items(), ("", None))
    },
    **dict.fromkeys(("model", "gpumodel", "gputype"), ("model", None)),
}
"""Normalised column name -> field and unit."""

_JOB_COLUMNS = {"gpumilli", "creationtime", "duration", "submit", "submittime"}


@define
class ListedNode:
    """``amounts`` holds those of ``gpus``, ``cpu`` (milli) and ``memory`` (bytes) that the table gives."""

    name: str = ""
    model: str = ""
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
    return "name" in fields and bool(fields & {"gpus", "cpu"}) and _JOB_COLUMNS.isdisjoint(map(normal, header))


def read_node_list(path: str, most: int) -> Iterator[ListedNode]:
    """The nodes of a table. Raises InputError."""
    complaints = Complaints(path)
    table = from_lines(TraceText(complaints).table_lines(), lambda header: len(_fields(header)), complaints)
    if table is None or not is_node_list(table.header):
        raise complaints.at(1, found("no node list", "a table with the columns name, gpus, cpu, memory and model"))
    notation, seen = Notation(), set[str]()
    for line, cells in table.rows:
        node = ListedNode()
        for column, text in zip(table.header, cells, strict=True):
            try:
                _fill(node, column, text, notation)
            except ValueError as problem:
                raise complaints.at(line, found(describe(text), f"an amount ({problem})", column)) from None
        if node.name in seen or not DNS_SUBDOMAIN.accepts(node.name):
            raise complaints.at(line, found(describe(node.name), f"a unique node name of {DNS_SUBDOMAIN.allowed}"))
        if len(seen) == most:
            raise complaints.at(line, found("more nodes", f"at most {most:,}"))
        seen.add(node.name)
        yield node


def _fields(header: Sequence[str]) -> set[str]:
    return {_COLUMNS[name][0] for name in map(normal, header) if name in _COLUMNS}


def _fill(node: ListedNode, column: str, text: str, notation: Notation) -> None:
    meaning, unit = _COLUMNS.get(normal(column), ("", None))
    if meaning == "name":
        node.name = text.lower()
    elif meaning == "model":
        node.model = "" if is_missing(text) else text
    elif meaning == "gpus":
        node.amounts[meaning] = notation.whole(text or "0", 0, 9999)
    elif meaning:
        node.amounts[meaning] = (notation.milli_cpu if meaning == "cpu" else notation.memory)(text, unit)
