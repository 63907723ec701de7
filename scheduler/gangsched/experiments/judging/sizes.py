"""Groups jobs into classes by their size, and computes the waits of each class."""

from __future__ import annotations

import math
import re
from collections.abc import Iterable, Sequence
from statistics import fmean

from gangsched.replay.results.tables import Row

SIZE_UNITS = {"gpus": "GPU", "cpus": "CPU", "pods": "pod"}
_OF_SIZE = re.compile(rf"(wait_mean|never_placed)_((?:[0-9]{{1,18}}-)?([0-9]{{1,18}}))_(?:{'|'.join(SIZE_UNITS)})")


class SizeClass(str):
    """The name of a class of job sizes, such as ``5-8 GPUs``. Its type tells it from a value of ``--by``."""

    __slots__ = ()

    @property
    def wait_mean(self) -> str:
        """The name of the metric of its mean wait, such as ``wait_mean_5-8_gpus``."""
        size, unit = self.split()
        return f"wait_mean_{size}_{unit.lower().removesuffix('s')}s"

    def covers(self, column: str, value: object) -> bool:
        """Return whether the jobs that have this value in a column, such as 6 in ``gpus``, belong to the class."""
        if column not in SIZE_UNITS or not isinstance(value, int | float):
            return False
        return self == _named_class(_size_class(math.ceil(value)), column)


def without_size(name: str) -> str:
    """Strip the size class from a metric's name: ``wait_mean_5-8_gpus`` becomes ``wait_mean``."""
    of_size = _OF_SIZE.fullmatch(name)
    return of_size[1] if of_size else name


def with_real_size(name: str) -> str:
    """Replace the job size in a metric's name by the size class that contains it.

    For example, ``wait_mean_8_gpus`` becomes ``wait_mean_5-8_gpus``. A name without a size is returned unchanged.
    """
    of_size = _OF_SIZE.fullmatch(name)
    return name.replace(of_size[2], _size_label(_size_class(int(of_size[3])))) if of_size else name


def size_unit(runs: Sequence[Sequence[Row]]) -> str:
    """Return the unit in which to measure job size for these runs: ``cpus``, ``gpus`` or ``pods``.

    The unit is ``cpus`` if, in every run, over ten times as many jobs request CPUs as request GPUs. Otherwise it is
    ``gpus`` if every run has a job with GPUs, and ``pods`` if not.
    """

    def asking(jobs: Sequence[Row], unit: str) -> int:
        return sum(bool(job.get(unit)) for job in jobs)

    return "cpus" if all(asking(jobs, "cpus") > 10 * asking(jobs, "gpus") for jobs in runs) else gpus_or_pods(runs)


def gpus_or_pods(runs: Sequence[Sequence[Row]]) -> str:
    """Return ``gpus`` as the unit of the size classes if every run has a job with GPUs, and otherwise ``pods``."""
    return "gpus" if all(any(job["gpus"] for job in jobs) for jobs in runs) else "pods"


def waits_by_size(jobs: Sequence[Row], unit: str) -> list[Row]:
    """Group the jobs by size, and return one dict for each size class with its job counts and mean wait in seconds.

    Size is measured in ``unit`` (``gpus``, ``cpus`` or ``pods``). The classes are 0, 1, 2, 3-4, 5-8 and so on. A class
    without jobs is left out.
    """
    rows = []
    for most, positions in _positions_by_size(jobs, unit):
        every = [jobs[position]["wait"] for position in positions]
        waits = [wait for wait in every if wait is not None]
        counts = {"jobs": len(every), "never_placed": len(every) - len(waits)}
        mean = round(fmean(waits), 6) if waits else None
        rows.append({"unit": unit, "size": _size_label(most), "up_to": most, **counts, "wait_mean": mean})
    return rows


def size_classes(jobs: Sequence[Row]) -> dict[SizeClass, list[int]]:
    """Return the positions in ``jobs`` of the jobs of each size class, from the smallest class to the largest."""
    unit = size_unit([jobs])
    return {_named_class(most, unit): positions for most, positions in _positions_by_size(jobs, unit)}


def _named_class(most: int, unit: str) -> SizeClass:
    return SizeClass(f"{_size_label(most)} {SIZE_UNITS[unit]}{'s' * (most != 1)}")


def _positions_by_size(jobs: Sequence[Row], unit: str) -> list[tuple[int, list[int]]]:
    classes: dict[int, list[int]] = {}
    for position, job in enumerate(jobs):
        classes.setdefault(_size_class(math.ceil(job.get(unit) or 0)), []).append(position)
    return sorted(classes.items())


def _size_class(size: int) -> int:
    """Return the upper bound of the class that a job size belongs to: 0 for 0, or else the size rounded up to a power
    of 2.
    """
    return 1 << (size - 1).bit_length() if size else 0


def _size_label(most: int) -> str:
    return f"{most // 2 + 1}-{most}" if most > 2 else str(most)


def size_columns(sizes: Iterable[Row]) -> dict[str, float | None]:
    """Flatten the rows of ``waits_by_size`` into metrics with names such as ``wait_mean_5-8_gpus``."""
    return {f"{name}_{row['size']}_{row['unit']}": row[name] for row in sizes for name in ("wait_mean", "never_placed")}
