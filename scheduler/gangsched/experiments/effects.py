"""The effect of a change on a metric, from pairs of runs on the same resamples."""

from __future__ import annotations

import math
from collections.abc import Sequence
from statistics import fmean
from typing import Literal, TypedDict

from gangsched.experiments.intervals import mean_and_margin
from gangsched.experiments.metrics import Unit, metric_named, shown

NEGLIGIBLE_SECONDS = 2
"""A scheduler's own timers cause differences up to this, such as the second until Volcano's next session."""


class Effect(TypedDict):
    """How one run differs from another over ``n`` resamples. ``direction`` is None without a clear difference."""

    metric: str
    n: int
    kind: Literal["ratio", "difference"]
    estimate: float
    ci_low: float | None
    ci_high: float | None
    less_in: int
    more_in: int
    direction: Literal["less", "more"] | None


def paired_effect(metric: str, before: Sequence[float | None], after: Sequence[float | None]) -> Effect | None:
    """The geometric mean of after / before, with Student's t on the logarithms. None if no resample has both values.

    Waits differ far more between resamples than between policies, and by a factor rather than by an amount. Ratios
    of pairs cancel that out. A 0 has no logarithm, so then the effect is the mean difference.
    """
    pairs = [(old, new) for old, new in zip(before, after, strict=True) if old is not None and new is not None]
    if not pairs:
        return None
    is_ratio = all(old > 0 and new > 0 for old, new in pairs)
    mean, margin = mean_and_margin([math.log(new / old) if is_ratio else new - old for old, new in pairs])

    def unscaled(change: float) -> float:
        return round(math.exp(change) if is_ratio else change, 6)

    is_time = metric_named(metric).unit == "seconds"
    is_negligible = is_time and fmean(abs(new - old) for old, new in pairs) <= NEGLIGIBLE_SECONDS
    is_clear = margin is not None and abs(mean) > margin and not is_negligible
    return {
        "metric": metric,
        "n": len(pairs),
        "kind": "ratio" if is_ratio else "difference",
        "estimate": unscaled(mean),
        "ci_low": None if margin is None else unscaled(mean - margin),
        "ci_high": None if margin is None else unscaled(mean + margin),
        "less_in": sum(new < old for old, new in pairs),
        "more_in": sum(new > old for old, new in pairs),
        "direction": ("less" if mean < 0 else "more") if is_clear else None,
    }


def clearly_best(metric: str, samples: Sequence[Sequence[float | None]]) -> int | None:
    """The index of the run that is clearly better than each other one. ``samples`` has each run's resamples."""
    better = {"least": "less", "most": "more", None: None}[metric_named(metric).best]
    for index, own in enumerate(samples):
        effects = [paired_effect(metric, other, own) for at, other in enumerate(samples) if at != index]
        if better and effects and all(each is not None and each["direction"] == better for each in effects):
            return index
    return None


def change_text(effect: Effect) -> str:
    """``21% less``, ``5m more`` or ``no clear difference``."""
    return "no clear difference" if effect["direction"] is None else " ".join(_amount(effect, effect["estimate"]))


def evidence_text(effect: Effect) -> str:
    """``95%: 9% to 32% less; less in 8 of 8 resamples``."""
    low, high, count = effect["ci_low"], effect["ci_high"], effect["n"]
    if low is None or high is None:
        return "one resample gives no interval"
    if not effect["less_in"] and not effect["more_in"]:
        return f"equal in all {count:,} resamples"
    (least, below), (most, above) = _amount(effect, low), _amount(effect, high)
    if below != above:
        interval = f"{least} {below} to {most} {above}"
    else:
        interval = f"{most} to {least} less" if below == "less" else f"{least} to {most} more"
    if below == above and effect["direction"] is None:
        interval += f", but at most {NEGLIGIBLE_SECONDS}s"
    word = _amount(effect, effect["estimate"])[1]
    return f"95%: {interval}; {word} in {effect['less_in' if word == 'less' else 'more_in']:,} of {count:,} resamples"


def _amount(effect: Effect, value: float) -> tuple[str, str]:
    """The size of a change, and ``less`` or ``more``."""
    change = value - 1 if effect["kind"] == "ratio" else value
    word = "less" if change < 0 else "more"
    if effect["kind"] == "difference":
        unit: Unit = metric_named(effect["metric"]).unit
        return shown(abs(change), unit), word
    rounding_misleads = 0 < abs(change) < 0.01 or -1 < change < -0.99
    return f"{abs(change):,.{int(rounding_misleads)}%}", word
