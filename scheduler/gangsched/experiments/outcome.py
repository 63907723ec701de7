"""The figures of all runs of a comparison, and what follows from them: effects, the best run, and verdicts."""

from __future__ import annotations

from collections.abc import Sequence
from functools import cached_property

from attrs import frozen

from gangsched.experiments.effects import Effect, clearly_best, paired_effect
from gangsched.experiments.figures import Figures, Value, in_order
from gangsched.experiments.goals import Goal, Verdict
from gangsched.experiments.metrics import metric_named

_NAMED_BY_VALUE = ("queues=", "nodes=")


@frozen(slots=False)
class Outcome:
    """``names``, ``runs`` and ``resamples`` have an item for each run. ``runs`` are on the unchanged trace."""

    names: Sequence[str]
    runs: Sequence[Figures]
    resamples: Sequence[Sequence[Figures]]
    by: str | None
    goals: Sequence[Goal]

    @cached_property
    def labels(self) -> list[str]:
        """Short names for people: of ``kueue+queues=a.yaml`` and ``kueue+queues=b.yaml``, only the files remain."""
        parts = [name.split("+") for name in self.names]
        shared = set(parts[0]).intersection(*parts)
        own = [[part for part in each if part not in shared] for each in parts]
        for prefix in _NAMED_BY_VALUE:
            if all(len(each) == 1 and each[0].startswith(prefix) and each[0] != prefix for each in own):
                labels = [each[0].removeprefix(prefix) for each in own]
                return labels if len(set(labels)) == len(labels) else list(self.names)
        return list(self.names)

    @property
    def seed_count(self) -> int:
        return len(self.resamples[0])

    @cached_property
    def values(self) -> list[Value]:
        """The values of the column ``by`` in any run."""
        return sorted({value for run in self.runs for value in run.by}, key=in_order)

    @cached_property
    def verdicts(self) -> list[Verdict]:
        """The goals, judged on the last run."""
        return [verdict for goal in self.goals for verdict in goal.verdicts(self.runs[-1], self.resamples[-1])]

    def effect(self, index: int, metric: str, value: Value | None = None) -> Effect | None:
        """How the run at ``index`` differs from the first. None without resamples."""
        return paired_effect(metric, self._samples(0, metric, value), self._samples(index, metric, value))

    def unserved(self, index: int) -> int:
        """The jobs that never started or were stopped, on the unchanged trace and in all resamples together."""
        return sum(each.whole.unserved for each in (self.runs[index], *self.resamples[index]))

    def best(self, metric: str) -> int | None:
        """The index of the run that is clearly the best in ``metric`` across the resamples, and not by a false gain."""
        indexes = range(len(self.runs))
        best = clearly_best(metric, [self._samples(index, metric, None) for index in indexes])
        if best is None:
            return None
        if "utilisation" in metric:  # GPUs that are held, or whose work is thrown away, count as used
            waste = [sum(run.metric(part) or 0 for part in ("gpu_held", "gpu_lost")) for run in self.runs]
            return best if waste[best] == min(waste) else None
        serves_fewer = self.unserved(best) > min(map(self.unserved, indexes))  # which lightens its load
        return None if serves_fewer and metric_named(metric).unit != "count" else best

    def _samples(self, index: int, metric: str, value: Value | None) -> list[float | None]:
        return [each.metric(metric, value) for each in self.resamples[index]]
