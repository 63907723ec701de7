"""Holds the pods of a scaled gang until its base gang has started, and gives KAI's pods to the stand-in."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence

from attrs import evolve

from gangsched.engine.model.decisions import Evict
from gangsched.engine.model.report import CycleReport
from gangsched.host.admission import Admission
from gangsched.host.controller import Gate, Obstacle
from gangsched.host.default import Host
from gangsched.host.grove.base_gangs import BaseGangs
from gangsched.host.grove.largest_pod import refusals_of_kai
from gangsched.host.jobs.index import JobIndex
from gangsched.host.jobs.owners import top_owner_key
from gangsched.manifests.reading.own_annotations import CLIQUE_MINIMUM, WANTED_QUEUE
from gangsched.manifests.workloads.grove import BASE_GANG, CLIQUE, GANG, GATE
from gangsched.manifests.workloads.keys import workload_key
from gangsched_framework.objects import QUEUE_NAME, ClusterObject, Group, Pod, PodGroup, Queue
from gangsched_framework.profile import KAI, STAND_IN, real_scheduler
from gangsched_framework.saved_state import State

_PER_PROFILE = ("ConservativeBackfill", "RemainingTimePreemption")
"""The plugins that plan for, or evict, only the jobs of their own profile."""
_MAY_BE_EVICTED = (
    "the pods of a set for KAI have their gang's priority here, but usually 0 in a cluster, so another scheduler may "
    "evict them for any pod with a priority above 0"
)
_EVICTS_NO_OTHERS = "the stand-in has evicted pods of another scheduler; KAI evicts only its own, so the gang may wait"


class Grove(Gate):
    """Starts with the first pod or group that needs it. ``put`` updates an object, and ``warn`` tells the user."""

    name = "grove"

    def __init__(
        self, host: Host, admission: Admission, put: Callable[[ClusterObject], None], warn: Callable[[str], None]
    ) -> None:
        self._host, self._core, self._admission, self._put, self._warn = host, host.core, admission, put, warn
        self._bases = BaseGangs(lambda gang: admission.wake(f"{GANG}={gang}"))
        self._gated: dict[str, dict[str, None]] = {}
        """For each base gang: the keys of the dumped pods that have Grove's gate until it starts."""
        self._has_new_queue = False
        self._refusals: dict[str, str] = {}
        """For each workload that has started here: why the real KAI would refuse one of its trees."""
        self._foreign_victims: set[str] = set()
        """The keys of this cycle's victims that belong to another scheduler than KAI."""

    # --- the stand-in -------------------------------------------------------------------------------------------------

    def routed[Member: Pod | Group](self, obj: Member) -> Member:
        """Return the pod or group with the queue of its KAI label, and with the stand-in as its scheduler."""
        if queue := self._queue_for(obj):
            obj = evolve(obj, annotations={**obj.annotations, QUEUE_NAME: queue})
        if isinstance(obj, Pod) and (scheduler := self._scheduler_for(obj)) != obj.scheduler_name:
            return evolve(obj, scheduler_name=scheduler)
        return obj

    def _scheduler_for(self, pod: Pod) -> str:
        is_for_kai = pod.scheduler_name == KAI and CLIQUE_MINIMUM in pod.annotations
        return STAND_IN if is_for_kai and KAI not in self._core.frameworks else pod.scheduler_name

    def _queue_for(self, obj: Pod | Group) -> str:
        wanted = obj.annotations.get(WANTED_QUEUE, "")
        return wanted if wanted in self._core.world.queues and QUEUE_NAME not in obj.annotations else ""

    def applied(self, obj: ClusterObject) -> None:
        self._has_new_queue |= isinstance(obj, Queue)
        if isinstance(obj, PodGroup):
            self._bases.follow_group(obj)

    def reconcile(self) -> None:
        if self._has_new_queue:  # it may come after the sets that name it
            self._has_new_queue = False
            for obj in list(filter(self._queue_for, (*self._core.world.forest.groups(), *self._pods()))):
                self._put(obj)
        if self._gated and self._host.controllers.enabled:
            self._lift_gates()

    def _caveat(self) -> str:
        return (
            f"KAI is not modelled: a copy of the profile {next(iter(self._core.frameworks))} stands in, without KAI's "
            "queues, quotas or scores; which spare pods start is only an estimate, and they may keep out a gang that "
            "KAI would start; KAI may also evict pods below priority 100, to reclaim or to consolidate"
        )

    def _caveats(self) -> list[str]:
        plugins = self._core.frameworks[STAND_IN].plugins
        apart = (f"{name} treats the stand-in's jobs apart from all others" for name in _PER_PROFILE if name in plugins)
        return [self._caveat(), *apart]

    def evicting(self, victim: Pod) -> None:
        if real_scheduler(victim.scheduler_name) != KAI:
            self._foreign_victims.add(victim.key)

    def cycle_ended(self, report: CycleReport) -> None:
        victims = {each.pod for each in report.decisions if isinstance(each, Evict)}
        self._note_broken_bases(victims)
        if STAND_IN in self._core.frameworks and KAI not in self._core.frameworks:
            self._compare_with_kai(report, has_foreign_victims=not victims.isdisjoint(self._foreign_victims))
        self._foreign_victims.clear()

    def _compare_with_kai(self, report: CycleReport, *, has_foreign_victims: bool) -> None:
        """Note where a cluster with the real KAI may have decided this cycle in another way."""
        pods = list(filter(None, map(self._core.pod, report.pods)))
        if root := self._core.world.forest.group(report.entity):
            for text in refusals_of_kai(self._core, root, report):
                self._refusals.setdefault(workload_key(root), text)
            if has_foreign_victims and any(pod.scheduler_name == STAND_IN for pod in pods):
                self._refusals.setdefault(workload_key(root), _EVICTS_NO_OTHERS)
        if self._could_evict_a_set(pods):
            self._warn(_MAY_BE_EVICTED)

    def _could_evict_a_set(self, pods: Iterable[Pod]) -> bool:
        """Whether one of these waits for another scheduler, and only a gang's priority protects a set's pod from it."""
        waiting = (pod for pod in pods if not pod.node_name and real_scheduler(pod.scheduler_name) != KAI)
        priorities = [pod.priority for pod in waiting if pod.priority > 0 and pod.preemption_policy != "Never"]
        if not priorities:
            return False
        lowest, known = min(priorities), self._core.world.pods.values()
        return any(pod.scheduler_name == STAND_IN and pod.node_name and pod.priority >= lowest for pod in known)

    def _note_broken_bases(self, victims: set[str]) -> None:
        """Warn if the victims break a base gang whose scaled gangs stay, as those then count as working."""
        broken = self._bases.broken_by(victims)
        staying = (pod for pod in self._core.world.pods.values() if pod.node_name and pod.key not in victims)
        if broken and any(f"{pod.namespace}/{pod.labels.get(BASE_GANG)}" in broken for pod in staying):
            self._warn(
                "an eviction broke a base gang of Grove while its scaled gangs kept their nodes; they count as "
                "working, although they may serve nothing, and Grove's terminationDelay is not modelled"
            )

    def workload_deleted(self, key: str) -> None:
        if text := self._refusals.pop(key, ""):  # a replay still has to report it
            self._warn(text)

    def caveats_of(self, pods: Sequence[Pod]) -> list[str]:
        keys = dict.fromkeys(map(workload_key, pods)) if self._refusals else ()
        refusals = [self._refusals[key] for key in keys if key in self._refusals]
        stands_in = KAI not in self._core.frameworks and any(pod.scheduler_name == STAND_IN for pod in pods)
        of_priority = [_MAY_BE_EVICTED] if self._could_evict_a_set(pods) else []
        return [*dict.fromkeys(refusals), *(self._caveats() if stands_in else ()), *of_priority]

    def surprises(self) -> Iterable[str]:
        return dict.fromkeys(self._refusals.values())

    # --- the gate -----------------------------------------------------------------------------------------------------

    def submitted(self, pod: Pod) -> Pod:
        if pod.scheduler_name == STAND_IN and STAND_IN not in self._core.frameworks:
            self._core.start_stand_in()
            for text in self._caveats():
                self._warn(text)
        self._bases.remove(pod.key)
        if CLIQUE_MINIMUM in pod.annotations and BASE_GANG not in pod.labels and not pod.terminal:
            group = self._core.world.forest.group(pod.group_key) if pod.group_key else None
            is_of_clique = isinstance(group, PodGroup) and group.name == pod.labels.get(CLIQUE)
            self._bases.add(pod, group.required if group and is_of_clique else None)
        elif GATE in pod.scheduling_gates and self.manages(pod):
            self._gated.setdefault(f"{pod.namespace}/{pod.labels[BASE_GANG]}", {})[pod.key] = None
        return pod

    def _lift_gates(self) -> None:
        """Remove Grove's gate from the dumped pods whose base gang has started."""
        for gang in list(filter(self._bases.is_running, self._gated)):
            for pod in filter(None, map(self._admission.pod, self._gated.pop(gang))):
                if GATE in pod.scheduling_gates:
                    self._put(
                        evolve(pod, scheduling_gates=tuple(gate for gate in pod.scheduling_gates if gate != GATE))
                    )

    def ending_with(self, pod: Pod, jobs: JobIndex) -> list[Pod]:
        """Return the pods of the scaled gangs that end with the duration of this pod's gang, if it is a base gang."""
        if CLIQUE_MINIMUM not in pod.annotations or BASE_GANG in pod.labels or GANG not in pod.labels:
            return []
        of_workload = jobs.by_top_owner().pods(top_owner_key(pod))
        return [each for each in of_workload if each.labels.get(BASE_GANG) == pod.labels[GANG]]

    def pod_bound(self, key: str) -> None:
        self._bases.bind(key)

    def pod_gone(self, key: str) -> None:
        self._bases.remove(key)

    def manages(self, pod: Pod) -> bool:
        return BASE_GANG in pod.labels and CLIQUE_MINIMUM in pod.annotations

    def obstacle(self, pod: Pod) -> Obstacle | None:
        if not self.manages(pod) or not self._host.controllers.enabled:
            return None
        base = pod.labels[BASE_GANG]
        if self._bases.has_started(gang := f"{pod.namespace}/{base}"):
            return None
        return Obstacle("controller", f"Grove holds it until its base gang {base} starts", waits_for=f"{GANG}={gang}")

    # --- fork and checkpoint ------------------------------------------------------------------------------------------

    def _pods(self) -> list[Pod]:
        return [*self._core.world.pods.values(), *self._admission.held.values()]

    def export_own_state(self) -> State:
        return {"refusals": self._refusals.copy(), "has_new_queue": self._has_new_queue}

    def restore_own_state(self, state: State) -> None:
        self._refusals, self._has_new_queue = dict(state["refusals"]), state["has_new_queue"]
        for pod in self._pods():
            if pod.scheduler_name == KAI and self._scheduler_for(pod) == STAND_IN:
                self._hand_to_stand_in(pod)
            else:
                self.submitted(pod)

    def _hand_to_stand_in(self, pod: Pod) -> None:
        """Give the stand-in a pod of the user's profile for KAI, after a restart without that profile."""
        moved = self.submitted(evolve(pod, scheduler_name=STAND_IN))
        if pod.key in self._admission.held:
            self._admission.held[pod.key] = moved
        else:
            self._core.delete(pod)
            self._core.add(moved)
