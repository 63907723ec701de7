"""Kueue's controller: it admits Workloads, evicts them, and watches whether their pods become ready.

    a pod joins a Workload -> line -> cycle -> admitted: its pods are created, with their flavors
                                ^                   |
                                +----- evicted <----+

The host reports each change at once, and the controller acts on it in ``reconcile``. A cycle takes no simulated time.
"""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from heapq import heappop, heappush

from attrs import evolve

from gangsched.documents.errors import printable
from gangsched.documents.kueue_configuration import KueueConfig
from gangsched.host.controller import Gate, GateQueue, Obstacle
from gangsched.host.kueue import dumps
from gangsched.host.kueue.by_weight import levels_of
from gangsched.host.kueue.catalog import Catalog
from gangsched.host.kueue.cycle import run_cycle
from gangsched.host.kueue.flavors import Assigner, Assignment, Progress
from gangsched.host.kueue.members import Members
from gangsched.host.kueue.pod_sets import (
    POD_GROUP_COUNT,
    count_with_quota,
    is_ready,
    pods_per_job,
    replaces_deleted_pods,
)
from gangsched.host.kueue.queues import Queues
from gangsched.host.kueue.quota import Queue, QuotaNode
from gangsched.host.kueue.topology.controller import TopologyController
from gangsched.host.kueue.topology.ledger import Ledger
from gangsched.host.kueue.workload import Usage, Workload
from gangsched.host.loops import EVICTIONS_IN_A_LOOP
from gangsched.host.requests import Requests
from gangsched.host.victims import has_controller
from gangsched.manifests.context import Context
from gangsched.manifests.facts import Facts, has_server_uid, workload_key
from gangsched.manifests.fields import Raw
from gangsched.manifests.holds import Suspension
from gangsched.manifests.kueue.objects import FlavorResource
from gangsched.manifests.kueue.store import CHANGES
from gangsched.manifests.marks import KUEUE_OBJECTS
from gangsched_framework import objects
from gangsched_framework.objects import ClusterObject, EntityKey, Group, Namespace, Node, Pod
from gangsched_framework.saved_state import State, detached

_GATE, _TOPOLOGY_GATE = "kueue.x-k8s.io/admission", "kueue.x-k8s.io/topology"


