"""The output of Slurm's ``sacct -P``, as its manual page describes the fields."""

from __future__ import annotations

import re
from collections.abc import Mapping, Set

from gangsched.replay.tables.cells import is_missing
from gangsched.replay.tables.columns import normal, parse_columns

COLUMNS = (
    "submit=Submit,duration=ElapsedRaw Elapsed,start=Start,end=End,gpus=AllocTRES ReqTRES AllocGRES ReqGRES GPUs,"
    "cpu=AllocCPUS NCPUS AllocTRES ReqCPUS ReqTRES,memory=AllocTRES ReqTRES ReqMem:MiB,"
    "pods=NNodes AllocNodes AllocTRES ReqNodes ReqTRES,name=JobID JobIDRaw JobName,queue=Account Partition,"
    "time_limit=TimelimitRaw:min Timelimit"
)
"""Priority is left out: in Slurm it changes while a job waits and evicts nobody."""

_OWN_NAMES = {"alloctres", "reqtres", "allocgres", "reqgres", "alloccpus", "elapsedraw", "jobidraw"}
_TRES_NAMES = {"gpus": "gres/gpu", "cpu": "cpu", "memory": "mem", "pods": "node"}
_SOURCES = {
    field: [normal(name.partition(":")[0]) for name in parse_columns(COLUMNS)[field].split()] for field in _TRES_NAMES
}
_GRES = re.compile(r"(?:gres[/:])?gpu(:[^=:]+)??(?:[=:]([0-9]{1,9}))?")
_MEMORY = re.compile(r"([0-9]{1,18}(?:\.[0-9]+)?)([KMGTP]?)([cn?]?)")


def is_sacct(names: Set[str]) -> bool:
    """Whether normalised column names are those of sacct."""
    if not names.isdisjoint(_OWN_NAMES):
        return True
    usual = {"jobid", "submit"} <= names and not names.isdisjoint(("ncpus", "reqcpus", "nnodes"))
    return usual and not names.isdisjoint(("elapsed", "end")) and not any("gpu" in name for name in names - {"gpus"})


def adapt(row: Mapping[str, str], cells: dict[str, str]) -> str | None:
    """Rewrite Slurm's notations as plain cells. Returns why the row cannot run, if so."""
    if "." in (row.get("jobid") or row.get("jobidraw", "")):
        return "job steps"
    state = row.get("state", "")
    unallocated = row.get("alloctres") == "" and not cells.get("duration", "").strip("0:")
    if state == "PENDING" or is_missing(row.get("start", "0")) or unallocated or row.get("nodelist") == "None assigned":
        return "never started"
    if state in ("RUNNING", "SUSPENDED") or is_missing(row.get("end", "0")):
        return "still running"
    for field, names in _SOURCES.items():
        if field in cells:
            # A site chooses what AllocTRES tracks, and old records leave it empty, so a row may need another column.
            texts = [row[name] for name in names if name in row]
            amounts = (_amount(field, text) for text in (cells[field], *(texts if cells[field] in texts else ())))
            cells[field] = next(filter(None, amounts), "0" if field == "gpus" and cells[field] else "")
    for field in ("cpu", "pods"):
        if thousands := re.fullmatch(r"([0-9]{1,4}(?:\.[0-9]+)?)K", cells.get(field, "")):
            cells[field] = str(round(float(thousands[1]) * 1024))
    if memory := _MEMORY.fullmatch(cells.get("memory", "")):
        # Older versions mark ReqMem as per CPU (c) or per node (n). Slurm's units are binary.
        count = {"c": cells.get("cpu", ""), "n": cells.get("pods", "")}.get(memory[3], "")
        size = round(float(memory[1]) * 1024 ** " KMGTP".index(memory[2] or "M"))
        cells["memory"] = f"{size * (int(count) if re.fullmatch('[0-9]{1,9}', count) else 1)}B"
    for field in ("duration", "time_limit"):
        if cells.get(field, "").count(":") == 1:  # MM:SS
            cells[field] = f"0:{cells[field]}"
    return None


def _amount(field: str, text: str) -> str:
    """What a list of resources or a single value says about ``field``; empty if nothing."""
    if field == "gpus":
        return str(_gpus(text) or "") if re.search("[=:]|gpu", text) else text
    if "=" not in text:
        return text
    pairs = (item.partition("=") for item in text.split(","))
    return {key: amount for key, _, amount in pairs}.get(_TRES_NAMES[field], "")


def _gpus(resources: str) -> int:
    """``gres/gpu=4,gres/gpu:a100=4`` lists the same four GPUs twice: in total and by type."""
    entries = [match for item in resources.split(",") if (match := _GRES.fullmatch(item))]
    return sum(int(entry[2] or 1) for entry in [entry for entry in entries if not entry[1]] or entries)
