"""The columns of a job table that map to no job field. They are kept for plugins and the result tables."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Sequence
from functools import lru_cache
from sys import intern

from gangsched.notes import Note, as_warning
from gangsched.traces.tables.cells import is_missing
from gangsched.traces.tables.columns import RESOURCES, counts_nodes, meaning_of, normal, sounds_like
from gangsched.traces.tables.jobs import Job

NOT_MODELLED = "not_modelled"
"""The key of the cell where a format's ``adapt`` lists a job's unmodelled requests, separated by commas."""

_READ_AS_TEXT = ("role", "topology")
"""The replay obeys these columns, and plugins get them too."""
_CONSTRAINTS = (
    "dependency dependencies depends_on deps after parents preceding_job constraint constraints features "
    "node_selector affinity reservation exclusive licenses suspended requested_memory "
    "rdma_request disk_request max_instance_per_node req_mem mem_req mem_per_cpu mem_per_gpu cpus_per_gpu"
)
"""Any value in such a column could have delayed its job."""
_RESOURCE_LIST = re.compile(r"(req|alloc)?[gt]res(req|alloc|per[a-z]+)?")
"""Slurm's lists of resources, under the names that its commands and its database give them."""
_CLASSES = "priority priority_class qos nice preemptible cluster"
"""Column names that draw a warning if the jobs have different values in them."""
_NOTHING = ("0", "0.0", "-1", "00:00:00", "(null)", "[]", "false", "no")


class Extras:
    """The extra columns.

    ``names`` lists the columns of ``header`` not in ``read``; ``drop_empty`` removes empty ones.
    """

    def __init__(self, header: Sequence[str], read: Collection[str]) -> None:
        named = (name for name in header if name and not name.startswith("Unnamed: "))  # pandas' name for an index
        self.names = tuple(name for name in dict.fromkeys(named) if name not in read)
        self._indices = [header.index(name) for name in self.names]
        self._shared = lru_cache(maxsize=4096)(_interned)

    def of(self, texts: Sequence[str]) -> tuple[str, ...]:
        """The extra cells of a row. Equal cells share their memory."""
        return self._shared(*[texts[index] for index in self._indices])

    def drop_empty(self, jobs: Sequence[Job]) -> None:
        self._indices = [at for at in range(len(self.names)) if any(job.extra[at] for job in jobs)]
        if len(self._indices) < len(self.names):
            self.names, filled = self.of(self.names), lru_cache(maxsize=4096)(self.of)
            for job in jobs:
                job.extra = filled(job.extra)

    def notes(
        self, jobs: Sequence[Job], read: Collection[str], switched_off: Collection[str], readable: Collection[str]
    ) -> Iterator[Note | str]:
        """List the extra columns that are not in ``read``, and warn of columns that a real scheduler would obey.

        The ``readable`` ones get another warning, which says how to read them.
        """
        if unread := [name for name in self.names if name not in read and normal(name) not in _READ_AS_TEXT]:
            yield f"these columns are not read, but are kept for plugins and the result tables: {', '.join(unread)}"
        relevant = [
            name
            for at, name in enumerate(self.names)
            if name not in read
            and name not in readable
            and not _is_switched_off(name, switched_off)
            and _matters(name, (job.extra[at] for job in jobs))
        ]
        if relevant:
            yield as_warning(
                "on a real cluster, these columns can affect the start times of jobs, but are not modelled: "
                f"{', '.join(relevant)}"
            )


def _interned(*cells: str) -> tuple[str, ...]:
    return tuple(map(intern, cells))


def _is_switched_off(name: str, switched_off: Collection[str]) -> bool:
    """Whether the user has switched off the field that the column stands for or sounds like."""
    sizes = {field.removesuffix("_per_pod") for field in switched_off} & {"pods", *RESOURCES}
    return meaning_of(name)[0] in switched_off or any(sounds_like(name, field) for field in sizes)


def _matters(name: str, cells: Iterator[str]) -> bool:
    if counts_nodes(name):  # beside the number of pods, it would say how they spread
        return any(cell.isdigit() and cell not in ("0", "1") for cell in cells)
    if normal(name) in map(normal, _CONSTRAINTS.split()) or _RESOURCE_LIST.fullmatch(normal(name)):
        return any(not is_missing(cell) and cell.lower() not in _NOTHING for cell in cells)
    return normal(name) in map(normal, _CLASSES.split()) and len(set(cells)) > 1
