"""Reports what Kueue's own objects, and the simulation of its admission, say about a job."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import cached_property
from typing import TYPE_CHECKING
from weakref import WeakKeyDictionary

from attrs import evolve

from gangsched.manifests.facts import dig, items_at, key_of, keys_of, text_at
from gangsched.manifests.fields import Raw
from gangsched.manifests.marks import KUEUE_QUEUE
from gangsched.why.model import Forecast
from gangsched.why.state.cluster import Cluster
from gangsched.why.state.jobs import Job
from gangsched_framework.objects import Pod

if TYPE_CHECKING:
    from gangsched.host.kueue.controller import Kueue
    from gangsched.host.kueue.quota import Queue
    from gangsched.host.kueue.topology.waiting import Unplaced
    from gangsched.host.kueue.workload import Workload
    from gangsched.why.evidence.kueue_quota import Wait, Waits

_WAITS: WeakKeyDictionary[Cluster, Waits] = WeakKeyDictionary()
"""One ``Waits`` for each ``Cluster``, shared by its jobs."""


class Queued:
    """A job with its Workload and queues, as far as the input holds them. ``keys`` name the job and its owners.

    ``local`` is its LocalQueue, or '' if Kueue does not manage the job.
    """

    def __init__(self, cluster: Cluster, keys: Sequence[str], pods: Sequence[Pod] = ()) -> None:
        facts, self._cluster = cluster.facts, cluster
        self.workload = next(filter(None, (facts.manifest(f"Workload/{key}") for key in keys)), None)
        self._manifest = cluster.manifest(keys[-1]) if keys else None
        self.local = (
            text_at(self.workload, "spec", "queueName")
            or text_at(self._manifest, "metadata", "labels", KUEUE_QUEUE)
            or (pods[0].labels.get(KUEUE_QUEUE, "") if pods else "")
        )
        self._local_queue = self._read_local(keys[0].split("/")[1], self.local) if self.local else None
        self._name = text_at(self._local_queue, "spec", "clusterQueue")
        self._queue = facts.manifest(key_of("ClusterQueue", "", self._name))
        self._kueue = cluster.engine.api_server.kueue
        self.simulated = _simulated(self._kueue, keys, pods)
        if self.simulated is not None:
            self.local = self.simulated.local_queue

    @classmethod
    def of(cls, cluster: Cluster, job: Job) -> Queued:
        return cls(cluster, keys_of(job.pods[0]) if job.pods else (), job.pods)

    @property
    def is_admitted(self) -> bool:
        return _holds(self.workload, "Admitted")

    def _read_local(self, namespace: str, name: str) -> Raw | None:
        return self._cluster.facts.manifest(key_of("LocalQueue", namespace, name))

    def conditions(self) -> Iterator[str]:
        """The Workload's conditions, its admission checks that have not passed, and why its queue is inactive."""
        name = f"workload/{text_at(self.workload, 'metadata', 'name')}"
        for each in items_at(self.workload, "status", "conditions"):
            yield f"{name}: {_condition_text(each)}"
        for each in items_at(self.workload, "status", "admissionChecks"):
            if (state := text_at(each, "state")) != "Ready":
                yield f"{name}: admission check {text_at(each, 'name')} is {state}: {text_at(each, 'message')}"
        for each in items_at(self._queue, "status", "conditions"):
            if (each.get("type"), each.get("status")) == ("Active", "False"):
                yield f"clusterqueue/{self._name}: {_condition_text(each)}"

    @cached_property
    def wait(self) -> Wait | None:
        """Why the quota tree does not admit the job."""
        if self._kueue is None or self.simulated is None or self._lacks_queue():
            return None
        from gangsched.why.evidence.kueue_quota import Waits  # most inputs have no Kueue

        if self._cluster not in _WAITS:
            _WAITS[self._cluster] = Waits(self._kueue, knows_nodes=not self._cluster.is_partial)
        return _WAITS[self._cluster].of(self.simulated)

    @property
    def unplaced(self) -> Unplaced | None:
        """Why the job has no place in a Topology, if that is what holds it back."""
        return self.wait.unplaced if self.wait else None

    def cluster_queue(self) -> Queue | None:
        return self._kueue.queues.route(self.simulated)[0] if self._kueue and self.simulated else None

    def _lacks_queue(self) -> bool:
        """Whether a dump has left out the LocalQueues of the job's namespace, so that its queue is unknown."""
        if self.simulated is None or not self.simulated.is_dumped or self._local_queue is not None:
            return False
        return not any(self._cluster.facts.manifests("LocalQueue", self.simulated.namespace))

    def quota_lines(self) -> list[str]:
        """The quota and usage of the ClusterQueue."""
        if not self.local:
            return []
        if self.simulated is None or (queue := self.cluster_queue()) is None:
            absent = f"ClusterQueue {self._name}" if self._name else f"LocalQueue {self.local}"
            return [] if self.wait or self._queue else [f"Kueue's {absent} is not in the input."]
        from gangsched.why.evidence.kueue_quota import quota_line

        return [quota_line(self.simulated, queue)]

    def not_modelled(self) -> list[str]:
        return self._kueue.not_modelled(self.simulated) if self._kueue and self.simulated else []

    def wait_lines(self) -> list[str]:
        """Lines on why Kueue has not admitted a dumped job. A permanent reason is left to ``obstacle``."""
        if self.wait is not None:
            return [] if self.wait.is_final else [_sentence(self.wait.text)]
        workload = self.simulated
        is_pending = workload is not None and workload.count and not workload.admitted_by and self.cluster_queue()
        return ["By the quotas in the input, Kueue could admit it now."] if is_pending else []

    def suspension_text(self) -> str:
        """Why the job is still suspended, as far as its Workload shows."""
        if self.workload is None:
            return (
                f"it is suspended for Kueue's queue {self.local}, and the input holds no Workload of it. If the cluster"
                " has none either, Kueue is not running or does not manage this kind or namespace."
            )
        if dig(self.workload, "spec", "active") is False:
            return "its Workload is deactivated (spec.active: false), so Kueue does not admit it."
        if self.is_admitted:
            return "Kueue has admitted it, but it is still suspended. See the log of Kueue's controller."
        if _holds(self.workload, "QuotaReserved"):
            return "Kueue has reserved its quota, and keeps it suspended until its admission checks pass."
        return f"Kueue keeps it suspended in queue {self.local}, so it has no pods yet."

    def obstacle(self) -> str:
        """A sentence on why Kueue would not admit a dumped job even if all other jobs ended; '' if it would.

        The lack of a place is a cause of its own, so it is left out.
        """
        if self.simulated is None or not self.simulated.is_dumped or self.is_admitted or self.unplaced:
            return ""
        return _sentence(self.wait.text) if self.wait is not None and self.wait.is_final else ""

    def place(self, forecast: Forecast | None = None) -> Forecast:
        """The forecast, with the job's position among the pending Workloads of its ClusterQueue."""
        forecast = forecast or Forecast(reason="the model cannot tell when Kueue admits it")
        queue = self.cluster_queue()
        line = [] if queue is None else list(queue.line)
        if queue is None or self.simulated is None or self.simulated not in line:
            return forecast
        return evolve(forecast, queue=queue.name, position=line.index(self.simulated) + 1, waiting=len(line))


