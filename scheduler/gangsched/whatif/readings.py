"""Runs a trial under each reading of the fields whose writer is unknown, and refuses if the verdict depends on it."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from copy import copy

from attrs import evolve

from gangsched.documents.errors import invalid, printable
from gangsched.manifests.dumps.facts import Facts
from gangsched.manifests.dumps.fields_of_others import covers_settings
from gangsched.manifests.reading.own_annotations import ROLLED_OUT_KINDS
from gangsched.manifests.reading.sources import reading_each_once
from gangsched.whatif.finished_pods import FinishedPods
from gangsched.whatif.new_templates import READING_WITHOUT, Reading
from gangsched.whatif.result import WhatIf
from gangsched.whatif.trial import Trial, run_trial
from gangsched.why.model import Simulator
from gangsched.why.wording import listed
from gangsched_framework.errors import InputError


def answer(trial: Trial, unchanged: Simulator, changed: Simulator, finished: FinishedPods) -> WhatIf:
    """Like ``run_trial``, but raise InputError if the verdict depends on who wrote a field, and no record tells that.

    The likelier reading alone would not do, because it passes some rollouts that get stuck.
    """
    if not (trial.add and _has_service_without_record(changed)):
        return run_trial(trial, unchanged, changed, finished)
    spare_unchanged = unchanged.fork()
    spare_changed = changed.fork()
    with reading_each_once():
        result = run_trial(trial, unchanged, changed, copy(finished))
        for reading in _other_readings(result._doubts):
            other_trial = evolve(trial, reading=reading)
            other = run_trial(other_trial, spare_unchanged.fork(), spare_changed.fork(), copy(finished))
            if other._gist != result._gist:
                raise _refusal(result._doubts)
    return result


def _has_service_without_record(engine: Simulator) -> bool:
    facts = Facts(engine.decoder.context.facts)
    records = (facts.fields_of_others(key) for kind in ROLLED_OUT_KINDS for key in facts.keys(kind))
    return not all(map(covers_settings, records))


def _other_readings(doubts: Mapping[str, Sequence[str]]) -> list[Reading]:
    """Each reading of the templates that can differ, with and without each setting that is in doubt."""
    of_templates = [[part for part in parts if not _without(part)] for parts in doubts.values()]
    readings = [Reading.ADDED]
    if any(of_templates):
        readings.append(Reading.REMOVED)
    if any(len(parts) > 1 for parts in of_templates):
        readings.append(Reading.MIXED)
    of_settings = (_without(part) for parts in doubts.values() for part in parts)
    for removed in dict.fromkeys(filter(None, of_settings)):
        readings += [reading | removed for reading in readings]
    return readings[1:]


def _without(part: str) -> Reading | None:
    """The reading that removes this part, if it belongs to a setting."""
    return READING_WITHOUT.get(part.partition(".")[0])


def _refusal(doubts: Mapping[str, Sequence[str]]) -> InputError:
    parts = dict.fromkeys(printable(part) for parts in doubts.values() for part in parts)
    return invalid(
        f"only the cluster's workload has {listed(parts)}, and the answer depends on whether you have removed that or "
        "others have added it; the input does not record who wrote it, so take the input again with kubectl get "
        "--show-managed-fields, or with gangsched dump if an earlier release of that has written it",
        label=listed(doubts),
    )
