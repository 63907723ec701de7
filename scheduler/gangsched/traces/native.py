"""The native trace: a header line, then one event a line."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from contextlib import suppress
from itertools import tee
from typing import Any, NoReturn

from gangsched.documents.errors import describe, found, invalid, missing, printable, unknown_field
from gangsched.manifests import Decoder, Defaults
from gangsched.manifests.dumps.dropped import dropped_in, note_dropped
from gangsched.manifests.dumps.facts import text_at
from gangsched.manifests.dumps.snapshots import is_snapshot_item
from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.own_annotations import ONLY_RULES
from gangsched.manifests.workloads.built_in import BUILT_IN
from gangsched.manifests.workloads.registry import WorkloadKinds
from gangsched.notes import as_warning
from gangsched.traces.annotations import duration_of
from gangsched.traces.events import CLUSTER_WIDE, Identity, TraceEvent, TraceHeader
from gangsched.traces.held_jobs import HeldJobs
from gangsched.traces.history import as_submitted
from gangsched.traces.listed_workloads import is_kueues_workload, is_listed_workload, workload_event
from gangsched.traces.native_objects import NativeObjects, identity_in
from gangsched.traces.owners import with_submission
from gangsched.traces.pod_work import Evidence
from gangsched.traces.reading import TraceText
from gangsched.traces.timeline import Assumptions
from gangsched.traces.times import parse_seconds
from gangsched.traces.waiting_groups import WaitingGroups
from gangsched_framework.errors import GangschedError, InputError
from gangsched_framework.objects import Pod

VERSION = 1
_HEADER_FIELDS = ("gangsched_trace", "name", "start", "config", "feature_gates", "recorded")
_VERBS = ("add", "update", "delete")
_EVENT_FIELDS = ("t", *_VERBS)
_IDENTITY_FIELDS = ("apiVersion", "kind", "namespace", "name")
_DEEPEST = 100
"""Levels of nesting of one line; no API object comes near it."""


class WrittenFloat(float):
    """A number with the digits it was written with, so that a time need not go through a float."""

    __slots__ = ("text",)
    text: str

    def __new__(cls, text: str) -> WrittenFloat:
        number = super().__new__(cls, text)
        number.text = text
        return number


class NativeTrace:
    """Reads a native trace. The header is read at once, events as they are asked for."""

    def __init__(self, text: TraceText, kinds: WorkloadKinds = BUILT_IN) -> None:
        self._text = text
        self._complaints = text.complaints
        line, header = text.first
        try:
            self._header = _header(parse_line(header))
            self._decoder = _decoder(self._header.start, kinds)
            self._decoder.context.has_cluster_pods = self._header.recorded
        except InputError as problem:
            raise self._complaints.at(line, problem) from None
        self._objects = NativeObjects(self._decoder, self._complaints, self._last_line_about)
        self._held = HeldJobs(self._decoder.context, self._complaints.tell)
        self._groups = WaitingGroups(self._complaints.tell)
        self.assumptions = Assumptions()
        self._end = 0
        self._lines: Iterator[tuple[int, str]] = iter(())
        self._last_named: dict[object, int] | None = None

    @property
    def header(self) -> TraceHeader:
        return self._header

    @property
    def decoder(self) -> Decoder:
        return self._decoder

    def sha256(self) -> str:
        return self._text.sha256()

    def events(self) -> Iterator[TraceEvent]:
        """Every event of the trace, except the bad ones that ``--lenient`` skips."""
        if self._header.recorded:  # a pod's last line says how long it runs, so a recording is read to its end first
            return iter(self._submitted(list(self._events_as_written())))
        return self._events_as_written()

    def _submitted(self, events: list[TraceEvent]) -> list[TraceEvent]:
        held, groups = self._held, self._groups
        for missing_pods in (held.missing_pods, groups.missing_pods):
            for time, line, pods in list(missing_pods(events)):
                events += self._unadmitted(time, line, pods)

        def awaits_admission(pod: Pod, stopped: int) -> bool:
            return held.awaits_admission(pod) or groups.awaits_admission(pod, stopped)

        evidence = Evidence(end=self._end, awaits_admission=awaits_admission)
        events = list(held.with_jobs(events))
        return as_submitted(events, self._complaints.tell, evidence, self.assumptions, held.as_submitted)

    def _unadmitted(self, time: int, line: int, pods: Iterator[Raw]) -> list[TraceEvent]:
        try:
            return [event for pod in pods for event in self._events_of(time, line, "add", pod)]
        except InputError as problem:
            self._complaints.warn(line, problem, "this job, which was never admitted, is left out")
            return []

    def _events_as_written(self) -> Iterator[TraceEvent]:
        last = 0
        self._lines = self._whole_lines() if self._header.recorded else self._text.rest()
        while (numbered := next(self._lines, None)) is not None:  # `_last_line_about` may replace the iterator
            line, text = numbered
            try:
                time, verb, body = _event(parse_line(text))
                if time < last:
                    raise invalid(
                        "this event is earlier than the one on the line above; sort the events by t, the field that "
                        "holds their time",
                        "t",
                    )
                events = list(self._events_of(time, line, verb, body))
                for event in events if self._header.recorded else ():
                    if isinstance(event.obj, Pod):
                        duration_of(event.identity, event.obj)  # raises here, where the line is known
            except GangschedError as problem:
                self._complaints.add(line, problem)
                continue
            last = self._end = time
            yield from events

    def _last_line_about(self, identity: object) -> int:
        """The last line that updates or deletes this pod or group, or 0.

        The first call reads ahead to the end of the trace, and so keeps the rest of its text in memory.
        """
        if self._last_named is None:
            self._lines, ahead = tee(self._lines)
            self._last_named = {named: number for number, text in ahead if (named := _pod_or_group_changed_by(text))}
        return self._last_named.get(identity, 0)

    def _whole_lines(self) -> Iterator[tuple[int, str]]:
        """The lines of a recording. The last one is dropped if it is incomplete, as after the recorder was killed."""
        lines = self._text.rest()
        if (last := next(lines, None)) is None:
            return
        for following in lines:
            yield last
            last = following
        try:
            parse_line(last[1])
        except InputError:
            place = f"{self._complaints.name}:{last[0]}"
            self._complaints.tell(
                as_warning(f"{place}: the recording was cut off in this line, so the replay leaves the line out")
            )
        else:
            yield last

    def _events_of(self, time: int, line: int, verb: str, body: Any) -> Iterator[TraceEvent]:
        if verb == "delete":
            identity = _identity(body)
            if self._header.recorded and is_kueues_workload(body):
                self._held.end(identity.namespace, identity.name)
            else:
                self._groups.delete(identity)
                yield from self._objects.delete(time, line, identity, text_at(body, "apiVersion"))
            return
        if not isinstance(body, Mapping):
            raise found(describe(body), "an object of the Kubernetes API", verb)
        if is_snapshot_item(body):
            note_dropped(self._decoder.context.facts, dropped_in(body))
            return
        if self._header.recorded and verb == "add" and is_kueues_workload(body):
            self._held.add(time, line, body)
            return
        kinds = self._decoder.context.kinds
        if self._header.recorded and verb == "add" and is_listed_workload(kinds, body):
            yield workload_event(kinds, time, line, body)
            if text_at(body, "metadata", "annotations", ONLY_RULES):
                return
        try:
            for event in self._objects.apply(time, line, body, update=verb == "update"):
                if self._header.recorded:
                    self._groups.note(event, body)
                    event = with_submission(event, body, kinds)
                yield event
        except InputError as problem:
            raise problem.under(verb) from None


def _pod_or_group_changed_by(text: str) -> Identity | None:
    """A bad line gives None. It is reported when its turn comes."""
    if '"Pod"' in text or '"PodGroup"' in text:
        with suppress(InputError):
            _, verb, body = _event(parse_line(text))
            if verb != "add" and isinstance(body, Mapping):
                return _identity(body) if verb == "delete" else identity_in(body)
    return None


def parse_line(text: str) -> Any:
    """The JSON value of a line. Raises InputError: no JSON, a key twice, NaN, absurd numbers or nesting."""
    try:
        value = json.loads(text, parse_float=WrittenFloat, parse_constant=_refuse, object_pairs_hook=without_twins)
    except json.JSONDecodeError as problem:
        raise invalid(
            f"found no JSON at column {problem.colno} ({problem.msg}), but expected one JSON object"
        ) from None
    except RecursionError:
        raise _too_deep() from None
    except ValueError:  # an integer of thousands of digits
        raise found("a number of thousands of digits", "a number that fits in 64 bits") from None
    if not isinstance(value, Mapping):
        raise found(describe(value), "one JSON object")
    if text.count("{") + text.count("[") > _DEEPEST:
        _measure_depth(value)
    if "\\u" in text:
        _check_unicode(value)
    return value


def _refuse(name: str) -> NoReturn:
    raise found(name, "finite numbers")


def without_twins(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    result = dict(pairs)
    if len(result) < len(pairs):
        seen: dict[str, None] = {}
        for key, _ in pairs:
            if key in seen:
                raise invalid(
                    f'found the key "{printable(key)}" twice; remove one, because a JSON object may have each key '
                    "only once"
                )
            seen[key] = None
    return result


def _measure_depth(value: Any) -> None:
    level, depth = [value], 0
    while level:
        depth += 1
        if depth > _DEEPEST:
            raise _too_deep()
        level = [
            item
            for parent in level
            for item in (parent.values() if isinstance(parent, dict) else parent)
            if isinstance(item, dict | list)
        ]


def _check_unicode(value: Any) -> None:
    """Reject a lone surrogate such as ``\\ud800``. JSON can express it, but it is not valid Unicode."""
    try:
        json.dumps(value, ensure_ascii=False).encode("utf-8")
    except UnicodeEncodeError:
        raise found("half a surrogate pair", "Unicode text") from None


def _too_deep() -> InputError:
    return found("JSON nested too deeply", f"at most {_DEEPEST} levels")


# --- the header -----------------------------------------------------------------------------------------------------


def _header(value: Mapping[str, Any]) -> TraceHeader:
    if "gangsched_trace" not in value:
        raise missing("gangsched_trace", f'a header line like {{"gangsched_trace": {VERSION}, "name": "…"}}')
    version = value["gangsched_trace"]
    if version != VERSION or not isinstance(version, int) or isinstance(version, bool):
        raise found(f"version {describe(version)}", f"version {VERSION}", "gangsched_trace")
    _known_fields(value, "the header", _HEADER_FIELDS)
    gates = _typed(value, "feature_gates", dict, "an object of gate names and true or false", {})
    for name, on in gates.items():
        if not isinstance(on, bool):
            raise found(describe(on), "true or false").under("feature_gates", name)
    return TraceHeader(
        "native",
        _typed(value, "name", str, "text", ""),
        _typed(value, "start", str, "a time such as 2026-01-01T00:00:00Z", ""),
        _typed(value, "config", dict, "a KubeSchedulerConfiguration", None),
        gates,
        _typed(value, "recorded", bool, "true or false", False),
    )


def _typed(value: Mapping[str, Any], name: str, kind: type, allowed: str, default: Any) -> Any:
    item = value.get(name, default)
    if item is not default and not isinstance(item, kind):
        raise found(describe(item), allowed).under(name)
    return item


def _decoder(start: str, kinds: WorkloadKinds) -> Decoder:
    if not start:
        return Decoder(kinds=kinds)
    try:
        return Decoder(Defaults(start=start), kinds=kinds)
    except InputError as problem:
        raise problem.under("start") from None


# --- events ---------------------------------------------------------------------------------------------------------


def _event(value: Mapping[str, Any]) -> tuple[int, str, Any]:
    """(time, verb, body) of one line."""
    _known_fields(value, "an event", _EVENT_FIELDS)
    verbs = [verb for verb in _VERBS if verb in value]
    if len(verbs) != 1:
        raise found(" and ".join(verbs) or "no verb", f"exactly one of {', '.join(_VERBS)}")
    if "t" not in value:
        raise missing("t", "the seconds since the start of the trace")
    return _time(value["t"]), verbs[0], value[verbs[0]]


def _time(value: Any) -> int:
    if isinstance(value, bool) or not isinstance(value, int | WrittenFloat):
        raise found(describe(value), "a number of seconds", "t")
    try:
        return parse_seconds(value.text if isinstance(value, WrittenFloat) else str(value))
    except ValueError as problem:
        raise found(describe(value), f"seconds since the start of the trace ({problem})", "t") from None


def _identity(body: Any) -> Identity:
    if not isinstance(body, Mapping):
        raise found(describe(body), "an object with kind, namespace and name", "delete")
    try:
        _known_fields(body, "a deletion", _IDENTITY_FIELDS)
        kind, name = _word(body, "kind"), _word(body, "name")
        namespace = "" if kind in CLUSTER_WIDE else _word(body, "namespace") if "namespace" in body else "default"
    except InputError as problem:
        raise problem.under("delete") from None
    return Identity(kind, namespace, name)


def _word(body: Mapping[str, Any], name: str) -> str:
    value = body.get(name)
    if not isinstance(value, str) or not value:
        raise found(describe(value) if name in body else "nothing", "text").under(name)
    return value


def _known_fields(value: Mapping[str, Any], owner: str, known: tuple[str, ...]) -> None:
    for name in value:
        if name not in known:
            raise unknown_field(name, owner, known)
