"""Plain manifests as a trace, in which every object arrives at time 0."""

from __future__ import annotations

import re
from collections.abc import Iterator
from copy import deepcopy
from io import BytesIO

from gangsched.documents import yaml_lines
from gangsched.documents.columns import listed
from gangsched.documents.errors import describe, found, printable
from gangsched.manifests import Decoder, read_files
from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.kinds import class_kinds
from gangsched.manifests.reading.lists import flattened, list_item
from gangsched.manifests.reading.sources import Source, source_of
from gangsched.manifests.reading.unchecked import dig, text_at
from gangsched.manifests.reading.uncreated import expand_apart
from gangsched.manifests.workloads.registry import WorkloadKinds
from gangsched.traces.events import TraceEvent
from gangsched.traces.lists.list_text import ListText
from gangsched.traces.native.event_forms import as_json, first_keys
from gangsched.traces.native.trace import NativeTrace
from gangsched.traces.reading import TraceText
from gangsched_framework.durations import DURATION
from gangsched_framework.errors import InputError
from gangsched_framework.objects import Pod

_FIRST_KEYS = ("apiVersion", "kind", "metadata", "spec", "status", "data", "description", "globalDefault", "value")
_DATE_OR_WATCH = re.compile(
    r"""(creationTimestamp|lastTransitionTime)["']?\s*:\s*["']?\d|\btype["']?\s*:\s*["']?ADDED\b"""
)
_PARTS_OF_JOBS = ("Pod", "PodGroup", "CompositePodGroup")
_CLAIMS = ("PersistentVolumeClaim", "ResourceClaim")


def begins_with_manifest(text: TraceText) -> bool:
    keys = first_keys(text)
    return "apiVersion" in keys and "kind" in keys and keys[0] in _FIRST_KEYS


def is_undated(text: ListText) -> bool:
    """Whether no object has a time that a cluster writes, so that the text cannot be a history."""
    return not _DATE_OR_WATCH.search(text.content)


def is_about_a_class(problem: InputError) -> bool:
    """Whether the fault is in a field that names a class. Another input may define that class."""
    return not {"priorityClassName", "runtimeClassName", "runtimeRef"}.isdisjoint(problem.path)


class PlainManifests(NativeTrace):
    """An event trace that adds each manifest at time 0. Jobs keep the order of the file. Raises InputError."""

    def __init__(self, text: ListText, kinds: WorkloadKinds) -> None:
        super().__init__(TraceText(text.complaints, BytesIO(b'{"gangsched_trace": 1}')), kinds)
        content = text.content
        if content.startswith("["):  # `jq -s` makes an array
            content = f'{{"apiVersion": "v1", "kind": "List", "items": {content}}}'
        self._sha256, self._source = text.sha256, source_of(text.complaints.name, content)
        manifests = sorted(_with_lines(self._source), key=lambda each: _rank(each[1], kinds))
        if not any(_is_job(manifest, kinds) for _, manifest in manifests):
            expected = "workloads or pods; give nodes to --nodes, queues to --queues and a configuration to --config"
            others = listed(dict.fromkeys(printable(text_at(each, "kind")) for _, each in manifests))
            what = f"only objects of kind {others}" if manifests else "no object"
            raise text.complaints.at(0, found(what, expected))
        events = ((line, {"t": 0, "add": self._with_timed_pods(each)}) for line, each in manifests)
        self._lines = ((line, as_json(event, text.complaints.place(line))) for line, event in events)

    def sha256(self) -> str:
        return self._sha256()

    def events(self) -> Iterator[TraceEvent]:
        if not self._complaints.lenient:
            self._check()
        return super().events()

    def _with_timed_pods(self, manifest: Raw) -> Raw:
        """Move a workload's duration to its pod template, if it has no group to take it and all its pods run at once.

        An event trace can end such a workload by deleting it, but here it would run for ever.
        """
        own, template = dig(manifest, "metadata", "annotations"), dig(manifest, "spec", "template")
        if not (text_at(own, DURATION) and dig(template, "spec", "containers") and self._is_groupless(manifest)):
            return manifest
        timed = deepcopy(dict(manifest))
        of_pods = timed["spec"]["template"]["metadata"] = {**(dig(template, "metadata") or {})}
        timed["metadata"]["annotations"] = {key: text for key, text in own.items() if key != DURATION}
        of_pods["annotations"] = {DURATION: own[DURATION], **(of_pods.get("annotations") or {})}
        return timed

    def _is_groupless(self, manifest: Raw) -> bool:
        """Whether the workload creates only pods without a group, and none later."""
        try:
            made = list(expand_apart(self.decoder.context, manifest, strict=False))
        except InputError:  # its event reports the fault
            return False
        has_later_pods = (dig(manifest, "spec", "completions") or 0) > len(made)
        return bool(made) and not has_later_pods and all(isinstance(each, Pod) and not each.group_name for each in made)

    def _check(self) -> None:
        """Refuse what ``gangsched run`` refuses. An event trace only warns of some faults, for its older files."""
        context = self.decoder.context
        decoder = Decoder(context.defaults, kinds=context.kinds)
        decoder.heed_gates(context.gates)
        decoder.context.operator_gangs = context.operator_gangs
        try:
            read_files([], first=[self._source], decoder=decoder)
        except InputError as problem:
            if not is_about_a_class(problem):  # the file of --queues may have that class
                raise


def _is_job(manifest: Raw, kinds: WorkloadKinds) -> bool:
    return manifest.get("kind") in _PARTS_OF_JOBS or kinds.expands(manifest)


def _rank(manifest: Raw, kinds: WorkloadKinds) -> tuple[bool, bool, bool]:
    """A sort key that puts each object after those that it may name: classes, the cluster, claims and then jobs."""
    kind = text_at(manifest, "kind")
    return _is_job(manifest, kinds), kind in _CLAIMS, kind not in class_kinds(kinds)


def _with_lines(source: Source) -> Iterator[tuple[int, Raw]]:
    """Yield each manifest with the line at which its document begins, or near which it does in JSON."""
    of_documents = {} if source.is_json else yaml_lines.item_lines(source.text)
    line, position = 1, 0
    for piece in source.pieces(lambda _key, _line: None):
        if source.is_json:
            start = max(position, source.text.find("{", position))
            first = line + source.text.count("\n", position, start)
            line, position = first + source.text.count("\n", start, piece.end), piece.end
        else:
            first = of_documents.get((piece.document, 0), 0)
        try:
            content = piece.content if piece.item is None else list_item(piece.header, piece.item, piece.content)
            if not isinstance(content, dict | None):
                raise found(describe(content), "an object with apiVersion and kind")
            yield from ((first, manifest) for _, manifest in (flattened(content) if content else ()))
        except InputError as problem:
            problem.where = f"{source.name}:{first}"
            raise
