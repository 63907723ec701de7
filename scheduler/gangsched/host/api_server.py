"""The only way into the model: it takes the requests of users, readers and controllers, and carries them out.

readers -> requests -> ApiServer -> Lifecycle -> the core -> the host
                          ^            |
                          +- controllers and observers
"""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Callable, Container, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import cache
from itertools import groupby, islice
from typing import TYPE_CHECKING, Any

from attrs import Factory, define, evolve

from gangsched.documents.errors import invalid
from gangsched.documents.kueue_configuration import KueueConfig
from gangsched.engine.model.decisions import Evict
from gangsched.host.daemon_sets import DaemonSets
from gangsched.host.default import Host
from gangsched.host.lifecycle import Lifecycle
from gangsched.host.lookup import Found, find, find_of_kueue, suggestion, with_dependents
from gangsched.host.observer import Observer
from gangsched.host.options import HostOptions
from gangsched.host.owners import belongs_to_node, owner_keys
from gangsched.host.provisioning import ProvisioningRequests
from gangsched.host.rollout import Plan
from gangsched.host.sources import Source as Source
from gangsched.host.sources import flat, form_of, read_sources
from gangsched.host.suspensions import Suspensions
from gangsched.host.updates import merged, sharing_equal_parts, with_creation_time
from gangsched.manifests import Decoder
from gangsched.manifests.expansion import Earlier, Expansion, Expansions, identity_of
from gangsched.manifests.facts import Facts, has_server_uid, key_of_manifest, workload_key
from gangsched.manifests.kueue import store as kueue_store
from gangsched.manifests.marks import KUEUE_OBJECTS, has_kueue, note_kueue
from gangsched.manifests.observations import observe
from gangsched.manifests.pools import check_pool
from gangsched.manifests.server import is_from_server
from gangsched.manifests.workloads.job.pods import has_later_completions
from gangsched_framework.errors import GangschedError, InputError
from gangsched_framework.objects import ClusterObject, EntityKey, Group, Node, Pod, Pool, PriorityClass, ResourceQuota
from gangsched_framework.resources import NOTHING
from gangsched_framework.saved_state import State

if TYPE_CHECKING:
    from gangsched.host.kueue.controller import Kueue
    from gangsched.host.pools.controller import Autoscaler


@define
class Batch:
    """Objects to apply together. Each has a flag: True replaces the known object whole, False updates it."""

    entries: list[tuple[ClusterObject, bool]] = Factory(list)

    def add(self, objects: Iterable[ClusterObject], *, replace: bool = False) -> None:
        self.entries += ((obj, replace) for obj in objects)


@define
class Deletion:
    """The objects and the workloads that a request to delete names."""

    objects: list[ClusterObject] = Factory(list)
    workloads: list[str] = Factory(list)
    """Their keys."""
    finds_any: bool = False
    """Whether the cluster has any of what the request names."""


