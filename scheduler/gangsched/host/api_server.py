"""Takes a user's requests to apply, delete and finish objects, and turns them into the core's events."""

from __future__ import annotations

import os
from collections import ChainMap, Counter
from collections.abc import Callable, Iterable, Iterator, KeysView, Mapping, Sequence, ValuesView
from contextlib import contextmanager
from functools import cache
from itertools import groupby, islice
from types import GeneratorType
from typing import Any, get_args

from attrs import Factory, define, evolve, frozen

from gangsched.documents.errors import invalid
from gangsched.documents.kueue_configuration import KueueConfig
from gangsched.engine.model.group_gate import refuse_group
from gangsched.host.default import Host
from gangsched.host.lifecycle import Lifecycle
from gangsched.host.lookup import Found, find, suggestion
from gangsched.host.owners import expansion_key, owner_keys
from gangsched.host.rollout import Plan
from gangsched.host.updates import merged, sharing_equal_parts, with_creation_time
from gangsched.manifests import Decoder, read_files
from gangsched.manifests.context import GROUPS
from gangsched.manifests.expansion import Earlier, Expansion, Expansions, identity_of
from gangsched.manifests.facts import Facts, has_server_uid
from gangsched.manifests.json_documents import Piece
from gangsched.manifests.marks import has_kueue
from gangsched.manifests.observations import observe
from gangsched.manifests.server import is_from_server
from gangsched.manifests.sources import Source as Text
from gangsched.manifests.workloads.job import has_later_completions
from gangsched_framework.claims.devices import DeviceObject
from gangsched_framework.claims.volumes import VolumeObject
from gangsched_framework.errors import GangschedError, InputError
from gangsched_framework.objects import POD_GROUP, ClusterObject, Group, Node, Pod, ResourceQuota
from gangsched_framework.plain import plain_document
from gangsched_framework.resources import NOTHING
from gangsched_framework.saved_state import State

Source = str | os.PathLike[str] | Mapping[str, Any] | ClusterObject
"""A file or directory name, a manifest as a dict, or a framework object."""
_MANY = (list, tuple, GeneratorType, map, filter, KeysView, ValuesView)
_READ_ALONE = ("Pod", "Node", "PodGroup", "CompositePodGroup", "Queue", "HyperNode")
"""If a call passes one dict of such a kind, its references are not checked: an earlier call may have added them."""


@define
class Batch:
    """Objects to apply together. Each has a flag: True replaces the known object whole, False updates it."""

    entries: list[tuple[ClusterObject, bool]] = Factory(list)

    def add(self, objects: Iterable[ClusterObject], *, replace: bool = False) -> None:
        self.entries += ((obj, replace) for obj in objects)


