"""Goals such as ``queued_p90<=2h``, and whether a run meets them."""

from __future__ import annotations

import math
import re
from collections.abc import Sequence
from typing import TypedDict

from attrs import frozen

from gangsched.documents.errors import closest, describe, found
from gangsched.experiments.figures import Figures, Measured, Value, in_order
from gangsched.experiments.metrics import METRICS, OF_JOBS, Unit, is_metric, metric_named, with_real_size
from gangsched.replay.options import nanoseconds
from gangsched.traces.times import seconds
from gangsched_framework.errors import InputError

_FLAG = "--require"
_GOAL = re.compile(r"\s*([^<>=\s]+)\s*(<=|>=)\s*(\S.*?)\s*")
_EXAMPLES: dict[Unit, str] = {
    "seconds": "seconds or a duration such as 1h30m",
    "part": "a part from 0 to 1, or a percentage such as 80%",
}


class Verdict(TypedDict):
    """One goal, judged on the jobs that have ``value`` in the column ``by``, or on all jobs if it is None.

    ``never_placed`` and ``stopped`` count the jobs that miss the goal whatever ``measured`` is.
    """

    goal: str
    metric: str
    value: Value | None
    measured: float | None
    met: bool
    never_placed: int
    stopped: int
    resamples: int
    met_in: int


@frozen
class Goal:
    text: str
    metric: str
    is_upper_bound: bool
    limit: float

    @classmethod
    def parse(cls, given: object) -> Goal:
        """Raises InputError."""
        match = _GOAL.fullmatch(given) if isinstance(given, str) else None
        if match is None:
            raise found(describe(given), "METRIC<=VALUE or METRIC>=VALUE in quotes, such as 'queued_p90<=2h'", _FLAG)
        metric, operator, limit = match.groups()
        if not is_metric(metric):
            hint = closest(metric, METRICS)
            allowed = "a metric of compare" if hint else f"one of {', '.join(METRICS)}"
            raise found(describe(metric), allowed, _FLAG, hint=hint)
        if (real := with_real_size(metric)) != metric:
            raise found(describe(metric), "a class of sizes: 0, 1, 2, 3-4, 5-8 and so on", _FLAG, hint=real)
        return cls(metric + operator + limit, metric, operator == "<=", _limit(limit, metric_named(metric).unit))

    @property
    def is_on_time(self) -> bool:
        return self.is_upper_bound and (metric_named(self.metric).unit == "seconds" or self.metric == "slowdown_mean")

    def is_met(self, jobs: Measured) -> bool:
        """A goal whose metric has no value is missed, so that a check never passes for lack of data."""
        measured = jobs.metrics.get(self.metric)
        if measured is None or (self.is_on_time and jobs.unserved):
            return False
        return bool(measured <= self.limit if self.is_upper_bound else measured >= self.limit)

    def verdicts(self, run: Figures, resamples: Sequence[Figures]) -> list[Verdict]:
        """One for each value of ``by``. A metric of the cluster, such as utilisation, has one for the whole run."""
        rows: dict[Value | None, Measured] = {None: run.whole}
        if run.by and self.metric in OF_JOBS:
            rows = {value: run.by[value] for value in sorted(run.by, key=in_order)}
        return [self._verdict(value, jobs, resamples) for value, jobs in rows.items()]

    def _verdict(self, value: Value | None, jobs: Measured, resamples: Sequence[Figures]) -> Verdict:
        resampled = [row for each in resamples if (row := each.row(value)) is not None]
        return {
            "goal": self.text,
            "metric": self.metric,
            "value": value,
            "measured": jobs.metrics.get(self.metric),
            "met": self.is_met(jobs),
            "never_placed": jobs.metrics["never_placed"] if self.is_on_time else 0,
            "stopped": jobs.stopped if self.is_on_time else 0,
            "resamples": len(resampled),
            "met_in": sum(map(self.is_met, resampled)),
        }


def _limit(text: str, unit: Unit) -> float:
    try:
        if unit == "seconds":
            limit: float = seconds(nanoseconds(text, _FLAG))
        else:
            limit = round(float(text[:-1]) / 100, 9) if unit == "part" and text.endswith("%") else float(text)
    except (ValueError, InputError):
        limit = math.nan
    if not 0 <= limit < math.inf or (unit in ("part", "index") and limit > 1):
        allowed = "a number from 0 to 1" if unit == "index" else _EXAMPLES.get(unit, "a number from 0")
        raise found(describe(text), allowed, _FLAG)
    return limit
