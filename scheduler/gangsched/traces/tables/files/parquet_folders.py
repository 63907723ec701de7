"""Find the files of a Parquet table that Spark, Hive, Dask or pandas wrote as a folder.

pyarrow's datasets are not used. They drop the columns that the first file lacks, and read the team ``007`` as 7.
"""

from __future__ import annotations

import os
import re
from pathlib import Path
from urllib.parse import unquote

from gangsched.documents.errors import found, invalid
from gangsched.manifests.reading.sources import shown
from gangsched.traces.reading import PARQUET
from gangsched_framework.errors import unreadable

_ENDINGS = (".parquet", ".parq", ".pq")
_NULL = "__HIVE_DEFAULT_PARTITION__"
_VERSIONED = {"_delta_log": "a Delta Lake", ".hoodie": "a Hudi", "metadata/*.metadata.json": "an Iceberg"}
"""The marks of table formats whose log says which files count. Their folders keep the files of earlier versions."""


def starts_like_parquet(path: str) -> bool:
    try:
        if not Path(path).is_file():
            return False
        with Path(path).open("rb") as stream:
            return stream.read(len(PARQUET)) == PARQUET
    except OSError, ValueError:  # the text reader reports the bad path
        return False


class Folder:
    """The content of a folder, without the names that writers use for their own records, such as ``_SUCCESS``.

    ``parts`` maps each Parquet file, in order, to the cells that subfolders such as ``team=vision`` give its rows.
    ``others`` lists the remaining files and subfolders. Raises InputError.
    """

    def __init__(self, path: str) -> None:
        self.parts: dict[str, dict[str, str]] = {}
        self.others: list[str] = []
        self._visited: set[str] = set()
        self._add(path, {})

    def _add(self, folder: str, partition: dict[str, str]) -> None:
        if (real_path := os.path.realpath(folder)) in self._visited:  # through a link
            return
        self._visited.add(real_path)
        entries, known_parts = _entries(folder), len(self.parts)
        has_files = any(not entry.is_dir() for entry in entries)
        for entry in entries:
            column, equals, cell = entry.name.partition("=")
            if not entry.is_dir():
                # A part that is empty or cut counts by its name, so that reading it is an error.
                if entry.name.endswith(_ENDINGS) or starts_like_parquet(entry.path):
                    self.parts[entry.path] = partition
                else:
                    self.others.append(entry.path)
            elif equals:
                self._add(entry.path, partition | {unquote(column): "" if cell == _NULL else unquote(cell)})
            elif has_files:  # not a level of partitions such as 2026/01, and it may be somebody's whole home
                self.others.append(entry.path)
            else:
                self._add(entry.path, partition)
        if len(self.parts) > known_parts:
            _refuse_versioned(folder)


def _entries(folder: str) -> list[os.DirEntry[str]]:
    """The visible entries by name, with part.2 before part.10."""
    try:
        with os.scandir(folder) as scan:
            entries = [each for each in scan if not _is_hidden(each.name)]
    except OSError as problem:
        raise invalid(unreadable(problem), where=shown(folder)) from None
    return sorted(entries, key=lambda each: (re.sub("[0-9]+", lambda run: run[0].zfill(20), each.name), each.name))


def _is_hidden(name: str) -> bool:
    return name.startswith(".") or (name.startswith("_") and "=" not in name)


def _refuse_versioned(folder: str) -> None:
    for mark, kind in _VERSIONED.items():
        if any(Path(folder).glob(mark)):
            fix = "plain Parquet; export the table's current rows"
            raise found(f"{kind} table, whose files include deleted rows", fix, where=shown(folder))