class ApiServer:
    """Applies, deletes, evicts and finishes objects for an engine. After each request, the controllers act.

    ``idle`` is True if the core may skip retries that are sure to fail. ``settle`` writes the pod and group conditions
    that those retries would have written.
    """

    def __init__(self, host: Host, decoder: Decoder, settle: Callable[[], object], *, idle: bool) -> None:
        self._host, self._core, self._decoder, self._settle, self._idle = host, host.core, decoder, settle, idle
        self.lifecycle = Lifecycle(host, decoder, settle)
        self.admission, self.workloads, self.jobs = (
            self.lifecycle.admission,
            self.lifecycle.workloads,
            self.lifecycle.jobs,
        )
        self.lifecycle.start_next_completions = self._end_request
        self.daemon_sets = DaemonSets(self)
        self.lifecycle.add_controller(self.daemon_sets)
        self.lifecycle.add_controller(Suspensions(self, decoder.context))
        self.kueue: Kueue | None = None
        """Set once the input has Kueue's objects."""
        self.autoscaler: Autoscaler | None = None
        """Set once the input has a Pool."""
        self.provisioning: ProvisioningRequests | None = None
        self.kueue_config: KueueConfig | None = None
        self.queues_in_kueue = False
        """Whether Kueue admits every job, with or without its label."""
        self.kueue_places = False
        """Whether Kueue also chooses the nodes of every job."""
        self.admits_later = False
        """True inside ``admitting_later``."""
        self.requests = 0
        """Grows with each request, so that a caller can tell whether there was one."""

    # --- options, observers and controllers ---------------------------------------------------------------------------

    def configure(self, options: HostOptions) -> None:
        """Follow a replay's options from now on, with the clock on."""
        self.lifecycle.configure(options)
        context = self._decoder.context
        Facts(context.facts).note_history()
        if options.start:
            context.defaults = evolve(context.defaults, start=options.start)

    def watch(self, observer: Observer) -> None:
        self.lifecycle.observers.append(observer)

    def objects(self) -> list[ClusterObject]:
        """The pools, nodes, queues, groups and pods that exist, with the pods that admission holds."""
        world = self._core.world
        pods = (*world.pods.values(), *self.admission.held.values())
        return [*world.pools.values(), *world.nodes.values(), *world.queues.values(), *world.forest.groups(), *pods]

    @property
    def has_controllers(self) -> bool:
        """False if somebody else's controllers act, and ours must not."""
        return self._host.controllers.enabled

    def update_kueue(self, *, start: bool = False) -> None:
        """Start Kueue when it is first needed, and pass it the changes to its objects."""
        context = self._decoder.context
        is_new = self.kueue is None
        if is_new and (start or self.queues_in_kueue or has_kueue(context)) and self.has_controllers:
            from gangsched.host.kueue.controller import Kueue  # most inputs never need it

            note_kueue(context)
            self.kueue = Kueue(
                self, context, self.kueue_config, takes_all=self.queues_in_kueue, places_all=self.kueue_places
            )
            self.lifecycle.add_controller(self.kueue)
        if self.kueue is not None and not start:
            self.kueue.take_changes(is_new=is_new)

    def _start_autoscaler(self) -> None:
        if self.autoscaler is None:
            from gangsched.host.pools.controller import Autoscaler  # most inputs never need it

            self.autoscaler = Autoscaler(self, self.daemon_sets)
            self.provisioning = self.autoscaler.requests
            self.lifecycle.add_controller(self.autoscaler)

    def export_controllers(self) -> State:
        """The state of each controller that has any, by its name."""
        states = {controller.name: controller.export_state() for controller in self.lifecycle.controllers}
        return {name: state for name, state in states.items() if state is not None}

    def restore_controllers(self, states: State) -> None:
        if "kueue" in states:
            self.update_kueue(start=True)
        if "pools" in states:
            self._start_autoscaler()
        for controller in self.lifecycle.controllers:
            controller.restore_state(states.get(controller.name))
        self.update_kueue()

    # --- requests for one object --------------------------------------------------------------------------------------

    def request(self, changes: Callable[[], object]) -> None:
        """Call ``changes``, and treat all that it asks for as one request: the controllers act once, at its end."""
        lifecycle = self.lifecycle
        was_busy, lifecycle.is_busy = lifecycle.is_busy, True
        try:
            changes()
        finally:
            lifecycle.is_busy = was_busy
        self._end_request()

    @contextmanager
    def admitting_later(self) -> Iterator[None]:
        """Admit jobs only when the block ends, as if all its requests had been part of the input."""
        self.admits_later = True
        try:
            yield
        finally:
            self.admits_later = False
        self.request(self.admission.start_over)

    def put(self, obj: ClusterObject) -> None:
        """Create the object, or replace the one of its name whole."""
        self._put(obj, replace=True)
        self._end_request()

    def update(self, obj: ClusterObject) -> None:
        """Update an object or a held pod, which keeps its uid, node and status. Raises InputError."""
        self._catch_up_on(obj)
        known = self.admission.known(obj)
        self.put(obj if known is None else merged(known, obj))

    def remove(self, obj: ClusterObject) -> None:
        """Delete the object. A pod is not replaced, even if it is a victim that has not left yet."""
        self._remove([obj])
        self._end_request()

    def announce(self, node: Node) -> None:
        """Say that a node is ordered. ``put`` follows when it has booted."""
        for observer in self.lifecycle.observers:
            observer.node_ordered(node)

    def reconcile_again(self) -> None:
        """Give the other controllers another round, although no object has changed."""
        self.lifecycle.note_action()

    # --- evictions ----------------------------------------------------------------------------------------------------

    def evict(self, pods: Iterable[Pod], by: EntityKey) -> None:
        """Evict bound pods, as the Eviction API does. Their workloads' rules decide what follows."""
        self._host.carry_out([Evict(pod.key, pod.uid, by, "", pod.node_name) for pod in pods])
        self._end_request()

    def drain(self, node: Node) -> list[Pod]:
        """Cordon the node and evict its pods, as ``kubectl drain --force --ignore-daemonsets`` does. Returns those."""
        self._put(evolve(node, unschedulable=True), replace=True)
        pods = [pod for pod in self.jobs.by_node().pods(node.name) if not belongs_to_node(pod)]
        # The workload of a terminating pod has dealt with its loss already.
        self._remove([pod for pod in pods if pod.deleting and pod.key not in self.lifecycle.victims])
        self.evict((pod for pod in pods if not pod.deleting), EntityKey(f"node/{node.name}"))
        return pods

    def fail_node(self, node: Node) -> None:
        """Delete the node, and stop each job that has a pod on it."""
        self.request(lambda: self.lifecycle.fail_node(node))

    def suspend(self, pods: Sequence[Pod], by: EntityKey) -> None:
        """Evict a job's running pods and replace all its pods. That uses none of its retries."""
        self.request(lambda: self.lifecycle.suspend(pods, by))

    def stop(self, pods: Sequence[Pod]) -> None:
        """Replace pods by pending ones. Nobody evicts them, so they are no victims."""
        self.request(lambda: self.lifecycle.stop(pods))

    def drop_unneeded(self, pods: Sequence[Pod]) -> None:
        """Remove waiting pods that their job will never start."""
        self.request(lambda: self.lifecycle.drop_unneeded(pods))

    # --- manifests ----------------------------------------------------------------------------------------------------

    def apply(self, sources: Iterable[Source | Iterable[Source]]) -> None:
        given = flat(sources)
        if all(isinstance(source, ClusterObject) for source in given):
            for obj in self._read("apply", given):
                self._put(obj, replace=True)
            self._end_request()
            return
        with self.applying() as batch:
            for form, alike in groupby(given, form_of):
                batch.add(self._read("apply", list(alike), batch), replace=form == "object")

    @contextmanager
    def applying(self, *, resubmit: bool = False, spared: Container[object] = ()) -> Iterator[Batch]:
        """Yield a batch, and apply it when the block ends. Inside the block, read objects with the engine's decoder.

        With ``resubmit``, a workload that exists is deleted and created again. If one update is rejected, none is made.
        An object whose identity is in ``spared`` is not deleted, and stays without its workload.
        """
        workloads, batch, plan = self.workloads, Batch(), Plan(spared=spared)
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
        self._remove([obj for obj in plan.deleted if identity_of(obj) not in spared])
        for key in read.latest if resubmit else ():
            self._forget_workload(key)
        workloads.applied.update(plan.records)
        self.update_kueue()
        for key in (*plan.records, *read.dumped):
            for observer in self.lifecycle.observers:
                observer.workload_applied(key)
        workloads.note_dump(read.dumped, (obj for obj, _ in entries if isinstance(obj, Pod) and has_server_uid(obj)))
        for obj, replace in sorted(entries, key=lambda entry: not isinstance(entry[0], ResourceQuota)):
            if not _is_kept(obj, plan):
                self._put(obj, replace=replace)
            elif (wanted := plan.kept[identity_of(obj)]) and (pod := self.admission.pod(wanted.key)):
                self._put(evolve(pod, labels=wanted.labels, annotations=wanted.annotations), replace=False)
        for warning in plan.warnings:
            self._decoder.tell(warning)
        self._end_request()

    def register(self, manifest: Mapping[str, Any]) -> None:
        """Take a new workload whose pods the caller creates. Kueue reads its labels, and evictions follow its rules."""
        key = key_of_manifest(manifest)
        self.workloads.forget(key)
        self.lifecycle.victims.forget_workload(key)
        Facts(self._decoder.context.facts).keep(manifest)
        for observer in self.lifecycle.observers:
            observer.workload_applied(key)

    def edit(
        self, manifests: Sequence[Mapping[str, Any]], put: Sequence[ClusterObject], deleted: Sequence[ClusterObject]
    ) -> None:
        """Make a remedy's change as one request. ``put`` holds the effect of the workloads' edited ``manifests``.

        A workload that loses its last pod is deleted.
        """

        def change() -> None:
            for manifest in manifests:
                self._record_edit(manifest, put)
            for obj in put:
                if isinstance(obj, PriorityClass):
                    self._decoder.context.learn_priority_class(obj)
            self.delete(deleted)
            self.apply(put)
            pods = (obj for obj in deleted if isinstance(obj, Pod) and obj.workload and not belongs_to_node(obj))
            for key, pod in {workload_key(pod): pod for pod in pods}.items():
                if not self.jobs.by_workload().pods(self.jobs.workload_name_of(pod)):
                    self._forget_workload(key)

        self.request(change)
        self.admission.start_over()

    def _record_edit(self, manifest: Mapping[str, Any], objects: Iterable[ClusterObject]) -> None:
        context, key = self._decoder.context, key_of_manifest(manifest)
        observe(context, manifest, workload=True)
        if not context.kinds.is_suspended(manifest):
            context.holds.suspended.pop(key, None)
        if (old := self.workloads.applied.get(key)) is not None and not is_from_server(manifest):
            own = (obj for obj in objects if isinstance(obj, Pod | Group) and workload_key(obj) == key)
            latest = {identity_of(obj): obj for obj in (*old.objects, *own)}
            self.workloads.applied[key] = evolve(old, manifest=manifest, objects=tuple(latest.values()))
            for observer in self.lifecycle.observers:
                observer.workload_applied(key)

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
        if self._idle and (late := self._core.retries.catch_up_pods()):
            self._host.carry_out(late)

    def _catch_up_on(self, obj: ClusterObject) -> None:
        """Write the conditions that skipped retries owe the object, before an update reads its status."""
        if self._idle and (late := self._core.before_update(obj)):
            self._host.carry_out(late)

    def _put(self, obj: ClusterObject, *, replace: bool) -> None:
        core = self._core
        self._catch_up_on(obj)
        known = core.known(obj)
        if isinstance(known, Pod) and isinstance(obj, Pod):
            obj = sharing_equal_parts(known, obj)
            if not replace and obj.workload is None:  # kubectl apply keeps the ownerReferences
                obj = evolve(obj, workload=known.workload, owner=known.owner)
        if isinstance(obj, Node) and known is None and not obj.allocatable.pods and obj.allocatable != NOTHING:
            self._decoder.tell("a node's capacity has no `pods`, so it takes no pod; 110 is the usual number")
        if isinstance(obj, Pool):
            self._admit_pool(obj)
        obj = with_creation_time(known, obj, core.now) if replace or known is None else merged(known, obj)
        self.lifecycle.put(obj)

    def _admit_pool(self, pool: Pool) -> None:
        try:
            check_pool(pool)  # a framework object has passed no reader
        except InputError as error:
            error.label = f"Pool/{pool.name}"
            raise
        self._start_autoscaler()

    def delete(self, sources: Sequence[Source | Iterable[Source]], *, spared: Container[object] = ()) -> None:
        """Delete the objects with their dependents, except those whose identity is in ``spared``."""
        if len(sources) == 1 and isinstance(sources[0], ClusterObject):  # there is nothing to decode
            self.lifecycle.delete(*self._read("delete", sources))
            self._end_request()
            return
        self.carry_out(self.deletion_of(sources), spared=spared)

    def carry_out(self, deletion: Deletion, *, spared: Container[object] = ()) -> None:
        objects, keys = [obj for obj in deletion.objects if identity_of(obj) not in spared], deletion.workloads
        groups = {obj.key for obj in objects if isinstance(obj, Group)}
        for obj in objects:
            if isinstance(obj, Pod) and (obj.group_key in groups or any(key in keys for key in owner_keys(obj))):
                # The victim's job is deleted too, so no replacement must be created.
                self.lifecycle.victims.forget(obj.key)
            self.lifecycle.delete(obj)
        for key in keys:
            self._forget_workload(key)
            self._decoder.context.forget_object(key)
        self.update_kueue()
        self._end_request()

    def _forget_workload(self, key: str) -> None:
        self.workloads.forget(key)
        self.lifecycle.victims.forget_workload(key)
        for observer in self.lifecycle.observers:
            observer.workload_deleted(key)

    def deletion_of(self, sources: Iterable[Source | Iterable[Source]], namespace: str | None = "default") -> Deletion:
        """Resolve ``sources``. Reading a manifest makes the decoder forget it, so ``carry_out`` must follow.

        ``namespace`` applies to a name without one. None means ``default``, or else any other.
        """
        deletion, facts = Deletion(), self._decoder.context.facts
        of_kueue = len(facts.get(KUEUE_OBJECTS, ()))
        with self._decoder.reverting_classes():
            for source in flat(sources):
                if isinstance(source, ClusterObject):
                    deletion.objects += self._read("delete", [source])
                elif isinstance(source, str) and source != "-" and not os.path.exists(source):
                    self._add_named(deletion, source, namespace)
                else:
                    self._add_manifests(deletion, source)
        deletion.finds_any |= len(facts.get(KUEUE_OBJECTS, ())) < of_kueue
        deletion.finds_any |= any(map(self.admission.known, deletion.objects))
        return deletion

    def _add_named(self, deletion: Deletion, name: str, namespace: str | None) -> None:
        context = self._decoder.context
        if key := find_of_kueue(context.facts.get(KUEUE_OBJECTS, ()), name, namespace):
            kueue_store.forget_key(context.facts, key)
            context.forget_object(key)
            return
        found = self._find(name, "cannot be read: no such file or directory, and no object has this name", namespace)
        deletion.objects += self._with_dependents(found)
        deletion.workloads += [found.key] if isinstance(found, Expansion) else []
        deletion.finds_any = True

    def _add_manifests(self, deletion: Deletion, source: Source) -> None:
        with self._collecting(Expansions(names_only=True)) as read:
            deletion.objects += self._read("delete", [source])
        adopted = {} if read.latest.keys() <= self.workloads.applied.keys() else self.workloads.adopted()
        for key in read.latest:
            if workload := self.workloads.applied.get(key) or adopted.get(key):
                deletion.objects += self._with_dependents(workload)
                deletion.finds_any = True
        deletion.workloads += read.latest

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
        lifecycle = self.lifecycle
        was_busy, lifecycle.is_busy = lifecycle.is_busy, True  # an observer may answer an end with a request
        try:
            was_due = lifecycle.end_due_work()
        finally:
            lifecycle.is_busy = was_busy
        if was_due:
            self._end_request()

    def _end_request(self) -> None:
        if self.lifecycle.is_busy:
            return
        self.requests += 1
        self.admission.retry_refused()  # a manifest may have changed a rule without changing an object
        self.lifecycle.has_work = True
        self.lifecycle.reconcile()
        while ended := self.workloads.with_ended_pods:
            del ended[key := next(iter(ended))]
            self._start_next_completion(key)
            if self.admission.gates and not ended:  # they waited while completions were due
                self.lifecycle.has_work = True
                self.lifecycle.reconcile()

    def _start_next_completion(self, key: str) -> None:
        job = self.workloads.applied.get(key)
        if job and job.manifest and has_later_completions(job.manifest.get("spec")):
            try:
                with self.applying() as batch:
                    batch.add(self._decoder.decode(job.manifest, now=self._core.now))
            except InputError as error:  # for example, the Job's PriorityClass has been deleted
                self._decoder.tell(f"{key}: its next pod cannot be created: {error}")

    def _find(self, name: str, problem: str, namespace: str | None = "default") -> Found:
        found = find(self._core, self.workloads, self.admission.held, name, namespace)
        if found is None:
            raise invalid(problem + suggestion(self._core, self.workloads, name), where=name)
        return found

    def _with_dependents(self, found: Found) -> list[ClusterObject]:
        return with_dependents(self._core, self.workloads, self.admission.held, found)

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
        beside = (obj for obj, _ in batch.entries) if batch else ()
        return read_sources(self._decoder, self._core, call, sources, beside)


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
