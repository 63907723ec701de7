"""Warn of a table that reads without an error, but whose values suggest a wrong unit or a missing column."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from statistics import median_low

from gangsched.documents.columns import counted
from gangsched.traces.tables.columns import RESOURCES, Column, likely_columns
from gangsched.traces.tables.jobs import PARTITION_LIMIT, UNLIMITED, Job
from gangsched.traces.times import DAY, SECOND

_MINUTE = 60 * SECOND
_YEAR = 365 * DAY
_MANY = 20
"""A table with fewer jobs may be a typed example, in which small numbers are no sign of a wrong unit."""
_LARGER_UNITS = {"min": 60, "h": 3600, "d": 86_400}


class UnitDoubts:
    """Finds signs of a wrong time unit. ``bare`` lists the fields that name no unit and were read as seconds."""

    def __init__(self, jobs: Sequence[Job], columns: Mapping[str, Column], bare: Collection[str]) -> None:
        self._columns, self._bare = columns, bare
        self._arrivals = jobs[-1].submit - jobs[0].submit
        self._last_arrival = jobs[-1].submit
        self._durations = [job.duration for job in jobs if job.duration] or [0]
        self._longest, self._median = max(self._durations), median_low(self._durations)
        self._limited = [
            (job.duration, job.time_limit)
            for job in jobs
            if job.duration and job.time_limit and job.time_limit not in (UNLIMITED, PARTITION_LIMIT)
        ]

    def too_long(self) -> str | None:
        """Describe a sign that the times are milliseconds, or return None."""
        ran = "duration" if "duration" in self._columns else "end"
        if "submit" in self._bare and self._last_arrival > 5 * _YEAR:
            return f"jobs arrive over {self._last_arrival / _YEAR:.1f} years"
        if ran in self._bare and self._longest > _YEAR:
            return f"a job runs for {self._longest / _YEAR:.1f} years"
        if ran in self._bare and self._median > 30 * DAY:
            return f"half of the jobs run for {self._median // DAY} days or more"
        return None

    def too_short(self) -> Iterator[str]:
        """Warn of times that are so small that they may be minutes, hours or days."""
        count = len(self._durations)
        if "duration" in self._bare and 0 < self._longest < 5 * _MINUTE:
            all_brief = count >= _MANY and self._median < 30 * SECOND
            nearly_idle = count >= 3 and self._arrivals > max(60 * _MINUTE, 20 * sum(self._durations))
            if all_brief or nearly_idle:
                yield f"no job runs for more than {self._longest / SECOND:g} s; {self._if_larger('duration')}"
        is_burst = count >= _MANY and 0 < self._arrivals < min(count * SECOND // 2, self._median // 10)
        if "submit" in self._bare and is_burst:
            yield f"all jobs arrive within {self._arrivals / SECOND:g} s; {self._if_larger('submit')}"

    def of_limits(self) -> Iterator[str]:
        """Warn if the durations and the time limits seem to have different units.

        A scheduler stops a job soon after its limit, and in any real log some jobs come near their limit.
        """
        if not self._limited:
            return
        name, count = self._columns["time_limit"].name, len(self._limited)
        overruns = sorted(duration / limit for duration, limit in self._limited)
        far_over = sum(overrun > 2 for overrun in overruns)
        if 2 * far_over >= count or (far_over >= 3 and 5 * far_over >= count):
            what = f"{far_over:,} of {count:,} jobs run for more than twice their {name}, which misleads backfill"
            if "time_limit" in self._bare:
                usual = overruns[count * 9 // 10]
                unit = next((unit for unit, factor in _LARGER_UNITS.items() if usual <= 1.5 * factor), "d")
                yield f"{what}; if its unit is not seconds, add --columns time_limit={name}:{unit}"
            else:
                yield f"{what}; check the units of the limits and of the durations"
        elif count >= _MANY and overruns[-1] < 1 / 50 and "duration" in self._bare:
            yield f"no job uses 2 % of its {name}; {self._if_larger('duration')}, or name the unit of {name}"
        elif "time_limit" in self._bare and median_low(limit for _, limit in self._limited) > 90 * DAY:
            yield f"most time limits exceed 90 days; if they are milliseconds, add --columns time_limit={name}:ms"

    def _if_larger(self, field: str) -> str:
        name = self._columns[field].name
        return f"if {name} is not in seconds, add --columns {field}={name}:min (or :h, :d; :s confirms seconds)"


def about_empty_requests(jobs: Sequence[Job], unread: Sequence[str], columns: Collection[str]) -> Iterator[str]:
    """Warn of jobs that request nothing, and so never wait. ``columns`` are the fields that were read."""
    count = sum(not (job.size.gpus or job.size.milli_cpu or job.size.memory) for job in jobs)
    if not count:
        return
    lacking = [field for field in RESOURCES if field not in columns and f"{field}_per_pod" not in columns]
    hint = ",".join(f"{field}={name}" for field, name in likely_columns(unread, lacking).items())
    fix = f" (if that column holds their requests, add --columns {hint})" if hint else ""
    yield f"{count:,} of {counted(len(jobs), 'job')} asked for no GPU, CPU or memory. Such jobs never wait{fix}"