class ApiServer:
    """Applies, deletes and finishes objects for an engine.

    ``idle`` is True if the core may skip retries that are sure to fail. ``settle`` writes the pod and group conditions
    that those retries would have written.
    """

    def __init__(self, host: Host, decoder: Decoder, settle: Callable[[], object], *, idle: bool) -> None:
        self._host, self._core, self._decoder, self._settle, self._idle = host, host.core, decoder, settle, idle
        self.lifecycle = Lifecycle(host, decoder, settle)
        self.admission, self.workloads = self.lifecycle.admission, self.lifecycle.workloads
        self.kueue_config: KueueConfig | None = None
        self.queues_in_kueue = False
        """Whether Kueue admits every job, with or without its label."""

    def update_kueue(self, state: State | None = None) -> None:
        """Start Kueue when it is first needed, or restore it from ``state``.

        Then pass it the changes to its objects.
        """
        lifecycle, context = self.lifecycle, self._decoder.context
        is_needed = state is not None or self.queues_in_kueue or has_kueue(context)
        if lifecycle.kueue is None and is_needed and self._host.controllers.enabled:
            from gangsched.host.kueue.controller import Kueue  # most inputs never need it

            kueue = Kueue(lifecycle, context, self.kueue_config, takes_all=self.queues_in_kueue)
            lifecycle.kueue = self.admission.kueue = kueue
            if state is not None:
                kueue.restore_state(state)
        if lifecycle.kueue is not None:
            lifecycle.kueue.take_changes()

    def apply(self, sources: Iterable[Source | Iterable[Source]]) -> None:
        given = _flat(sources)
        if all(isinstance(source, ClusterObject) for source in given):
            for obj in self._read("apply", given):
                self._put(obj, replace=True)
            self._end_request()
            return
        with self.applying() as batch:
            for form, alike in groupby(given, _form):
                batch.add(self._read("apply", list(alike), batch), replace=form == "object")

    @contextmanager
    def applying(self, *, resubmit: bool = False) -> Iterator[Batch]:
        """Yield a batch, and apply it when the block ends. Inside the block, read objects with the engine's decoder.

        With ``resubmit``, a workload that exists is deleted and created again. If one update is rejected, none is made.
        """
        workloads, batch, plan = self.workloads, Batch(), Plan()
        adopted, context = cache(workloads.adopted), self._decoder.context

        def known(key: str) -> Expansion | None:
            return workloads.applied.get(key) or (
                adopted().get(key) if context.has_cluster_pods or Facts(context.facts).is_dump else None
            )

        def earlier(key: str) -> Earlier:
            return workloads.earlier(old) if not resubmit and (old := known(key)) else Earlier()

        with self._decoder.reverting_classes():
            with self._collecting(Expansions(earlier)) as read:
                yield batch
            for key, new in read.latest.items():
                plan.records[key] = new
                if (old := known(key)) and resubmit:
                    plan.deleted += workloads.existing(old.objects)
                elif old:
                    with read.locating(new.objects):
                        workloads.plan(old, new, plan)
                plan.warnings += islice(workloads.clashes(new, plan), 1)
            entries = _without_superseded(batch.entries, read)
            self._check_updates(entries, plan, read)
        plan.warnings += _also_dumped(entries, read)
        self._remove(plan.deleted)
        for key in read.latest if resubmit else ():
            self._forget_workload(key)
        workloads.applied.update(plan.records)
        self.update_kueue()
        if self.lifecycle.kueue is not None:
            self.lifecycle.kueue.members.read_marks_again((*plan.records, *read.dumped))
        workloads.note_dump(read.dumped, (obj for obj, _ in entries if isinstance(obj, Pod) and has_server_uid(obj)))
        for obj, replace in sorted(entries, key=lambda entry: not isinstance(entry[0], ResourceQuota)):
            if not _is_kept(obj, plan):
                self._put(obj, replace=replace)
            elif (wanted := plan.kept[identity_of(obj)]) and (pod := self._core.pod(wanted.key)):
                self._put(evolve(pod, labels=wanted.labels, annotations=wanted.annotations), replace=False)
        for warning in plan.warnings:
            self._decoder.tell(warning)
        self._end_request()

    def record_edit(self, manifest: Mapping[str, Any], objects: Iterable[ClusterObject]) -> None:
        """Remember a workload's edited manifest. The caller applies ``objects``, which hold the effect of the edit."""
        observe(self._decoder.context, manifest, workload=True)
        kind = "VolcanoJob" if manifest["apiVersion"].startswith("batch.volcano.sh/") else manifest["kind"]
        key = f"{kind}/{manifest['metadata'].get('namespace') or 'default'}/{manifest['metadata']['name']}"
        if (old := self.workloads.applied.get(key)) is not None and not is_from_server(manifest):
            own = (obj for obj in objects if isinstance(obj, Pod | Group) and expansion_key(obj) == key)
            latest = {identity_of(obj): obj for obj in (*old.objects, *own)}
            self.workloads.applied[key] = evolve(old, manifest=manifest, objects=tuple(latest.values()))

    def _check_updates(self, entries: Sequence[tuple[ClusterObject, bool]], plan: Plan, read: Expansions) -> None:
        latest: dict[object, ClusterObject | None] = dict.fromkeys(map(identity_of, plan.deleted))
        for obj, replace in () if all(replace for _, replace in entries) else entries:
            if not _is_kept(obj, plan):
                known = None if replace else latest.get(identity_of(obj), self._core.known(obj))
                new = obj
                if known is not None:
                    with read.locating([obj]):
                        new = merged(known, obj)
                latest[identity_of(obj)] = None if isinstance(new, Pod) and new.terminal else new

    def catch_up_pods(self) -> None:
        """Give the waiting plain pods the conditions that their skipped retries would have written."""
        if self._idle:
            self._core.retries.catch_up_pods()
            self._settle()

    def _put(self, obj: ClusterObject, *, replace: bool) -> None:
        core = self._core
        if self._idle and (late := core.before_update(obj)):
            self._host.carry_out(late)
        known = core.known(obj)
        if isinstance(known, Pod) and isinstance(obj, Pod):
            obj = sharing_equal_parts(known, obj)
            if not replace and obj.workload is None:  # kubectl apply keeps the ownerReferences
                obj = evolve(obj, workload=known.workload, owner=known.owner)
        if isinstance(obj, Node) and known is None and not obj.allocatable.pods and obj.allocatable != NOTHING:
            self._decoder.tell("a node's capacity has no `pods`, so it takes no pod; 110 is the usual number")
        obj = with_creation_time(known, obj, core.now) if replace or known is None else merged(known, obj)
        self.lifecycle.put(obj)

    def delete(self, sources: Sequence[Source | Iterable[Source]]) -> None:
        if len(sources) == 1 and isinstance(sources[0], ClusterObject):  # there is nothing to decode
            self.lifecycle.delete(*self._read("delete", sources))
            self._end_request()
            return
        with self._decoder.reverting_classes():
            objects, keys = self._to_delete(sources)
        groups = {obj.key for obj in objects if isinstance(obj, Group)}
        for obj in objects:
            if isinstance(obj, Pod) and (obj.group_key in groups or any(key in keys for key in owner_keys(obj))):
                # The victim's job is deleted too, so no replacement must be created.
                self.lifecycle.victims.forget(obj.key)
            self.lifecycle.delete(obj)
        for key in keys:
            self._forget_workload(key)
            self._decoder.context.forget_object(key.removeprefix("Volcano"))
        self.update_kueue()
        self._end_request()

    def _forget_workload(self, key: str) -> None:
        self.workloads.forget(key)
        self.lifecycle.victims.forget_workload(key)
        if self.lifecycle.kueue is not None:
            self.lifecycle.kueue.forget(key)

    def _to_delete(self, sources: Iterable[Source | Iterable[Source]]) -> tuple[list[ClusterObject], list[str]]:
        """Resolve ``sources`` to the objects to delete, and to the keys of the workloads to forget."""
        objects: list[ClusterObject] = []
        keys: list[str] = []
        for source in _flat(sources):
            if isinstance(source, ClusterObject):
                objects += self._read("delete", [source])
            elif isinstance(source, str) and source != "-" and not os.path.exists(source):
                found = self._find(source, "cannot be read: no such file or directory, and no object has this name")
                objects += self._with_dependents(found)
                keys += [found.key] if isinstance(found, Expansion) else []
            else:
                with self._collecting(Expansions(names_only=True)) as read:
                    objects += self._read("delete", [source])
                adopted = {} if read.latest.keys() <= self.workloads.applied.keys() else self.workloads.adopted()
                for key in read.latest:
                    if workload := self.workloads.applied.get(key) or adopted.get(key):
                        objects += self._with_dependents(workload)
                keys += read.latest
        return objects, keys

    def finish(self, target: str | Pod | Group) -> None:
        if not isinstance(target, str | Pod | Group):
            raise GangschedError(f"finish takes a pod, a group or a name, not a {type(target).__name__}")
        name = target if isinstance(target, str) else target.entity_key if isinstance(target, Pod) else target.key
        # If ``name`` is a pod's ``namespace/name``, as in ``Engine.bindings``, it means that pod and never a job.
        found = self.admission.pod(name) or self._find(name, "no pod or job has this name, or it has already ended")
        if not isinstance(found, Pod | Group | Expansion):
            raise GangschedError(f"{name} is a {type(found).__name__}; only a pod or a job can finish")
        for obj in self._with_dependents(found):
            if isinstance(obj, Pod):
                self._put(obj.with_status(evolve(obj.status, phase="Succeeded")), replace=True)
                self._settle()
            elif isinstance(obj, Group):
                self.lifecycle.delete(obj)
        if isinstance(found, Expansion):
            self.workloads.finished(found.key)
        self._end_request()

    def end_due_work(self) -> None:
        """End the work whose duration has passed. A Job then starts its next completion, as after ``finish``."""
        if self.lifecycle.end_due_work():
            self._end_request()

    def _end_request(self) -> None:
        self.admission.retry_refused()  # a manifest may have changed a rule without changing an object
        self.lifecycle.has_work = True
        self.lifecycle.reconcile()
        while ended := self.workloads.with_ended_pods:
            del ended[key := next(iter(ended))]
            self._start_next_completion(key)
            if self.lifecycle.kueue is not None and not ended:  # Kueue was skipped while completions were due
                self.lifecycle.has_work = True
                self.lifecycle.reconcile()

    def _start_next_completion(self, key: str) -> None:
        job = self.workloads.applied.get(key)
        if job and job.manifest and job.kind in ("Job", "JobSet") and has_later_completions(job.manifest):
            try:
                self.apply([job.manifest])
            except InputError as error:  # for example, the Job's PriorityClass has been deleted
                self._decoder.tell(f"{key}: its next pod cannot be created: {error}")

    def _find(self, name: str, problem: str) -> Found:
        found = find(self._core, self.workloads, self.admission.held, name)
        if found is None:
            raise invalid(problem + suggestion(self._core, self.workloads, name), where=name)
        return found

    def _with_dependents(self, found: Found) -> list[ClusterObject]:
        """The objects to delete with ``found``: its pods first, then its groups from the leaves up."""
        world = self._core.world
        if isinstance(found, Expansion):
            return self.workloads.existing(found.objects)[::-1]
        if not isinstance(found, Group):
            return [found]
        if found.kind == POD_GROUP:
            # The forest leaves out the pods that wait for another scheduler.
            members = world.forest.pods(found.key) or world.pods
            pods = (*(world.pods[pod.key] for pod in members.values()), *self.admission.held.values())
            return [*(pod for pod in pods if pod.group_key == found.key), found]
        groups = [found]
        for group in groups:
            groups += [
                each
                for key in world.forest.children(group.key)
                if (each := world.forest.group(key)) and each is not found
            ]
        return [
            obj for each in groups[::-1] for obj in (self._with_dependents(each) if each.kind == POD_GROUP else [each])
        ]

    def _remove(self, objects: Sequence[ClusterObject]) -> None:
        for obj in sorted(objects, key=lambda obj: not isinstance(obj, Pod)):
            if isinstance(obj, Pod):
                self.lifecycle.victims.forget(obj.key)  # its workload no longer wants it
            self.lifecycle.delete(obj)

    @contextmanager
    def _collecting(self, expansions: Expansions) -> Iterator[Expansions]:
        self._decoder.expansions = expansions
        try:
            yield expansions
        finally:
            self._decoder.expansions = None

    def _read(self, call: str, sources: Sequence[Any], batch: Batch | None = None) -> Sequence[ClusterObject]:
        """Read ``sources``, which are all files, all dicts or all objects.

        They are read together, since the meaning of one object can depend on the others.
        """
        form, now = _form(sources[0]) if sources else "object", self._core.now
        if form == "object":
            for obj in () if self._decoder.groups else sources:
                refuse_group(call, obj, GROUPS)
            return sources
        if not form:
            allowed = "file names, manifests as dicts, and framework objects (of a builder: its .obj())"
            raise GangschedError(f"{call}: found a {type(sources[0]).__name__}, but expected {allowed}")
        if form == "dict" and len(sources) == 1 and sources[0].get("kind") in _READ_ALONE:
            return self._decoder.decode(plain_document(sources[0]), now=now)
        # The decoder has not seen the objects that were applied as framework objects, so tell it which volume and
        # device kinds exist.
        if store := self._core.world.store:
            kinds = (kind for kind in get_args(VolumeObject | DeviceObject) if store.lister(kind).all())
            self._decoder.context.claim_kinds.update((kind.__name__, None) for kind in kinds)
        added = {obj.name: obj for obj, _ in (batch.entries if batch else ()) if isinstance(obj, Node)}
        nodes = ChainMap(added, self._core.world.nodes)
        paths = list(map(os.fspath, sources)) if form == "file" else []
        dicts = [] if paths else [_Dicts("", "", False, list(map(plain_document, sources)))]
        queues = self._core.world.queues
        return read_files(
            paths, first=dicts, decoder=self._decoder, now=now, known_nodes=nodes, known_queues=queues
        ).objects


