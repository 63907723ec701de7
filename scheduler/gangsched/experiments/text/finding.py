"""The few sentences that open a comparison, in a terminal, in a comment and in the report.

They give the verdict, what changed in this history, who loses, and whether other days would agree, in that order.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple, TypedDict

from gangsched.experiments.judging.effects import NEGLIGIBLE_SECONDS
from gangsched.experiments.judging.losers import RowChanges
from gangsched.experiments.judging.metrics import HEADLINE, shown
from gangsched.experiments.judging.outcome import Outcome
from gangsched.experiments.text import unserved
from gangsched.experiments.text.effect_text import other_days_text, percent_text, size_warning
from gangsched.experiments.text.lost_work import lost_work_sentence
from gangsched.experiments.text.opening import check_sentences, ranking_sentence
from gangsched.experiments.text.wording import MOST_RUNS_NAMED, as_sentence, joined
from gangsched.replay.results.estimated import Estimated
from gangsched.replay.results.tables import Row

_USUAL_LENGTH = 6
_MOST_RUNS_DISCUSSED = 2
"""For how many of the later runs the finding itself has a sentence of each sort."""


class Finding(TypedDict):
    """What a comparison shows about ``metric``. ``winner`` is the run that is clearly better than each other one.

    ``sentences`` stand above the tables, and the first is the verdict. ``details`` stand below them.
    """

    metric: str
    winner: str | None
    sentences: list[str]
    details: list[str]


class _Sentence(NamedTuple):
    """One that is not ``is_needed`` moves to the details if the finding is long enough without it."""

    text: str
    is_needed: bool = True


def finding(outcome: Outcome, recorded: Row | None, estimated: Estimated | None = None) -> Finding:
    """Give the verdict, and the facts that a reader needs to trust it or to doubt it."""
    rows, best = RowChanges(outcome), outcome.best(HEADLINE)
    of_estimates = "" if estimated is None else estimated.sentence()
    every = [
        *_verdict(outcome, rows),
        *_what_changed(outcome),
        *_who_loses(outcome, rows),
        *_other_days(outcome),
    ]
    sentences, details = _split([each for each in every if each.text])
    if of_estimates and len(sentences) < _USUAL_LENGTH:  # it also stands under "Not judged"
        sentences.append(of_estimates)
    if recorded is not None:
        whose = ", for the jobs that had started" if of_estimates else ""
        details.append(f"The trace recorded a mean wait of {shown(recorded['wait_mean'], 'seconds')}{whose}.")
    details += filter(None, [rows.other_losers_sentence()])
    winner = None if best is None else outcome.names[best]
    return {"metric": HEADLINE, "winner": winner, "sentences": sentences, "details": details}


def _split(every: Sequence[_Sentence]) -> tuple[list[str], list[str]]:
    """The sentences of the finding, and the details. The earliest optional ones fill the places that are left."""
    places_left = _USUAL_LENGTH - sum(each.is_needed for each in every)
    sentences, details = list[str](), list[str]()
    for each in every:
        (sentences if each.is_needed or places_left > 0 else details).append(each.text)
        places_left -= not each.is_needed
    return sentences, details


def _has_jobs(outcome: Outcome) -> bool:
    return any(run.metric(HEADLINE) is not None for run in outcome.runs)


def _verdict(outcome: Outcome, rows: RowChanges) -> Iterator[_Sentence]:
    if outcome.goals:
        yield from map(_Sentence, check_sentences(outcome, rows))
    elif len(outcome.runs) > 1 and _has_jobs(outcome):
        yield _Sentence(ranking_sentence(outcome, rows))


def _what_changed(outcome: Outcome) -> Iterator[_Sentence]:
    if not _has_jobs(outcome):
        yield _Sentence("No job arrived.")
        return
    yield _Sentence(f"In this history, the mean time queued {_means(outcome)}.")
    for index in outcome.changed_runs:
        yield _Sentence(_opposite_maximum(outcome, index), is_needed=False)
    yield _Sentence(lost_work_sentence(outcome))


def _means(outcome: Outcome) -> str:
    means, labels = [run.metric(HEADLINE) for run in outcome.runs], outcome.labels
    texts = [shown(mean, "seconds") for mean in means]
    if len(set(texts)) == 1:
        return f"is {texts[0]} under {joined(labels) if len(labels) <= MOST_RUNS_NAMED else 'all of them'}"
    if len(means) > MOST_RUNS_NAMED:
        known = [mean for mean in means if mean is not None]
        return f"is between {shown(min(known), 'seconds')} and {shown(max(known), 'seconds')}"
    parts = [
        f"{'unknown' if mean is None else text} under {label}{_percent(means[0], mean)}"
        for mean, text, label in zip(means, texts, labels, strict=True)
    ]
    return f"goes from {parts[0]} to {parts[1]}" if len(parts) == 2 and None not in means else f"is {joined(parts)}"


def _percent(before: float | None, after: float | None) -> str:
    text = percent_text(before or 0, after or 0)
    return f" ({text})" if text else ""


def _opposite_maximum(outcome: Outcome, index: int) -> str:
    """A sentence on the longest time queued if it moves against the mean, which is how starvation shows."""
    pair = outcome.pair(index)
    (old_mean, new_mean), (before, after) = pair.values(HEADLINE), pair.values("queued_max")
    if old_mean is None or new_mean is None or before is None or after is None or pair.newly_unserved:
        return ""
    changes = new_mean - old_mean, after - before
    if min(changes) >= -NEGLIGIBLE_SECONDS or max(changes) <= NEGLIGIBLE_SECONDS:
        return ""
    times = f"from {shown(before, 'seconds')} to {shown(after, 'seconds')}{_percent(before, after)}"
    scope = ", if jobs that are stuck in both runs are left out" if pair.stuck_in_both else ""
    return f"Under {outcome.labels[index]}, the maximum moves the other way, {times}{scope}."


def _who_loses(outcome: Outcome, rows: RowChanges) -> Iterator[_Sentence]:
    stuck = filter(None, (unserved.newly_unserved_sentence(outcome, index) for index in outcome.changed_runs))
    yield from (_Sentence(text, at < _MOST_RUNS_DISCUSSED) for at, text in enumerate(stuck))
    yield _Sentence(rows.loser_sentence())
    yield _Sentence(unserved.always_unserved_sentence(outcome))
    yield _Sentence(unserved.newly_served_sentence(outcome))
    yield _Sentence(rows.gainer_sentence(), is_needed=False)


def _other_days(outcome: Outcome) -> Iterator[_Sentence]:
    if len(outcome.runs) < 2 or not _has_jobs(outcome):
        return
    if not outcome.seed_count:
        yield _Sentence(
            "One replay cannot tell whether other days would agree. To find out, run compare on a trace with --seeds 8."
        )
        return
    effects = {index: outcome.effect(index, HEADLINE) for index in outcome.changed_runs}
    for at, (index, effect) in enumerate(effects.items()):
        if effect is None:
            clause = f"no resample has jobs under both {outcome.labels[index]} and {outcome.labels[0]}"
        else:
            clause = other_days_text(effect)
        whose = f" under {outcome.labels[index]}" if len(outcome.runs) > 2 else ""
        subject = f"for all jobs{whose}, " if whose or outcome.named_values else ""
        yield _Sentence(as_sentence(subject + clause), at < _MOST_RUNS_DISCUSSED)
    yield _Sentence(unserved.resamples_sentence(outcome), is_needed=False)
    yield _Sentence(size_warning(filter(None, effects.values())))
