"""Keeps track of the Workloads of an engine, and of the pods in each."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable

from attrs import asdict, evolve

from gangsched.host.jobs import JobIndex
from gangsched.host.kueue import dumps
from gangsched.host.kueue.catalog import Catalog
from gangsched.host.kueue.flavors import with_flavors
from gangsched.host.kueue.pod_sets import (
    MANAGED_KINDS,
    POD_GROUP_NAME,
    Marks,
    marks_of,
    marks_of_pod,
    pod_set_for,
    workload_key_of,
)
from gangsched.host.kueue.workload import PodSet, Workload
from gangsched.host.owners import belongs_to_node, expansion_key, owner_keys
from gangsched.manifests.context import Context
from gangsched.manifests.facts import has_server_uid, key_of_manifest
from gangsched.manifests.fields import Raw
from gangsched_framework.objects import Pod
from gangsched_framework.pod_spec import PodSpec
from gangsched_framework.saved_state import State, detached

_DEFAULT_QUEUE = "default"
"""A LocalQueue of this name gets the jobs of its namespace that name no queue."""


class Members:
    """``manifest_of`` finds a job's manifest by its key. With ``takes_all``, a job needs no label of Kueue."""

    def __init__(self, jobs: JobIndex, manifest_of: Callable[[str], Raw | None], *, takes_all: bool) -> None:
        self._jobs, self._manifest_of, self._takes_all = jobs, manifest_of, takes_all
        self.catalog = Catalog({})
        self.workloads: dict[str, Workload] = {}
        self.of_pod: dict[str, tuple[Workload, PodSet]] = {}
        self.changed: dict[Workload, None] = {}
        self.submitted: dict[PodSpec, PodSpec] = {}
        """For each spec that has got flavors, the one that the user wrote."""
        self._serial = 0
        self._dumped: dict[str, str] = {}  # the key of the dumped Workload, by the key of each of its owners
        self._own_keys: dict[str, list[str]] = {}  # of the nodeSelectors in each dumped Workload
        self._marks: dict[str, Marks | None] = {}
        self._with_flavors: dict[tuple[PodSpec, tuple[str, ...]], PodSpec] = {}

    def use(self, catalog: Catalog) -> None:
        self.catalog = catalog
        self._with_flavors.clear()

    def join(self, pod: Pod) -> Workload | None:
        """Put a new pod in its Workload, if Kueue manages it."""
        workload = self._dumped_workload_of(pod) or self._workload_of(pod)
        if workload is None:
            return None
        if not workload.pod_sets or workload.pod_sets[0].declared:  # the pods say more than a dumped Workload
            workload.pod_sets = []
        spec = self.submitted.get(pod.spec, pod.spec)
        pod_set = pod_set_for(workload, pod.labels, spec)
        pod_set.pods[pod.key] = False
        self.of_pod[pod.key] = workload, pod_set
        self.changed[workload] = None
        return workload

    def _dumped_workload_of(self, pod: Pod) -> Workload | None:
        for owner in (f"Pod/{pod.key}", *owner_keys(pod)) if self._dumped else ():
            if (workload := self.workloads.get(self._dumped.get(owner, ""))) is not None:
                if not workload.owner and (marks := self._marks_of(owner)) is not None:
                    workload.owner = owner
                    workload.min_count, workload.runs_surplus = marks.min_count, marks.runs_surplus
                return workload
        return None

    def _workload_of(self, pod: Pod) -> Workload | None:
        if belongs_to_node(pod) or (POD_GROUP_NAME in pod.labels and not pod.workload):
            return None
        owner, marks = self._labelled_owner(pod)
        key = workload_key_of(pod, owner)
        priority = pod.priority
        if not marks.local_queue and self._takes_all:
            key = self._jobs.root_of(pod) or workload_key_of(pod, expansion_key(pod))
            if key not in self.workloads:
                marks, priority = evolve(marks, local_queue=self._jobs.queue_of(pod)), self._jobs.priority_of(pod)
        elif not marks.local_queue:
            if has_server_uid(pod) or (pod.namespace, _DEFAULT_QUEUE) not in self.catalog.local_queues:
                return None
            marks = evolve(marks, local_queue=_DEFAULT_QUEUE)
        if key not in self.workloads:
            self._serial += 1
            workload = Workload(str(key), pod.namespace, pod.creation_timestamp, self._serial, owner)
            workload.pod_priority = priority
            marks.give_to(workload)
            self.workloads[key] = workload
        return self.workloads[key]

    def _labelled_owner(self, pod: Pod) -> tuple[str, Marks]:
        """The job whose labels count, and those labels. The job is '' if the pod's own count."""
        owners = [(key, marks) for key in owner_keys(pod) if (marks := self._marks_of(key)) is not None]
        for key, marks in owners:
            if marks.local_queue or not key.startswith("Deployment/"):
                return key, marks
        return "", marks_of_pod(pod)

    def _marks_of(self, key: str) -> Marks | None:
        if key not in self._marks:
            manifest = self._manifest_of(key) if key.partition("/")[0] in MANAGED_KINDS else None
            self._marks[key] = None if manifest is None else marks_of(manifest)
        return self._marks[key]

    def note_manifest(self, manifest: Raw) -> None:
        """For a replay, which puts a job's pods without applying the job."""
        if manifest.get("kind") in MANAGED_KINDS:
            self._marks[key_of_manifest(manifest)] = marks_of(manifest)

    def read_marks_again(self, keys: Iterable[str]) -> None:
        """These jobs are applied or deleted."""
        for key in keys:
            self._marks.pop(key, None)
            if (workload := self.workloads.get(key)) is not None and (marks := self._marks_of(key)) is not None:
                marks.give_to(workload)
                self.changed[workload] = None

    def leave(self, key: str) -> None:
        workload, pod_set = self.of_pod.pop(key)
        del pod_set.pods[key]
        workload.unready.pop(key, None)
        self.changed[workload] = None

    def remove(self, workload: Workload) -> None:
        for key in workload.pod_keys():
            del self.of_pod[key]
        del self.workloads[workload.key]
        self.changed.pop(workload, None)
        self._own_keys.pop(workload.key, None)

    # --- flavors in a pod's spec --------------------------------------------------------------------------------------

    def as_submitted(self, pod: Pod) -> Pod:
        return evolve(pod, spec=self.submitted[pod.spec]) if pod.spec in self.submitted else pod

    def as_admitted(self, pod: Pod) -> Pod:
        """Pods that share a spec share it afterwards too, which the scheduler relies on for its speed."""
        spec = self.submitted.get(pod.spec, pod.spec)
        names = tuple(dict.fromkeys(self.of_pod[pod.key][1].flavors.values()))
        if (spec, names) not in self._with_flavors:
            flavors = self.catalog.flavors
            self._with_flavors[spec, names] = with_flavors(spec, (flavors[name] for name in names if name in flavors))
        admitted = self._with_flavors[spec, names]
        if admitted is not spec:
            self.submitted[admitted] = spec
        return pod if admitted is pod.spec else evolve(pod, spec=admitted)

    # --- dumps --------------------------------------------------------------------------------------------------------

    def add_dumped(self, context: Context, key: str, text: str) -> None:
        """A Workload that is known keeps the state that it has here."""
        manifest = json.loads(text)
        owners = dumps.owners_of(key, manifest)
        own_key = owners[0] if len(owners) == 1 else key
        self._serial += 1
        workload = None if own_key in self.workloads else dumps.read_workload(context, own_key, manifest, self._serial)
        if workload is not None:
            self.workloads[own_key] = workload
            self.changed[workload] = None
            self._dumped.update(dict.fromkeys((key, *owners), own_key))
            self._own_keys[own_key] = [name for each in workload.pod_sets for name in each.spec.node_selector or ()]

    def dumped(self, key: str) -> Workload | None:
        """The Workload that was dumped under this key."""
        return self.workloads.get(self._dumped.get(key, ""))

    def find_flavors(self, workload: Workload, pod_set: PodSet, pod: Pod) -> None:
        """A cluster has admitted the pod, so its spec shows the flavors. An eviction must take them out again."""
        known = self.catalog.flavors
        pairs = [pair for pair in workload.usage if pair[0] in known and dumps.is_in_flavor(pod.spec, known[pair[0]])]
        pod_set.flavors = pod_set.flavors or {resource: flavor for flavor, resource in pairs}
        if pod.spec not in self.submitted:
            own_keys = self._own_keys.get(workload.key, ())
            pod_set.spec = dumps.without_flavors(pod.spec, (known[flavor] for flavor, _ in pairs), own_keys)
            if pod_set.spec is not pod.spec:
                self.submitted[pod.spec] = pod_set.spec

    # --- fork and checkpoint ------------------------------------------------------------------------------------------

    def export_state(self) -> State:
        return {
            "workloads": list(map(_exported, self.workloads.values())),
            "changed": [workload.key for workload in self.changed],
            "submitted": list(self.submitted.items()),
            "serial": self._serial,
            "dumped": self._dumped.copy(),
            "own_keys": self._own_keys.copy(),
        }

    def restore_state(self, state: State) -> None:
        for fields in state["workloads"]:
            workload = Workload(**{**fields, "pod_sets": [PodSet(**each) for each in fields["pod_sets"]]})
            self.workloads[workload.key] = workload
            for pod_set in workload.pod_sets:
                self.of_pod.update(dict.fromkeys(pod_set.pods, (workload, pod_set)))
        self.changed = dict.fromkeys(self.workloads[key] for key in state["changed"])
        self.submitted, self._serial = dict(state["submitted"]), state["serial"]
        self._dumped, self._own_keys = state["dumped"], state["own_keys"]


def _exported(workload: Workload) -> State:
    pod_sets = [asdict(pod_set, recurse=False) for pod_set in workload.pod_sets]
    state: State = detached({**asdict(workload, recurse=False), "pod_sets": pod_sets})
    return state