@frozen
class _Dicts(Text):
    """Manifests in memory, which have no file and no line."""

    manifests: Sequence[object]

    def pieces(self, repeated: object) -> Iterator[Piece]:
        return (Piece(index, manifest, 0) for index, manifest in enumerate(self.manifests))

    def place(self, index: int, path: object) -> str:
        return ""


def _form(source: object) -> str:
    if isinstance(source, ClusterObject):
        return "object"
    return "file" if isinstance(source, str | os.PathLike) else "dict" if isinstance(source, Mapping) else ""


def _flat(sources: Iterable[Any]) -> list[Source]:
    return [each for source in sources for each in (source if isinstance(source, _MANY) else (source,))]


def _is_kept(obj: ClusterObject, plan: Plan) -> bool:
    """Whether the plan leaves this expanded object unapplied.

    A pod or group with its own manifest is always applied.
    """
    return bool(plan.kept) and getattr(obj, "workload", None) is not None and identity_of(obj) in plan.kept


def _also_dumped(entries: list[tuple[ClusterObject, bool]], read: Expansions) -> list[str]:
    """Warn about workloads whose dumped pods are in the same batch. Such a workload does not adopt those pods."""
    pods = (obj for obj, _ in entries if isinstance(obj, Pod) and has_server_uid(obj)) if read.latest else ()
    keys = dict.fromkeys(key for pod in pods if not pod.terminal for key in owner_keys(pod) if key in read.latest)
    return [
        f"{key}: its pods in the dump stay beside the new ones; apply it afterwards, or use whatif --add"
        for key in keys
    ]


def _without_superseded(
    entries: list[tuple[ClusterObject, bool]], read: Expansions
) -> list[tuple[ClusterObject, bool]]:
    """``entries`` without the objects of workloads that occur again later in the same batch."""
    surplus = Counter(identity_of(obj) for each in read.superseded for obj in each.objects)
    if not surplus:
        return entries
    left = []
    for entry in entries:
        surplus[identity_of(entry[0])] -= 1
        if surplus[identity_of(entry[0])] < 0:
            left.append(entry)
    return left
