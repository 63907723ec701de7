"""Turns the manifests and deletions of a native trace into events.

Traces that gangsched 0.1.0 replayed must keep opening. So a fault in a part that 0.1.0 did not read is only a warning.
An object that 0.1.0 did not create is optional: its events may fail, and the trace may replace it by adding an object
of the same name.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from attrs import evolve

from gangsched.documents.errors import found, invalid, not_one_of
from gangsched.manifests import Decoder
from gangsched.manifests.fields import Raw
from gangsched.manifests.kinds import KIND_NAMES, WORKLOAD_KINDS
from gangsched.manifests.lists import is_list, list_items, warn_of_partial_page
from gangsched.manifests.skipped import skip
from gangsched.traces.annotations import at, time_limit_of
from gangsched.traces.complaints import Complaints
from gangsched.traces.events import CLUSTER_WIDE, Identity, TraceEvent
from gangsched.traces.first_release import as_read, was_created, was_skipped
from gangsched_framework.durations import TIME_LIMIT
from gangsched_framework.errors import InputError
from gangsched_framework.objects import ClusterObject, Pod


class NativeObjects:
    """Remembers the objects of one trace. Its methods raise InputError."""

    def __init__(self, decoder: Decoder, complaints: Complaints) -> None:
        self._decoder, self._complaints = decoder, complaints
        self._newest: dict[Identity, ClusterObject] = {}
        self._optional: set[Identity] = set()
        # For each manifest that is not an object itself, the objects that it expanded to. A trace may delete such a
        # manifest.
        self._expanded: dict[Identity, dict[Identity, None]] = {}
        self._pods_of: dict[Identity, list[Identity]] = {}

    def delete(self, time: int, line: int, identity: Identity) -> Iterator[TraceEvent]:
        """The events of a deletion. An operator's job takes its pods and groups with it."""
        self._decoder.forget(identity.kind, identity.name, identity.namespace)
        if self._newest.pop(identity, None) is None and identity in self._expanded:
            for owned in reversed(self._expanded.pop(identity)):
                if owned in self._optional:
                    yield from self.delete(time, line, owned)
            return
        if identity.kind not in KIND_NAMES:
            raise not_one_of(identity.kind, KIND_NAMES, "delete", "kind")
        self._warn_of_kept_pods(line, identity, ())
        yield TraceEvent(time, line, "delete", identity, optional=identity in self._optional)
        self._optional.discard(identity)

    def apply(self, time: int, line: int, body: Raw, *, update: bool) -> Iterator[TraceEvent]:
        """The events of an added or updated manifest or list."""
        for manifest, objects in self._decode_all(time, line, body, update):
            identities = [Identity.of(obj) for obj in objects]
            optional = [not was_created(obj, manifest) for obj in objects]
            if all(optional) and (named := _named(manifest)) not in identities:
                self._expanded.setdefault(named, {}).update(dict.fromkeys(identities))
            if manifest.get("kind") != "Pod" and objects and manifest["metadata"].get("name"):
                self._warn_of_kept_pods(line, _named(manifest), identities)
                if pods := [each for each in identities if each.kind == "Pod"]:
                    self._pods_of[_named(manifest)] = pods
            workload = manifest if (manifest.get("apiVersion"), manifest.get("kind")) in WORKLOAD_KINDS else None
            for identity, obj, may_fail in zip(identities, objects, optional, strict=True):
                event = TraceEvent(time, line, "update" if update else "add", identity, obj, may_fail, workload)
                yield from self._events(event)
                workload = None

    def _warn_of_kept_pods(self, line: int, workload: Identity, wanted: Sequence[Identity]) -> None:
        """Warn if an update or deletion of a workload leaves some of its earlier pods behind.

        Those pods are not deleted. A trace lists its pod deletions itself, and stored traces rely on that.
        """
        if (set(self._pods_of.pop(workload, ())) - set(wanted)) & self._newest.keys():
            problem = at(workload, invalid("a trace scales no workload down"))
            self._complaints.warn(line, problem, "its earlier pods stay until they end or the trace deletes them")

    def _events(self, event: TraceEvent) -> Iterator[TraceEvent]:
        identity, obj = event.identity, event.obj
        assert obj is not None
        current = self._newest.get(identity)
        if event.optional and current is None:
            self._optional.add(identity)
        elif event.optional and event.verb == "update" and identity not in self._optional:
            self._complaints.warn(event.line, at(identity, invalid("is the trace's own")), "it is not updated")
            return
        elif not event.optional and event.verb == "add" and identity in self._optional:
            self._complaints.warn(event.line, at(identity, invalid("exists already")), "this one replaces it")
            self._optional.remove(identity)
            self._expanded[identity] = {}  # allow a second deletion of this name
            yield evolve(event, verb="delete", obj=None, optional=True)
        if isinstance(obj, Pod):
            obj = self._checked_pod(event, obj, current)
        self._newest[identity] = obj
        yield event if obj is event.obj else evolve(event, obj=obj)

    def _checked_pod(self, event: TraceEvent, pod: Pod, current: ClusterObject | None) -> Pod:
        try:
            time_limit_of(event.identity, pod)
        except InputError as problem:
            self._complaints.warn(event.line, problem, "the time limit is ignored")
            pod = evolve(pod, annotations={key: text for key, text in pod.annotations.items() if key != TIME_LIMIT})
        if event.verb == "update" and isinstance(current, Pod) and current.group_name != pod.group_name:
            if self._had_no_group(current) and self._had_no_group(pod):
                moved = at(event.identity, found("another group", "the same as before"))
                self._complaints.warn(event.line, moved, "the pod keeps its group")
                pod = evolve(pod, group_name=current.group_name)
        return pod

    def _had_no_group(self, pod: Pod) -> bool:
        """True if 0.1.0 saw no group for this pod. It knew neither coscheduling labels nor operators' gangs."""
        labelled = (text for key, text in pod.labels.items() if "pod-group" in key)
        group = Identity("PodGroup", pod.namespace, pod.group_name)
        return pod.group_name in ("", *labelled) or group in self._optional

    def _decode_all(self, time: int, line: int, body: Raw, update: bool) -> list[tuple[Raw, list[ClusterObject]]]:
        context = self._decoder.context
        context.where, context.label = f"{self._complaints.name}:{line}" if line else self._complaints.name, ""
        if not is_list(body):
            return [(body, self._decode(time, line, body, self._newest.get(_named(body)) if update else None))]
        warn_of_partial_page(context, body)
        try:
            items = list_items(body)
        except InputError as problem:
            problem.label = body["kind"]
            raise
        decoded = []
        for index, item in enumerate(items):
            try:
                decoded.append((item, self._decode(time, line, item, None)))
            except InputError as problem:
                raise problem.under("items", index) from None
        return decoded

    def _decode(self, time: int, line: int, manifest: Raw, current: ClusterObject | None) -> list[ClusterObject]:
        """Decode the manifest. If it is invalid today, warn and read it as 0.1.0 did."""
        context = self._decoder.context

        def decode(raw: Raw) -> list[ClusterObject]:
            return self._decoder.decode(raw, where=context.where, now=time, current=current)

        if manifest.get("kind") == "PodGroup" and (named := _named(manifest)) in self._optional:
            # Forget the old PodGroup, because the new one may be of another API group.
            self._decoder.forget(named.kind, named.name, named.namespace)
        reduced = None if was_skipped(manifest) else as_read(manifest)
        if reduced == manifest:
            return decode(manifest)
        try:
            with context.reverting_counters():
                return decode(manifest)
        except InputError as problem:
            if reduced is None:
                self._complaints.warn(line, problem, "the object is skipped")
                skip(context, manifest, "is invalid")
                return []
            objects = decode(reduced)
            self._complaints.warn(line, problem, "the object is read as gangsched 0.1.0 read it")
            return objects


def _named(body: Raw) -> Identity:
    """The kind, namespace and name in a manifest. They are not validated here; the decoder does that."""
    meta = body.get("metadata")
    meta = meta if isinstance(meta, Mapping) else {}
    kind = str(body.get("kind"))
    namespace = "" if kind in CLUSTER_WIDE else str(meta.get("namespace") or "default")
    return Identity(kind, namespace, str(meta.get("name")))
