"""Collects what a dump still holds of each pod that has stopped, and finds the workload that it belonged to."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator
from functools import cached_property
from typing import Any

from attrs import define, evolve, field

from gangsched.host.jobs.owners import owner_chain
from gangsched.manifests.dumps.common_fields import controller_of
from gangsched.manifests.dumps.losses import Event
from gangsched.manifests.reading.succeeded import MAX_PREFIX
from gangsched.manifests.reading.unchecked import text_at
from gangsched.manifests.reading.uncreated import expand_apart
from gangsched.manifests.workloads.keys import key_of_manifest, kind_name, real_kind
from gangsched.why.state.cluster import Cluster
from gangsched.why.state.jobs import name_of_key
from gangsched.why.state.times import of_engine, parsed
from gangsched_framework.errors import InputError
from gangsched_framework.objects import Pod

_RANDOM_SUFFIX = re.compile(r"[bcdfghjklmnpqrstvwxz2456789]{5}$")
"""What an API server appends to a ``generateName``."""
_NAMED_POD = re.compile(r"(?:Created|Deleted) pod: (\S+)|(?:[Cc]reate|[Dd]elete) Pod (\S+) in ")
_NODE_IN_MESSAGE = re.compile(r"(?:^Successfully assigned \S+ to|^Preempted by .* on node) (\S+)$")
_MOST_OWNERS = 8


@define(eq=False)
class Trace:
    """One pod that is gone, has failed, is being deleted, or has restarted a container."""

    namespace: str
    name: str
    uid: str
    record: dict[str, Any] = field(factory=dict)
    """What ``losses.note_pod`` has kept. Empty if the pod is gone."""
    events: dict[str, Event] = field(factory=dict)
    """Its newest event of each reason."""

    @property
    def key(self) -> str:
        return f"Pod/{self.namespace}/{self.name}"

    @property
    def is_deleted(self) -> bool:
        return not self.record or bool(self.record["deletionTimestamp"])

    @property
    def has_ended(self) -> bool:
        return self.is_deleted or self.record["phase"] == "Failed"

    @property
    def node(self) -> str:
        if self.record:
            return str(self.record["node"])
        for reason in ("Scheduled", "Killing", "Preempted"):
            if (event := self.events.get(reason)) is not None:
                found = _NODE_IN_MESSAGE.search(event.message)
                # A group that preempts names "cluster" as the node.
                if (node := found[1] if found else event.host) not in ("", "cluster"):
                    return node
        return ""

    def time_of(self, reason: str) -> int | None:
        return parsed(self.events[reason].time) if reason in self.events else None


class Traces:
    """The traces of one dump. Each index is built on first use."""

    def __init__(self, given: Cluster) -> None:
        self.given = given
        self._of_pod: defaultdict[str, list[Event]] = defaultdict(list)
        self.of_others: defaultdict[str, list[Event]] = defaultdict(list)
        """The events of workloads, by key."""
        self.of_node: defaultdict[str, dict[str, int | None]] = defaultdict(dict)
        """Node -> reason -> the time of its newest event."""
        for event in given.losses.events():
            if event.subject.startswith("Pod/"):
                self._of_pod[event.subject].append(event)
            elif event.subject.startswith("Node/"):
                known = self.of_node[event.subject.rpartition("/")[2]]
                known[event.reason] = max(known.get(event.reason) or 0, parsed(event.time) or 0) or None
            else:
                self.of_others[event.subject].append(event)
        self._expanded: dict[str, list[Pod]] = {}
        self._controllers: dict[str, str] = {}

    @cached_property
    def by_pod(self) -> dict[str, list[Trace]]:
        """By key. A controller may give one name to several pods in turn."""
        found: dict[str, list[Trace]] = {}
        for key, record in self.given.losses.pods():
            _, namespace, name = key.split("/", 2)
            found[key] = [Trace(namespace, name, record["uid"] or "", record)]
        for key, events in self._of_pod.items():
            traces = found.get(key, [])
            # Some events lack the pod's uid. They go last, to join the pod that had the name at their time.
            for event in sorted(events, key=lambda each: (not each.uid, each.time)):
                if (trace := self._trace_of(event, traces)) is not None:
                    trace.events[event.reason] = event
            if traces:
                found[key] = traces
        return found

    def _trace_of(self, event: Event, traces: list[Trace]) -> Trace | None:
        """The trace that the event belongs to, added to ``traces`` if it is new. None if that pod is well."""
        _, namespace, name = event.subject.split("/", 2)
        current, uid = self.given.view.pods.get(f"{namespace}/{name}"), event.uid
        if not uid:
            time = parsed(event.time) or 0
            if current is not None and of_engine(self.given, current.creation_timestamp) < time:
                uid = current.uid
            else:
                # A pod that the dump still holds is first in ``traces``, although it is the newest.
                placed = sorted(traces, key=lambda each: each.time_of("Scheduled") or 0)
                earlier = [each for each in placed if (each.time_of("Scheduled") or 0) <= time]
                uid = next((each.uid for each in earlier[::-1] if current is None or each.uid != current.uid), "")
        if (known := next((each for each in traces if each.uid == uid), None)) is not None:
            return known
        has_succeeded = event.subject in self.given.facts.ended and not any(each.record for each in traces)
        if has_succeeded or (current is not None and current.uid == uid):
            return None
        traces.append(Trace(namespace, name, uid))
        return traces[-1]

    @cached_property
    def _acts(self) -> dict[tuple[str, bool], Event]:
        """(a pod's key, whether it was deleted) -> the newest event of the controller that did it."""
        acts = {}
        for key, events in self.of_others.items():
            for event in sorted(events, key=lambda each: each.time):
                if named := _NAMED_POD.search(event.message):
                    acts[f"Pod/{key.split('/')[1]}/{named[1] or named[2]}", "Delete" in event.reason] = event
        return acts

    def was_deleted_by_controller(self, trace: Trace) -> bool:
        event = self._acts.get((trace.key, True))
        return event is not None and (parsed(event.time) or 0) >= (trace.time_of("Scheduled") or 0)

    def never_placed(self, workload: str) -> Iterator[tuple[str, str]]:
        """The name of each pod that the workload has deleted before it got a node, and the scheduler's last refusal."""
        for (key, was_deleted), event in self._acts.items():
            if was_deleted and event.subject == workload and not any(each.node for each in self.by_pod.get(key, ())):
                for reason, _, message in (text.partition(": ") for text in self.given.facts.reports(key)):
                    if reason == "FailedScheduling":
                        yield key.rpartition("/")[2], message

    # --- owners -------------------------------------------------------------------------------------------------------

    def as_pod(self, trace: Trace) -> Pod:
        """The pod as far as it can be told. What the dump lacks is taken from a pod of the same template."""
        like, creation = self._like(trace), self._acts.get((trace.key, False))
        owner = tuple(trace.record["owner"] or ()) if trace.record else like.owner if like else None
        if creation is not None and not trace.record:
            kind, _, name = creation.subject.split("/", 2)
            owner = real_kind(kind), name
        if like is None or like.owner != owner:
            like = Pod(namespace=trace.namespace, name="", uid="", owner=owner or None, workload=owner or None)
        labels = trace.record.get("labels") or like.labels
        return evolve(like, name=trace.name, uid=trace.uid, labels=labels, node_name=trace.node)

    def owners(self, pod: Pod) -> list[str]:
        """The keys of the pod's workloads, the highest first."""
        sibling = self._by_owner.get((pod.namespace, pod.owner)) if pod.owner else None
        chain = owner_chain(sibling or pod)
        return list(dict.fromkeys((*self.above(chain[0]), *chain))) if chain else []

    def manifest_of(self, trace: Trace) -> dict[str, Any] | None:
        """The manifest of the pod's highest workload that the input holds."""
        return next(filter(None, map(self.given.manifest, self.owners(self.as_pod(trace)))), None)

    def above(self, key: str) -> list[str]:
        """The keys of the workload's owners, the highest first, as far as the input holds the manifests."""
        keys: list[str] = []
        for _ in range(_MOST_OWNERS):
            if not (key := self.owner_of(key)):
                break
            keys.insert(0, key)
        return keys

    def owner_of(self, key: str) -> str:
        """The key of the workload's controller, or ''."""
        if key not in self._controllers:
            owner = controller_of(self.given.manifest(key))
            kind = kind_name(text_at(owner, "apiVersion"), text_at(owner, "kind"))
            self._controllers[key] = f"{kind}/{key.split('/')[1]}/{text_at(owner, 'name')}" if owner else ""
        return self._controllers[key]

    def _like(self, trace: Trace) -> Pod | None:
        """A pod of the same template: one that exists, or else one that a dumped workload would create.

        The event that names a pod's creator has usually expired when the pod is lost, so its name must tell.
        """
        stem, pods = _stem(trace.name), self.given.pods
        if (pod := pods.get(trace.key.removeprefix("Pod/")) or self._by_stem.get((trace.namespace, stem))) is not None:
            return pod
        for key in self._named_before(trace):
            for pod in self.expanded(key):
                # The model numbers the pods that a cluster names at random.
                prefixes = (f"{pod.name}-", f"{pod.name.rpartition('-')[0]}-")
                if pod.name == trace.name or stem in (each[:MAX_PREFIX] for each in prefixes):
                    return pod
        return None

    def _named_before(self, trace: Trace) -> Iterator[str]:
        """The dumped workloads with whose name that of the pod begins, the longest name first."""
        name = trace.name[:MAX_PREFIX]
        for end in range(len(name), 0, -1):
            if end == MAX_PREFIX or name[end : end + 1] == "-":
                yield from self._workloads.get((trace.namespace, name[:end]), ())

    def expanded(self, key: str) -> list[Pod]:
        """The pods that the workload creates when it starts."""
        if key not in self._expanded:
            manifest, context = self.given.manifest(key) or {}, self.given.engine.decoder.context
            kind, self._expanded[key] = context.kinds.of_manifest(manifest), []
            if context.kinds.expands(manifest) and key_of_manifest(manifest) == key:
                fresh = {**(kind.resumed(manifest) if kind.is_suspended(manifest) else manifest), "status": {}}
                try:
                    objects = expand_apart(context, fresh, strict=False, from_server=True)
                except InputError:  # a dump may lack what the workload refers to
                    return []
                self._expanded[key] = [each for each in objects if isinstance(each, Pod)]
        return self._expanded[key]

    @cached_property
    def _workloads(self) -> dict[tuple[str, str], list[str]]:
        found = defaultdict(list)
        for key in (key for kind in self.given.kinds for key in self.given.facts.keys(kind.name)):
            _, namespace, name = key.split("/", 2)
            found[namespace, name[:MAX_PREFIX]].append(key)
        return found

    @cached_property
    def _by_stem(self) -> dict[tuple[str, str], Pod]:
        owned = (pod for pod in self.given.pods.values() if pod.owner)
        return {(pod.namespace, stem): pod for pod in owned if (stem := _stem(pod.name))}

    @cached_property
    def _by_owner(self) -> dict[tuple[str, tuple[str, str] | None], Pod]:
        return {(pod.namespace, pod.owner): pod for pod in self.given.pods.values()}

    @cached_property
    def by_uid(self) -> dict[str, Pod]:
        return {pod.uid: pod for pod in self.given.view.pods.values()}

    @cached_property
    def job_of_workload(self) -> dict[str, str]:
        """The name of the job of each Workload of Kueue, by the Workload's uid."""
        facts = self.given.facts
        return {
            text_at(facts.manifest(key), "metadata", "uid"): str(name_of_key(key.removeprefix("Workload/")))
            for key in facts.keys("Workload")
        }


def _stem(name: str) -> str:
    """The ``generateName`` of a pod with a random name, or ''."""
    is_generated = _RANDOM_SUFFIX.search(name) and (name[-6:-5] == "-" or len(name) == MAX_PREFIX + 5)
    return name[:-5] if is_generated else ""