def _simulated(kueue: Kueue | None, keys: Sequence[str], pods: Sequence[Pod]) -> Workload | None:
    """The job's Workload in the simulation. If it has several, one that is not admitted is preferred."""
    if kueue is None:
        return None
    members = kueue.members
    found = [members.of_pod[pod.key][0] for pod in pods if pod.key in members.of_pod]
    found += filter(None, map(members.dumped, keys))
    return min(found, key=lambda workload: bool(workload.admitted_by), default=None)


def labels_of_flavors(cluster: Cluster, pod: Pod) -> set[str]:
    """The keys that Kueue has added to the pod's nodeSelector."""
    kueue = cluster.engine.api_server.kueue
    submitted = pod.spec if kueue is None else kueue.members.as_submitted(pod).spec
    return set(pod.spec.node_selector or ()).difference(submitted.node_selector or ())


def _sentence(clause: str) -> str:
    return f"{clause[:1].upper()}{clause[1:]}."


def is_held(workload: Raw | None) -> bool:
    return workload is not None and not (_holds(workload, "Admitted") or _holds(workload, "Finished"))


def _holds(workload: Raw | None, condition: str) -> bool:
    conditions = items_at(workload, "status", "conditions")
    return any((each.get("type"), each.get("status")) == (condition, "True") for each in conditions)


def _condition_text(condition: Raw) -> str:
    message = text_at(condition, "message") or text_at(condition, "reason")
    return f"{text_at(condition, 'type')}={text_at(condition, 'status')}: {message}"