class Kueue(Gate):
    """Kueue's controller for one engine.

    ``config`` overrides a Configuration in the input. With ``takes_all``, jobs without a Kueue label are managed too.
    With ``places_all``, every flavor has a Topology.
    """

    name = "kueue"

    def __init__(
        self, api: Requests, context: Context, config: KueueConfig | None, *, takes_all: bool, places_all: bool
    ) -> None:
        self._api, self._admission, self._core = api, api.admission, api.jobs.core
        self._context, self._given_config, self._takes_all = context, config, takes_all
        self._kinds = context.kinds
        self.members = Members(context, api.jobs, api.workloads.manifest, self._admission.pod, takes_all=takes_all)
        self.elsewhere: dict[str, Usage] = {}
        """By ClusterQueue: the usage that a dump reports for Workloads that are missing from the dump."""
        # The queue names that jobs use. Filled only if `_shares_by_weight`, to make a ClusterQueue for each name.
        self._named_queues: dict[str, None] = {}
        self._places_all = places_all
        self._named_levels: dict[str, None] = {}  # the node labels that jobs have asked for, if `_places_all`
        self._gone: dict[str, None] = {}
        self._timers: list[tuple[int, str]] = []
        self._starting: dict[Workload, None] = {}  # admitted Workloads whose pods are not ready yet
        self._admissions = 0
        self._evictions: Counter[str] = Counter()  # how often each Workload was evicted in the current `reconcile`
        self._is_stale = True
        self._lacks_topologies = False  # True in a checkpoint of a release that skipped them
        self._read_catalog()
        self._build_queues()

    # --- Kueue's objects ----------------------------------------------------------------------------------------------

    def take_changes(self, *, is_new: bool = False) -> None:
        """Apply the changes to Kueue's objects. Call it after manifests are read, and before their pods are added.

        ``is_new`` means that this controller has seen none of the objects yet.
        """
        table = self._context.facts.get(KUEUE_OBJECTS, {})
        changes = {**(table if is_new else {}), **self._context.facts.pop(CHANGES, {})}
        if any(not key.startswith("Workload/") for key in changes):
            self._read_catalog()
            self._is_stale = True
        for key in changes:
            if key.startswith("Workload/") and key in table:
                self._add_dumped(key, json.loads(table[key]))
            elif (workload := self.members.dumped(key)) is not None:
                self._delete_dumped(workload)

    def _add_dumped(self, key: str, manifest: Raw) -> None:
        if (workload := self.members.add_dumped(key, manifest)) is None:
            return
        dumps.resume_timeouts(workload, manifest, self._context, self.config, self._core.now)
        if workload.timer is not None:
            heappush(self._timers, (workload.timer, workload.key))
        if workload.admitted_by and (workload.timer is not None or not workload.was_ready):
            self._starting[workload] = None
        if unseen := self.elsewhere.get(workload.admitted_by):  # its ClusterQueue came in an earlier read
            self.elsewhere[workload.admitted_by] = dict(Counter(unseen) - Counter(workload.usage))
            self._is_stale = True

    def _delete_dumped(self, workload: Workload) -> None:
        """A dumped Workload was deleted. If its job still exists, Kueue stops the job and creates a new Workload."""
        if not workload.pod_keys():
            self._remove(workload)
            return
        self.queues.dequeue(workload)
        workload.timestamp, workload.is_dumped = self._core.now, False
        self.members.changed[workload] = None
        if workload.admitted_by:
            self._evict(workload, _local_queue_key(workload), is_requeued=False)

    def _read_catalog(self) -> None:
        self.catalog = Catalog(self._context.facts.get(KUEUE_OBJECTS, {}), lacks_topologies=self._lacks_topologies)
        self._shares_by_weight = self._takes_all and not self.catalog.cluster_queues
        if self._shares_by_weight:
            world = self._core.world
            weights = dict.fromkeys(self._named_queues, 1) | {name: each.weight for name, each in world.queues.items()}
            self.catalog.share_by_weight(weights, world.nodes.values())
        if self._places_all:
            self.catalog.place_all(levels_of(self._named_levels, self._core.world.nodes.values()))
        self.config = self._given_config or self.catalog.config or KueueConfig()
        self.assigner = Assigner(self.catalog.flavors, self.config, oracle=self._core.accelerators is None)
        self.members.use(self.catalog, self.config)

    def _build_queues(self) -> None:
        world = self._core.world
        ledger = Ledger(world.nodes, world.pods, self.members.is_placed)
        self.queues = Queues(self.catalog, world.namespaces, ledger, by_name=self._takes_all)
        self._topology = TopologyController(self._api, self.members, self.queues, self._context.tell)

    def _rebuild(self, judged: Iterable[str] = ()) -> None:
        """Rebuild the queues and requeue the pending Workloads.

        Workloads whose keys are in ``judged`` have failed a cycle already, so they are parked until quota is released.
        """
        self._is_stale = False
        if self._shares_by_weight or self._places_all:
            self._read_catalog()
        self._build_queues()
        if self._places_all:
            self._topology.warn_of_unlabelled_nodes()
        for name, usage in self.elsewhere.items():
            if name in self.queues.all:
                self.queues.all[name].charge(usage)
        parked = set(judged)
        for workload in self.members.workloads.values():
            if workload.admitted_by:
                self.queues.charge(workload)
                if self.queues.is_drained(workload):
                    self.members.changed[workload] = None
            elif workload not in self.members.changed:
                self._enqueue(workload, was_judged=workload.key in parked)

    # --- notifications and queries from the host ----------------------------------------------------------------------

    def applied(self, obj: ClusterObject) -> None:
        if isinstance(obj, Namespace) or (self._shares_by_weight and isinstance(obj, Node | objects.Queue)):
            self._is_stale = True
        if self.queues.placing:
            if isinstance(obj, Node):
                self._is_stale |= bool(self._named_levels)  # the nodes give the order of the levels
                self._topology.node_changed(obj, is_deleted=obj.name not in self._core.world.nodes)
            elif isinstance(obj, Pod):
                self._topology.pod_changed(obj.key, may_free_room=bool(obj.node_name))

    def deleted(self, obj: ClusterObject) -> None:
        self.applied(obj)
        if isinstance(obj, Pod) and obj.key in self.members.of_pod:
            workload, pod_set = self.members.of_pod[obj.key]
            # A history deletes the pods whose work is over.
            if pod_set.pods[obj.key] and replaces_deleted_pods(self._kinds, workload) and not self._takes_all:
                pod_set.deleted += 1
                self.members.leave(obj.key)
        elif isinstance(obj, Group) and (owner := self.members.workloads.get(workload_key(obj))) is not None:
            owner.expect_no_replacement()
            self.members.changed[owner] = None

    def workload_applied(self, key: str) -> None:
        self.members.read_marks_again([key])

    def submitted(self, pod: Pod) -> Pod:
        """Put a new pod in its Workload. Returns the pod without the flavors of an earlier admission."""
        if pod.terminal:
            self.pod_gone(pod.key)
            return pod
        if pod.key in self._gone and self._admission.pod(pod.key) is None and has_controller(pod):
            if (alone := self.members.workloads.get(f"Pod/{pod.key}")) is not None:
                self._remove(alone)  # a replica's replacement gets a new Workload
        if pod.key not in self.members.of_pod:
            if self._core.pod(pod.key) is not None or (joined := self.members.join(pod)) is None:
                return pod
            if self._shares_by_weight and joined.local_queue not in self._named_queues:
                self._named_queues[joined.local_queue] = None
                self._is_stale = True
        elif not has_server_uid(pod) and self.members.follow_edit(pod):
            self.queues.wake_line_of(self.members.of_pod[pod.key][0])
        workload, pod_set = self.members.of_pod[pod.key]
        if self._places_all and pod_set.topology is not None:
            self._name_levels(pod_set.topology.levels)
        if pod.node_name:
            self.pod_bound(pod.key)
        elif pod_set.pods[pod.key] and not has_server_uid(pod):  # it replaces a victim of the scheduler
            workload.unready[pod.key] = None
            self.members.changed[workload] = None
        is_new = not (pod.node_name or has_server_uid(pod) or self._core.pod(pod.key))
        return self.members.as_submitted(pod) if is_new else pod

    def _name_levels(self, labels: Iterable[str]) -> None:
        for label in labels:
            if label not in self._named_levels:
                self._named_levels[label], self._is_stale = None, True

    def pod_gone(self, key: str) -> None:
        """Record that the pod is gone.

        ``reconcile`` checks that again before it acts, because a pod of the same name may be created in between.
        """
        if key in self.members.of_pod:
            self._gone[key] = None
        if self.queues.placing:
            self._topology.pod_changed(key, may_free_room=True)

    def pod_bound(self, key: str) -> None:
        if self.queues.placing:
            self._topology.pod_changed(key, may_free_room=False)
        if key in self.members.of_pod:
            workload = self.members.of_pod[key][0]
            workload.unready.pop(key, None)
            if workload in self._starting:
                self._watch_readiness(workload)

    def workload_deleted(self, key: str) -> None:
        """Drop the Workload of a deleted job."""
        self.members.read_marks_again([key])
        if (workload := self.members.workloads.get(key)) is not None:
            self._remove(workload)

    def manages(self, pod: Pod) -> bool:
        return pod.key in self.members.of_pod

    def queue_of(self, pod: Pod) -> GateQueue | None:
        workload = self.members.of_pod[pod.key][0] if self.manages(pod) else None
        if workload is None or not workload.local_queue:
            return None
        queue = self.catalog.queue_named(workload.namespace, workload.local_queue, by_name=self._takes_all)
        # The quota stays where it was reserved, even if the LocalQueue is gone or is missing from a dump.
        is_elsewhere = workload.admitted_by != queue.cluster_queue and workload.admitted_by in self.queues.all
        return queue._replace(cluster_queue=workload.admitted_by) if is_elsewhere else queue

    def has_resumed(self, pod: Pod) -> bool:
        """Whether the simulation has admitted the pod's job, so that a ``suspend`` in the dump no longer applies."""
        workload = self.members.of_pod[pod.key][0] if self.manages(pod) else None
        return workload is not None and not workload.is_dumped

    def obstacle(self, pod: Pod) -> Obstacle | None:
        if not self.manages(pod):
            return None
        workload, pod_set = self.members.of_pod[pod.key]
        if pod_set.pods[pod.key]:
            return None
        text = "Kueue has not admitted its job"
        if pod.key in workload.unready:
            text = "Kueue has admitted its job, but gives no place to the pods beyond the last whole slice"
        elif workload.admitted_by:
            text = f"Kueue has admitted its job with only {pod_set.admitted:,} of {pod_set.count:,} pods at a time"
        return Obstacle("kueue", text, waits_for=workload.key)

    def as_admitted(self, pod: Pod) -> Pod:
        return self.members.as_admitted(pod) if self.manages(pod) else pod

    def next_due(self) -> int | None:
        """When the next timeout or backoff ends."""
        while self._timers:
            time, key = self._timers[0]
            if (workload := self.members.workloads.get(key)) is not None and workload.timer == time:
                return time
            heappop(self._timers)
        return None

    # --- reconcile ----------------------------------------------------------------------------------------------------

    def reconcile(self) -> None:
        if self._api.workloads.with_ended_pods:
            return  # a Job is about to start its next completion, and must keep its quota
        self._evictions.clear()
        if self._is_stale:
            self._rebuild()
            self._measure_dumped_queues()
        self._catch_up()
        while (time := self.next_due()) is not None and time <= self._core.now:
            self._expire(self.members.workloads[heappop(self._timers)[1]])
        queues = self.queues
        # Kueue requeues parked Workloads a second after quota is released, so evaluate the current heads first.
        while (queues.to_judge or queues.to_wake) and not self.is_blocked and not self._api.admits_later:
            if queues.to_judge:
                self._run_cycles(queues.next_to_judge())
            else:
                queues.wake()

    @property
    def is_blocked(self) -> bool:
        """With blockAdmission, nothing is admitted while the pods of an admitted Workload are not ready."""
        return self.config.blocks_admission and bool(self._starting)

    def _catch_up(self) -> None:
        members = self.members
        while self._gone or members.changed:
            gone, self._gone = self._gone, {}
            for key in gone:
                pod = self._admission.pod(key)
                if key in members.of_pod and (pod is None or self._admission.is_suspended(pod)):
                    workload = members.of_pod[key][0]
                    members.leave(key)
                    if not workload.count:  # its job has ended
                        workload.expect_no_replacement()
            changed, members.changed = members.changed, {}
            for workload in changed:
                self._update(workload)

    def _update(self, workload: Workload) -> None:
        # A dumped Workload may hold quota though neither its pods nor its pod sets are in the input.
        is_listed_alone = workload.is_dumped and not workload.pod_sets
        if not (workload.count or workload.deleted or is_listed_alone):
            self._remove(workload)
            return
        self._note_caveats(workload)
        if self._has_started(workload):
            self._adopt(workload)
        if workload.admitted_by:
            self._update_admitted(workload)
            return
        self.queues.dequeue(workload)
        workload.pod_sets = [pod_set for pod_set in workload.pod_sets if pod_set.count]
        self.members.allow_partial_admission(workload)
        workload.is_dumped = workload.is_dumped or self._is_suspended_in_dump(workload)
        self._enqueue(workload, was_judged=workload.is_dumped)

    def _note_caveats(self, workload: Workload) -> None:
        """Attach the unmodelled settings to the job as caveats, so that every answer about it lists them."""
        texts = self.not_modelled(workload)
        for assumed in self._assumed(workload, self.queues.route(workload)[0]) if texts else ():
            self._context.tell(assumed)
        for text in texts:
            for key in {workload_key(pod) or f"Pod/{pod.key}": None for pod in self._each_pod(workload.pod_keys())}:
                Facts(self._context.facts).note_caveat(key, text)

    def not_modelled(self, workload: Workload) -> list[str]:
        """Describe the unmodelled settings of its ClusterQueue, flavors and Configuration, and what was assumed."""
        queue = self.queues.route(workload)[0]
        of_queue = () if queue is None else self.catalog.not_modelled(queue.spec)
        of_config = (f"{name} of Kueue's Configuration is not modelled" for name in self.config.not_modelled)
        return [*of_queue, *of_config, *self._assumed(workload, queue)]

    def _assumed(self, workload: Workload, queue: Queue | None) -> list[str]:
        """Describe what was assumed about the Workload, because the input lacks an object."""
        texts = [] if queue is None else self.catalog.unknown_topologies(queue.spec, workload)
        of_namespace = self.queues.assumed.get((workload.namespace, workload.local_queue))
        return [*texts, of_namespace] if of_namespace else texts

    def _enqueue(self, workload: Workload, *, was_judged: bool = False) -> None:
        if not self.refusal(workload):
            workload.priority = self.catalog.priorities.get(workload.priority_class, workload.pod_priority)
            self.queues.enqueue(workload, was_judged=was_judged)

    def refusal(self, workload: Workload) -> str:
        """Why a pending Workload cannot be queued in its ClusterQueue, or ''."""
        if not workload.is_active:
            return "its Workload is deactivated"
        if reason := self.members.never_resumed(workload):
            return reason
        if workload.count < workload.group_size and not workload.admission:
            return f"its group has {workload.count} of the {workload.group_size} pods that {POD_GROUP_COUNT} asks for"
        if workload.timer is not None:
            return "its pods were not ready in time, so it backs off"
        if workload.priority_class and workload.priority_class not in self.catalog.priorities:
            if self._takes_all:
                name = printable(workload.priority_class)
                self._context.tell(
                    f"the input has no WorkloadPriorityClass {name}, so its jobs have their pods' priority"
                )
            elif not Facts(self._context.facts).is_dump:  # a dump often leaves the classes out
                return f"the input has no WorkloadPriorityClass {workload.priority_class}"
        return self.queues.route(workload)[1]

    def _remove(self, workload: Workload) -> None:
        self.queues.dequeue(workload)
        self.queues.release(workload)
        self._starting.pop(workload, None)
        for key in workload.pod_keys() if self.queues.placing else ():
            self.queues.ledger.note_pod(key)  # a pod that outlives its Workload takes room as any other
        self.members.remove(workload)
        self._admission.wake(workload.key)

    # --- cycles -------------------------------------------------------------------------------------------------------

    def _run_cycles(self, roots: Sequence[QuotaNode]) -> None:
        """Run cycles on the cohort trees until they stop admitting, preempting or parking Workloads."""
        progress: dict[Workload, Progress] = {}
        idle_cycles = 0
        has_tried_first_flavors = False  # since the last move; a StrictFIFO head starts over after its last flavor
        while (heads := self.queues.heads(roots)) and idle_cycles <= len(self.catalog.flavors):
            has_tried_first_flavors |= not progress
            decisions = run_cycle(heads, self.assigner, progress, is_fair=bool(self.config.fair_strategies))
            unplaced = (*decisions.failed, *decisions.skipped)
            progress = {entry.workload: entry.progress for entry in unplaced if entry.progress}
            has_moved = bool(decisions.admitted)
            for entry in decisions.failed:
                entry.queue.line.preemptor = None
                if not entry.progress:
                    has_moved |= self.queues.park(entry.workload)
            for entry in decisions.admitted:
                if not self.is_blocked:
                    self._admit(entry)
            for entry in decisions.preempting:
                has_moved |= self._preempt(entry)
            self._catch_up()
            if self.is_blocked:
                return
            if has_moved:
                idle_cycles, has_tried_first_flavors = 0, False
            elif progress or not has_tried_first_flavors:
                idle_cycles += 1
            else:
                break
        for root in roots:
            self.queues.to_judge.pop(root, None)

    def _admit(self, entry: Assignment) -> None:
        workload = entry.workload
        self.queues.dequeue(workload)
        self._admissions += 1
        workload.admitted_by, workload.admission = entry.queue.name, self._admissions
        workload.usage, workload.size, workload.is_dumped = entry.usage, workload.count, False
        for pod_set, count, flavors in zip(workload.pod_sets, entry.counts, entry.flavors, strict=True):
            pod_set.admitted, pod_set.flavors = count, flavors
            pod_set.pods_per_job = pods_per_job(self._kinds, workload, self._each_pod(pod_set.pods))
        if self.queues.placing:
            self._topology.assign(workload, entry.placements)
        self.queues.charge(workload)
        self._let_pods_in(workload)
        self._admission.retry_refused()  # also retry pods that the dump showed as suspended

    def _preempt(self, entry: Assignment) -> bool:
        """Evict the entry's victims. Returns True if the cycle made progress.

        If a victim has been evicted too often in this reconcile, the preemptions are looping. The preemptor is then
        parked instead.
        """
        if any(self._evictions[victim.workload.key] >= EVICTIONS_IN_A_LOOP for victim in entry.victims):
            return self.queues.park(entry.workload)
        entry.queue.line.preemptor = entry.workload
        for victim in entry.victims:
            self._evictions[victim.workload.key] += 1
            self._evict(victim.workload, EntityKey(entry.workload.name))
        return True

    # --- admitted Workloads -------------------------------------------------------------------------------------------

    def _update_admitted(self, workload: Workload) -> None:
        self.queues.charge(workload)
        if workload.is_dumped:
            self._place_in_admission(workload)
        has_new_role = any(each.count and not each.admitted for each in workload.pod_sets)
        has_grown = has_new_role or workload.count > workload.size
        if has_grown or self.queues.is_drained(workload):
            self._evict(workload, _local_queue_key(workload))
        elif workload.placements and (failed_node := self._topology.replace_failed_node(workload)):
            self._evict(workload, failed_node)
        else:
            self._drop_surplus(workload)
            self._return_quota(workload)
            self._let_pods_in(workload)

    def _drop_surplus(self, workload: Workload) -> None:
        """Drop the pods that a partial admission left out, once any pod of the Workload has ended.

        The Job can then never run at its full size, so those pods would wait for ever.
        """
        if workload.min_count and not workload.runs_surplus and workload.count + workload.deleted < workload.size:
            surplus = [key for each in workload.pod_sets for key, is_in in each.pods.items() if not is_in]
            self._api.drop_unneeded(self._pods(surplus))
            for key in surplus:
                self.members.leave(key)

    def _return_quota(self, workload: Workload) -> None:
        queue = self.queues.all.get(workload.admitted_by)
        counts = [
            count_with_quota(self._kinds, workload, each, self._each_pod(each.pods)) for each in workload.pod_sets
        ]
        if queue is not None and counts != [pod_set.admitted for pod_set in workload.pod_sets]:
            before = Counter(self._usage_of(workload, queue))
            for pod_set, count in zip(workload.pod_sets, counts, strict=True):
                pod_set.admitted = count
            # Subtract, because a dumped Workload may also hold quota for pods that the input lacks.
            returned = before - Counter(self._usage_of(workload, queue))
            self.queues.lower_usage(workload, dict(Counter(workload.usage) - returned))

    def _usage_of(self, workload: Workload, queue: Queue) -> Usage:
        usage: Counter[FlavorResource] = Counter()
        for pod_set in workload.pod_sets:
            requests = self.assigner.requests_of(pod_set, queue)
            for resource, flavor in pod_set.flavors.items():
                usage[flavor, resource] += requests.get(resource, 0) * pod_set.admitted
        return dict(+usage)

    def _let_pods_in(self, workload: Workload) -> None:
        for pod_set in workload.pod_sets:
            outside = [key for key, is_in in pod_set.pods.items() if not is_in]
            room = pod_set.admitted - (len(pod_set.pods) - len(outside))
            entering: Sequence[Pod] = self._pods(outside[:room])
            if workload.placements:
                entering = self._topology.with_places(workload, pod_set, entering)
            for pod in entering:
                pod_set.pods[pod.key] = True
                if not pod.node_name or pod.deleting:
                    workload.unready[pod.key] = None
                if _GATE in pod.scheduling_gates and pod.key not in self._admission.held:
                    gates = tuple(gate for gate in pod.scheduling_gates if gate not in (_GATE, _TOPOLOGY_GATE))
                    self._api.put(evolve(self.members.as_admitted(pod), scheduling_gates=gates))
        self._admission.wake(workload.key)
        self._watch_readiness(workload)

    def _pods(self, keys: Iterable[str]) -> list[Pod]:
        return list(self._each_pod(keys))

    def _each_pod(self, keys: Iterable[str]) -> Iterator[Pod]:
        return filter(None, map(self._admission.pod, keys))

    def _evict(self, workload: Workload, by: EntityKey, *, is_requeued: bool = True) -> None:
        """Evict the Workload. Without ``is_requeued``, it comes back as a new one.

        Its quota is released at once, because Kueue does not count terminating pods as active.
        """
        admitted = [key for pod_set in workload.pod_sets for key, is_in in pod_set.pods.items() if is_in]
        self.queues.release(workload)
        self._starting.pop(workload, None)
        workload.unready, workload.was_ready, workload.timer, workload.is_dumped = {}, False, None, False
        workload.is_evicted, workload.is_requeued = False, is_requeued
        workload.expect_no_replacement()
        for pod_set in workload.pod_sets:
            pod_set.pods, pod_set.admitted, pod_set.flavors = dict.fromkeys(pod_set.pods, False), 0, {}
            pod_set.pins = {}
        self.members.changed[workload] = None
        self._api.suspend(self._pods(admitted), by)

    # --- waitForPodsReady ---------------------------------------------------------------------------------------------

    def _watch_readiness(self, workload: Workload) -> None:
        if is_ready(self._kinds, workload):
            self._starting.pop(workload, None)
            workload.was_ready, workload.timer = True, None
        elif workload not in self._starting:
            self._starting[workload] = None
            if timeout := self.config.recovery_timeout if workload.was_ready else self.config.ready_timeout:
                self._set_timer(workload, timeout)

    def _set_timer(self, workload: Workload, delay: int) -> None:
        workload.timer = self._core.now + delay
        heappush(self._timers, (workload.timer, workload.key))

    def _expire(self, workload: Workload) -> None:
        config = self.config
        workload.timer = None
        self.members.changed[workload] = None
        if workload.admitted_by:
            self._evict(workload, _local_queue_key(workload))
            workload.timeouts += 1
            if not config.requeues_by_creation:
                workload.timestamp = self._core.now
            if config.backoff_limit is not None and workload.timeouts > config.backoff_limit:
                workload.is_active = False
            else:
                self._set_timer(workload, min(config.backoff_base << (workload.timeouts - 1), config.backoff_max))
        self._catch_up()
        if workload.is_dumped:
            self.queues.wake_line_of(workload)  # it was parked, but the cluster had not tried it

    # --- what a cluster has decided -----------------------------------------------------------------------------------

    def _is_suspended_in_dump(self, workload: Workload) -> bool:
        suspended = self._context.holds.suspended
        if workload.admission or not suspended:
            return False
        first = self._pods(workload.pod_keys()[:1])
        return any(suspended.get(workload_key(pod)) is Suspension.IN_CLUSTER for pod in first)

    def _has_started(self, workload: Workload) -> bool:
        """Whether the job has pods, though the input has no Workload for it and the simulation has not admitted it."""
        if workload.admitted_by or workload.admission or workload.is_dumped:
            return False
        pods = (self._core.pod(key) for key in workload.pod_keys())
        return any(pod is not None and _GATE not in pod.scheduling_gates for pod in pods)

    def _place_in_admission(self, workload: Workload) -> None:
        """Count the job's pods among those that the cluster has admitted.

        The cluster's own pods are admitted, however many they are. Others are admitted up to the Workload's size.
        """
        facts, placed = Facts(self._context.facts), sum(sum(each.pods.values()) for each in workload.pod_sets)
        for pod_set in workload.pod_sets:
            outside = self._pods(key for key, is_in in pod_set.pods.items() if not is_in)
            for pod in outside:
                if placed < workload.size or has_server_uid(pod) or facts.is_observed(pod):
                    placed += 1
                    pod_set.pods[pod.key] = True
                    self.members.find_flavors(workload, pod_set, pod)
                    if workload in self._starting and not pod.node_name:
                        workload.unready[pod.key] = None
            self._topology.take_over(workload, pod_set)
            pod_set.admitted = max(pod_set.admitted, sum(pod_set.pods.values()) or pod_set.declared)
            if outside or not pod_set.pods_per_job:
                pod_set.pods_per_job = pods_per_job(self._kinds, workload, self._each_pod(pod_set.pods))
        workload.size = max(workload.size, placed)

    def _adopt(self, workload: Workload) -> None:
        """Treat a job as admitted if its pods exist but the input has no Workload for it.

        Each pod set is charged to the first flavors that match its pods.
        """
        self.queues.dequeue(workload)
        queue, flavors = self.queues.route(workload)[0], self.catalog.flavors
        workload.admitted_by = "?" if queue is None else queue.name
        workload.priority = self.catalog.priorities.get(workload.priority_class, workload.pod_priority)
        workload.admission, workload.is_dumped = workload.timestamp - 2**63, True
        workload.size, workload.was_ready = workload.count, True
        if queue is None:
            return
        for pod_set in workload.pod_sets:
            pod_set.admitted = pod_set.count
            for resource in self.assigner.requests_of(pod_set, queue):
                names = queue.group_of[resource].flavors if resource in queue.group_of else ()
                suiting = [
                    name for name in names if name in flavors and not self.assigner.mismatch(name, pod_set, queue)
                ]
                if suiting:
                    pod_set.flavors[resource] = suiting[0]
        workload.usage = self._usage_of(workload, queue)
        if queue.ledger is not None:
            self._topology.infer_placements(workload)

    def _measure_dumped_queues(self) -> None:
        """Charge each dumped ClusterQueue for reported usage that no known Workload explains.

        A dump of one namespace lacks the Workloads of the other namespaces.
        """
        if self._takes_all and not Facts(self._context.facts).is_dump:
            return  # a replay may take its queues from a cluster, but not that cluster's jobs
        for workload in self.members.changed:  # their usage is known too, and no rule may lower it before it is counted
            if self._has_started(workload):
                self._adopt(workload)
                self.queues.charge(workload)
        table = self._context.facts.get(KUEUE_OBJECTS, {})
        for name, queue in self.queues.all.items():
            if name not in self.elsewhere:
                reserved = dumps.reserved_in(json.loads(table.get(f"ClusterQueue/default/{name}", "{}")))
                unseen = {key: amount - queue.used[key] for key, amount in reserved.items() if amount > queue.used[key]}
                self.elsewhere[name] = unseen
                queue.charge(unseen)

    # --- fork and checkpoint ------------------------------------------------------------------------------------------

    def export_state(self) -> State:
        queues = self.queues
        return {
            "members": self.members.export_state(),
            "elsewhere": detached(self.elsewhere),
            "named_queues": self._named_queues.copy(),
            "named_levels": self._named_levels.copy(),
            "gone": self._gone.copy(),
            "starting": [workload.key for workload in self._starting],
            "admissions": self._admissions,
            "is_stale": self._is_stale,
            "lacks_topologies": self._lacks_topologies,
            "parked": [each.key for each, queue in queues.line_of.items() if queue.line.is_parked(each)],
            "preemptors": [queue.line.preemptor.key for queue in queues.all.values() if queue.line.preemptor],
            "to_judge": [name for name, queue in queues.all.items() if queue.root in queues.to_judge],
            "to_wake": [name for name, queue in queues.all.items() if queue.root in queues.to_wake],
        }

    def restore_state(self, state: State | None) -> None:
        if state is None:
            return
        self.members.restore_state(state["members"])
        workloads = self.members.workloads
        self.elsewhere, self._named_queues, self._gone = state["elsewhere"], state["named_queues"], state["gone"]
        self._named_levels = state.get("named_levels", {})
        self._starting = dict.fromkeys(workloads[key] for key in state["starting"])
        self._admissions, self._lacks_topologies = state["admissions"], state.get("lacks_topologies", True)
        if self._lacks_topologies:
            self._read_catalog()
        self._timers = sorted((each.timer, key) for key, each in workloads.items() if each.timer is not None)
        self._rebuild(judged=state["parked"])
        self._is_stale = state["is_stale"]
        queues = self.queues
        for key in state["preemptors"]:
            if (queue := queues.line_of.get(workloads[key])) is not None:
                queue.line.preemptor = workloads[key]
        queues.to_judge = {queue.root: None for name, queue in queues.all.items() if name in state["to_judge"]}
        queues.to_wake = {queue.root: None for name, queue in queues.all.items() if name in state["to_wake"]}


def _local_queue_key(workload: Workload) -> EntityKey:
    """The key that is reported as the evictor if the eviction is not a preemption."""
    return EntityKey(f"localqueue/{workload.namespace}/{workload.local_queue}")
