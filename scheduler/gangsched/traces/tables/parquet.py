"""A table in a Parquet file. It needs the extra ``parquet``."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from importlib import import_module
from pathlib import Path
from typing import Any

from gangsched.documents.errors import invalid
from gangsched.extras import missing_extra
from gangsched.manifests.sources import STDIN
from gangsched.traces.complaints import Complaints
from gangsched.traces.reading import PARQUET
from gangsched.traces.tables.rows import Table, from_values
from gangsched_framework.errors import InputError

_ROWS_AT_ONCE = 4096


def is_parquet(path: str) -> bool:
    """True for a regular file that starts like Parquet.

    Pipes are not checked: Parquet is read from its end, and peeking would consume the pipe's bytes.
    """
    try:
        if path == STDIN or not Path(path).is_file():
            return False
        with Path(path).open("rb") as stream:
            return stream.read(len(PARQUET)) == PARQUET
    except (OSError, ValueError):  # the text reader reports the bad path
        return False


def table(complaints: Complaints) -> Table:
    """Read the file ``complaints.path``. Errors count rows from 1.

    Raises InputError, or GangschedError if pyarrow is not installed.
    """
    try:
        arrow, parquet = import_module("pyarrow"), import_module("pyarrow.parquet")
    except ImportError:
        raise missing_extra("A Parquet file", "parquet") from None
    faults = (arrow.ArrowException, OSError, ValueError, OverflowError)
    try:
        file = parquet.ParquetFile(Path(complaints.path).absolute())  # pyarrow takes some relative names for URLs
        columns = list(file.schema_arrow)
    except faults as problem:
        raise _damaged(problem, complaints) from None
    nested = [column.name for column in columns if arrow.types.is_nested(column.type)]
    if nested:
        complaints.tell(f"{complaints.name}: columns of lists or records are not read: {', '.join(nested)}")
    # pandas saves an index that has no name as __index_level_0__.
    names = [each.name for each in columns if each.name not in nested and not each.name.startswith("__index_level_")]

    def rows() -> Iterator[Sequence[object]]:
        try:
            with file:
                for batch in file.iter_batches(_ROWS_AT_ONCE, columns=names):
                    yield from zip(*(_values(column, arrow) for column in batch.columns), strict=True)
        except faults as problem:
            raise _damaged(problem, complaints) from None

    return from_values(names, rows(), complaints)


def _values(column: Any, arrow: Any) -> list[object]:
    """The column as Python values. Times are cut to Python's microseconds, and bytes are decoded as text."""
    if arrow.types.is_timestamp(column.type):
        column = column.cast(arrow.timestamp("us", "UTC" if column.type.tz else None), safe=False)
    elif arrow.types.is_duration(column.type):
        column = column.cast(arrow.duration("us"), safe=False)
    return [value.decode(errors="replace") if isinstance(value, bytes) else value for value in column.to_pylist()]


def _damaged(problem: Exception, complaints: Complaints) -> InputError:
    return complaints.at(0, invalid(f"this Parquet file is damaged or cut ({problem}); export it again"))
