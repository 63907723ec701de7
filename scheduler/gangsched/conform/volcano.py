"""Compares the engine's sessions with recordings of Volcano's."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from attrs import evolve

from gangsched.conform.compare import broken
from gangsched.conform.records import Record
from gangsched.conform.scenario import Difference, Outcome, Scenario
from gangsched.conform.volcano_player import VolcanoPlayer
from gangsched.conform.volcano_quirks import DEPARTURES, stale_heap_may_explain
from gangsched_framework.errors import ConfigurationError, GangschedError

TOLERANCE = 1e-9
"""Numbers count as equal up to this relative difference."""

_OPENING = ("open", "orders")
_WHOLE = (*_OPENING, "probes", "enqueue", "binds", "evicts", "pipelined", "tasks", "nodes", "end", "podGroups")


def play(scenario: Scenario, *, state_only: bool = False, oracle: bool = False) -> Outcome:
    """Play one Volcano recording. If it cannot be read or played, only this scenario fails."""
    if "unreadable" in scenario.document:
        return Outcome(scenario.name, scenario.where, "failed", reason=scenario.document["unreadable"])
    try:
        found, note = compare(scenario, state_only=state_only, oracle=oracle)
        quirks = _explaining_quirks(scenario, found) if found and not state_only else []
    except Exception as problem:
        return Outcome(scenario.name, scenario.where, "failed", (broken(problem),), "the record cannot be played")
    if quirks:
        reason = "; ".join(DEPARTURES[quirk] for quirk in quirks)
        return Outcome(scenario.name, scenario.where, "passed", tuple(found), reason, differs=True)
    return Outcome(scenario.name, scenario.where, "failed" if found else "passed", tuple(found), note)


def _explaining_quirks(scenario: Scenario, found: list[Difference]) -> list[str]:
    """The quirks that explain the record's differences. A quirk's label is not enough; each is checked."""
    listed = [quirk for quirk in DEPARTURES if quirk in (scenario.document.get("quirks") or ())]
    # A recording has the label S20 only if scores or pod counts were affected. It lacks the label if a Bound victim
    # merely became Running, so also try S20 when a pod is Bound.
    pods = scenario.document["scenario"].get("pods") or ()
    if "S20" in listed or any(pod.get("node") and pod.get("phase", "Pending") == "Pending" for pod in pods):
        left, _ = compare(scenario, imitate_s20=True)
        if not left:
            return ["S20"]
        found = left if "S20" in listed else found
    if scenario.document.get("orderFree") is False and not compare(scenario, one_order=True)[0]:
        return ["order"]
    sessions = scenario.document["result"].get("sessions")
    return listed if "S13" in listed and stale_heap_may_explain(sessions, found) else []


def compare(
    scenario: Scenario,
    *,
    state_only: bool = False,
    oracle: bool = False,
    imitate_s20: bool = False,
    one_order: bool = False,
) -> tuple[list[Difference], str]:
    """The differences of the first session that has any, and a note on what was not compared."""
    given, result = scenario.document["scenario"], scenario.document["result"]
    try:
        player = VolcanoPlayer(given, oracle=oracle, imitate_s20=imitate_s20, one_order=one_order)
    except ConfigurationError as refusal:
        return ([] if "confError" in result else [Difference(None, "confError", None, str(refusal))]), ""
    recorded, note = result.get("sessions") or [], ""
    for step in range(1 if state_only else max(given.get("sessions") or 1, len(recorded))):
        try:
            got = player.play(step + 1)
        except GangschedError:
            if "panic" in result and step == len(recorded):  # where Volcano crashes, the input is refused
                break
            raise
        if step == len(recorded):
            return [Difference(step, "sessions", result.get("panic") or result.get("confError"), "a session")], note
        expected = _comparable(recorded[step], got)
        if "queues" not in got["orders"]:
            note = "the order of queues is not compared: their comparison runs in a circle"
        fields = _OPENING if state_only else _WHOLE
        found = [each for name in fields for each in _differ(expected.get(name) or {}, got.get(name) or {}, name)]
        if found:
            return [evolve(each, step=None if state_only else step) for each in found], note
    return [], note


def _comparable(recorded: Record, got: Record) -> Record:
    """The recording without the wording of conditions, and without state that only one side can have."""
    expected = {**recorded, "enqueue": (recorded.get("actions") or {}).get("enqueue")}
    expected["orders"] = dict(recorded["orders"])
    if "queues" not in got["orders"] or expected["orders"].get("queues") is None:
        expected["orders"]["queues"] = got["orders"].get("queues", 0)
    for name in ("open", "end"):  # for a broken hierarchy, Volcano records partial sums
        expected[name] = {k: v for k, v in (recorded.get(name) or {}).items() if k != "capacity" or k in got[name]}
    expected["podGroups"] = {
        name: {**status, "conditions": [{**each, "message": 0} for each in status.get("conditions") or ()]}
        for name, status in (recorded.get("podGroups") or {}).items()
    }
    return expected


def _differ(expected: Any, got: Any, path: str) -> Iterator[Difference]:
    if isinstance(expected, Mapping) and isinstance(got, Mapping):
        for key in dict.fromkeys((*expected, *got)):
            if key == "guarantee" and key not in expected:
                continue  # Proportion's is not recorded
            yield from _differ(expected.get(key, 0), got.get(key, 0), f"{path}.{key}")
    elif _objects(expected) and _objects(got) and len(expected) == len(got):
        for index, (one, other) in enumerate(zip(expected, got, strict=True)):
            yield from _differ(one, other, f"{path}[{index}]")
    elif not _same(expected, got):
        yield Difference(None, path, expected, got)


def _objects(value: Any) -> bool:
    return isinstance(value, Sequence) and all(isinstance(item, Mapping) for item in value)


def _same(expected: Any, got: Any) -> bool:
    if isinstance(expected, bool) or isinstance(got, bool) or not isinstance(expected, int | float):
        return bool(expected == got)
    return isinstance(got, int | float) and math.isclose(expected, got, rel_tol=TOLERANCE)
