"""The words for an effect."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from gangsched.experiments.effects import LEAST_DAYS, NEGLIGIBLE_SECONDS, Effect
from gangsched.experiments.metrics import metric_named, shown


def change_text(effect: Effect) -> str:
    """``21% less`` or ``5m more``, on the unchanged trace; or ``no clear difference``."""
    if effect["direction"] is None or effect["on_trace"] is None:
        return "no clear difference"
    return " ".join(_amount(effect, effect["on_trace"]))


def evidence_text(effect: Effect) -> str:
    """``95%: 9% to 32% less; less in 8 of 8 resamples``. Without an interval, the range of the resamples."""
    low, high, count = effect["ci_low"], effect["ci_high"], effect["n"]
    if not effect["less_in"] and not effect["more_in"] and low == high:
        return f"equal in all {count:,} resamples" if count > 1 else "equal in the one resample"
    if low is None or high is None:
        resamples = f"{count:,} resample{'s' * (count > 1)}"
        return f"{_range(effect, effect['range_low'], effect['range_high'])} in {resamples} of this history alone"
    interval = _range(effect, low, high)
    if effect["direction"] is None and effect["needs"] is None and not low <= _neutral(effect) <= high:
        interval += f", but at most {NEGLIGIBLE_SECONDS}s"
    word = _amount(effect, effect["estimate"])[1]
    return f"95%: {interval}; {word} in {effect['less_in' if word == 'less' else 'more_in']:,} of {count:,} resamples"


def advice(effects: Iterable[Effect]) -> Iterator[str]:
    """What would make the unclear ones of these effects clear."""
    unclear = [effect for effect in effects if effect["needs"] is not None]
    if short := [effect["days"] for effect in unclear if effect["days"] < LEAST_DAYS]:
        days = min(short) or "at most 1"  # without its only day, a run has no value, so that day is not counted
        yield f"An interval needs jobs on {LEAST_DAYS} whole days, and these runs have {days}."
        yield "More days would help, and more seeds would not."
    elif any(effect["n"] < 2 for effect in unclear):
        yield "An interval needs at least 2 seeds."
    elif any(effect["needs"] == "days" for effect in unclear):
        yield "More days would help to tell, and more seeds would not."
    elif unclear:
        yield "The days agree, so more seeds may help to tell."


def _range(effect: Effect, low: float, high: float) -> str:
    (least, below), (most, above) = _amount(effect, low), _amount(effect, high)
    if below != above:
        return f"{least} {below} to {most} {above}"
    if least == most:
        return f"{least} {below}"
    return f"{most} to {least} less" if below == "less" else f"{least} to {most} more"


def _neutral(effect: Effect) -> int:
    return 1 if effect["kind"] == "ratio" else 0


def _amount(effect: Effect, value: float) -> tuple[str, str]:
    """The size of a change, and ``less`` or ``more``."""
    change = value - _neutral(effect)
    word = "less" if change < 0 else "more"
    if effect["kind"] == "difference":
        return shown(abs(change), metric_named(effect["metric"]).unit), word
    if change > 100:  # a wide interval of a ratio grows fast, and its digits say nothing
        return "over 10,000%", word
    rounding_misleads = 0 < abs(change) < 0.01 or -1 < change < -0.99
    return f"{abs(change):,.{int(rounding_misleads)}%}", word
