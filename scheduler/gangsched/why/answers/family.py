"""Finds the objects that make up a job: its top workload and all children, Kueue's Workloads, and its pods."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Sequence
from functools import cache, cached_property
from itertools import chain
from typing import NamedTuple

from gangsched.host.jobs.owners import owner_chain, owner_keys
from gangsched.manifests.dumps.facts import has_server_uid
from gangsched.manifests.dumps.observations import KUEUE_POD_GROUP
from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.workloads.keys import workload_key
from gangsched.why.happened.traces import Trace, Traces
from gangsched_framework.objects import Pod


class Family(NamedTuple):
    """The Kubernetes objects that make up one job. Objects that are missing from the input are left out.

    Attributes:
        workloads: The manifests of the job's workloads, such as a JobSet and its Jobs, by key. An owner precedes its
            children.
        queued: Kueue's Workload objects. Each is stored under the key of the workload or pod that it was created for.
        pods: All pods of the workloads, including those that exist only in the simulation.
        failed: The failed pods, each with the key of its controller.
    """

    workloads: dict[str, Raw]
    queued: dict[str, Raw]
    pods: list[Pod]
    failed: list[tuple[str, Trace]]


class Families:
    """Finds all Kubernetes objects that belong to a job, using indexes over the input's objects.

    Each index is built on first use and then kept, so that listing all jobs reads every object only once.
    """

    def __init__(self, traces: Traces) -> None:
        self.traces, self._given = traces, traces.given
        self._manifest = cache(self._given.manifest)

    def of(self, keys: Iterable[str], pods: Sequence[Pod]) -> Family:
        """Return all objects of one job, given some of its ``pods`` and the ``keys`` of some of its workloads."""
        # A pod that only the model has created names a controller that may not exist, or that is another job's.
        chains = (owner_chain(pod) if has_server_uid(pod) else owner_keys(pod)[::-1] for pod in one_of_each_owner(pods))
        given, owners = self._given, [*keys, *chain(*chains)]
        owners = [*dict.fromkeys(each for key in filter(None, owners) for each in (*self.traces.above(key), key))]
        # An owner that the input lacks, such as a CronJob, may have unrelated children. So the descent starts below it.
        workloads: dict[str, Raw] = {}
        members = {pod.key: pod for pod in pods}
        unvisited = owners[::-1]
        while unvisited:
            if (key := unvisited.pop()) not in workloads and (manifest := self._manifest(key)):
                workloads[key] = manifest
                members.update((pod.key, pod) for pod in self._pods.get(key, ()))
                unvisited += self._children.get(key, ())
        # The pods of a group share one Workload.
        plain = {pod.labels.get(KUEUE_POD_GROUP, pod.key): f"Pod/{pod.key}" for pod in reversed(pods)}
        queued = {key: given.facts.manifest(f"Workload/{key}") for key in (*owners, *workloads, *plain.values())}
        failed = [(key, trace) for key in workloads for trace in self._failed.get(key, ())]
        return Family(workloads, {key: each for key, each in queued.items() if each}, [*members.values()], failed)

    @cached_property
    def _children(self) -> dict[str, list[str]]:
        given, found = self._given, defaultdict(list)
        for key in (key for kind in given.kinds for key in given.facts.keys(kind.name)):
            if owner := self.traces.owner_of(key):
                found[owner].append(key)
        return found

    @cached_property
    def _pods(self) -> dict[str, list[Pod]]:
        found = defaultdict(list)
        for pod in self._given.pods.values():
            found[workload_key(pod)].append(pod)
        return found

    @cached_property
    def _failed(self) -> dict[str, list[Trace]]:
        found = defaultdict(list)
        for trace, *_ in self.traces.by_pod.values():
            if trace.record.get("phase") == "Failed" and trace.record["owner"]:
                found[owner_chain(self.traces.as_pod(trace))[-1]].append(trace)
        return found


def one_of_each_owner(pods: Iterable[Pod]) -> Iterable[Pod]:
    """Return one pod for each controller, because all pods of a controller have the same chain of owners."""
    return {pod.owner: pod for pod in pods}.values()
