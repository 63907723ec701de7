"""A generated dump of a full GPU cluster under kube-scheduler, Volcano or Kueue, as kubectl would print it.

It has 15 pods for each node, with all the fields of ``dump_loading.py``. Three nodes in five have 8 GPUs, which jobs
hold. A job waits for every fourth node, and ``train`` is one of them. Each job has its own image, and a deadline.
"""

from __future__ import annotations

import json
import random
from collections.abc import Iterator
from itertools import count
from pathlib import Path
from typing import Any

from benchmarks.inputs import dump_loading
from benchmarks.inputs.dump_loading import Manifest, moment

SYSTEMS = ("kube", "volcano", "kueue")
GPU, KUEUE, VOLCANO, TEAMS = "nvidia.com/gpu", "kueue.x-k8s.io", "scheduling.volcano.sh/v1beta1", 20
_PRIORITIES = {"low": 10, "normal": 100, "service": 1000}


def owned_by(owner: Manifest) -> dict[str, Any]:
    link = {key: owner[key] for key in ("apiVersion", "kind")} | {"controller": True}
    return {"ownerReferences": [link | {key: owner["metadata"][key] for key in ("name", "uid")}]}


class BusyDump:
    def __init__(self, system: str, nodes: int) -> None:
        self.system, self.nodes, self.draw = system, nodes, random.Random(1)
        self.numbers, self.held = count(15 * nodes), [0] * TEAMS

    def write(self, path: Path) -> None:
        path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": [*self.items()]}))

    def items(self) -> Iterator[Manifest]:
        for name, value in _PRIORITIES.items():
            yield self.stored("scheduling.k8s.io/v1", "PriorityClass", name, value=value)
        yield from map(self.node, range(self.nodes))
        yield from map(self.service_pod, range(13 * self.nodes))
        with_gpus = [f"node-{at}" for at in range(self.nodes) if at % 5 < 3]
        while with_gpus:
            nodes = [with_gpus.pop() for _ in range(min(len(with_gpus), self.draw.choice((1, 1, 2, 4))))]
            for gpus in self.draw.choice(((8,), (8,), (4, 4), (4, 2, 2), (2, 2, 2, 1, 1))):
                self.held[team := self.draw.randrange(TEAMS)] += gpus * len(nodes)
                yield from self.job(f"running-{next(self.numbers)}", team, gpus, "normal", nodes)
        for at in range(self.nodes // 4):
            size, gpus = self.draw.choice((1, 2, 2, 4, 4, 8, 16)), self.draw.choice((2, 4, 8, 8))
            if at == self.nodes // 8:
                yield from self.job("train", 0, 8, "normal", [""] * 4)
            else:
                yield from self.job(f"waiting-{at}", at % TEAMS, gpus, self.draw.choice(("low", "normal")), [""] * size)
        yield from self.queues()

    def stored(self, version: str, kind: str, name: str, meta: Manifest | None = None, **parts: Any) -> Manifest:
        """Objects that hold pods are created one second apart, after the services."""
        number = next(self.numbers)
        created = {"creationTimestamp": moment(17 * 13 * self.nodes + number)}
        return dump_loading.stored(kind, name, number, **created, **meta or {}) | {"apiVersion": version, **parts}

    def node(self, number: int) -> Manifest:
        node = dump_loading.node(number)
        if number % 5 < 3:
            node["status"]["allocatable"][GPU] = "8"
            node["metadata"]["labels"]["pool"] = "gpu"
        return node

    def service_pod(self, number: int) -> Manifest:
        """A quarter of the services prefer to spread over nodes."""
        pod = dump_loading.pod(number, self.nodes)
        pod["spec"]["nodeName"] = f"node-{number % self.nodes}"
        pod["status"] = dump_loading.running(pod["spec"]["containers"], number)
        if number >= self.nodes and number // dump_loading.REPLICAS % 4 == 0:
            term = {
                "labelSelector": {"matchLabels": pod["metadata"]["labels"]},
                "topologyKey": "kubernetes.io/hostname",
            }
            preferred = {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 100, "podAffinityTerm": term}]}
            pod["spec"]["affinity"] = {"podAntiAffinity": preferred}
        return pod

    def job(self, name: str, team: int, gpus: int, urgency: str, nodes: list[str]) -> Iterator[Manifest]:
        """A Job with a pod on each of the ``nodes``; '' stands for a pod that waits."""
        queue, size, runs = f"team-{team}", len(nodes), bool(nodes[0])
        container = dump_loading.container("main", next(self.numbers), "token")
        container["resources"] = {"requests": {"cpu": str(4 * gpus), "memory": f"{16 * gpus}Gi", GPU: str(gpus)}}
        container["resources"]["limits"] = {GPU: str(gpus)}
        del container["volumeMounts"]
        spec = {"containers": [container], "restartPolicy": "Never", "priorityClassName": urgency}
        template: Manifest = {"metadata": {}, "spec": spec}
        deadline = 86_400 * self.draw.choice((1, 2, 3))
        of_job = {"parallelism": size, "completions": size, "activeDeadlineSeconds": deadline, "template": template}
        labels = {f"{KUEUE}/queue-name": queue} if self.system == "kueue" else {}
        owner = self.stored("batch/v1", "Job", name, {"namespace": queue, "labels": labels}, spec=of_job)
        started = owner["metadata"]["creationTimestamp"]
        is_held = of_job["suspend"] = self.system == "kueue" and not runs
        owner["status"] = {} if is_held else {"active": size, "startTime": started}
        yield owner
        yield self.workload(owner, gpus, runs=runs) if self.system == "kueue" else self.group(owner)
        for at, node in enumerate(() if is_held else nodes):
            meta = {"namespace": queue, **template["metadata"], **owned_by(owner)}
            own = {**spec, "priority": _PRIORITIES[urgency], "nodeName": node}
            status = dump_loading.running([container | {"volumeMounts": []}], 13 * self.nodes) if runs else {}
            yield self.stored("v1", "Pod", f"{name}-{at}", meta, spec=own, status={"phase": "Pending"} | status)

    def group(self, owner: Manifest) -> Manifest:
        """The Job's PodGroup, which its template is made to name."""
        name, queue = owner["metadata"]["name"], owner["metadata"]["namespace"]
        template, size = owner["spec"]["template"], owner["spec"]["parallelism"]
        urgency, meta = template["spec"]["priorityClassName"], {"namespace": queue}
        if self.system == "volcano":
            template["spec"]["schedulerName"] = "volcano"
            template["metadata"]["annotations"] = {"scheduling.k8s.io/group-name": name}
            spec = {"minMember": size, "queue": queue, "priorityClassName": urgency}
            return self.stored(VOLCANO, "PodGroup", name, meta, spec=spec, status={"phase": "Inqueue"})
        template["spec"]["schedulingGroup"] = {"podGroupName": name}
        spec = {"schedulingPolicy": {"gang": {"minCount": size}}, "priority": _PRIORITIES[urgency]}
        return self.stored("scheduling.k8s.io/v1beta1", "PodGroup", name, meta, spec=spec)

    def workload(self, owner: Manifest, gpus: int, *, runs: bool) -> Manifest:
        name, queue = owner["metadata"]["name"], owner["metadata"]["namespace"]
        template, size = owner["spec"]["template"], owner["spec"]["parallelism"]
        spec = {"queueName": queue, "podSets": [{"name": "main", "count": size, "template": template}]}
        spec["priority"] = _PRIORITIES[template["spec"]["priorityClassName"]]
        status: Manifest = {
            "conditions": [{"type": each, "status": str(runs)} for each in ("QuotaReserved", "Admitted")]
        }
        if runs:
            flavors, usage = dict.fromkeys(("cpu", "memory", GPU), "gpu"), {GPU: str(gpus * size)}
            assignment = {"name": "main", "count": size, "flavors": flavors, "resourceUsage": usage}
            status["admission"] = {"clusterQueue": queue, "podSetAssignments": [assignment]}
        meta = {"namespace": queue, **owned_by(owner)}
        return self.stored(f"{KUEUE}/v1beta2", "Workload", f"job-{name}", meta, spec=spec, status=status)

    def queues(self) -> Iterator[Manifest]:
        """Under Kueue, each team's quota of GPUs is what it holds."""
        version = f"{KUEUE}/v1beta2"
        if self.system == "kueue":
            yield self.stored(version, "ResourceFlavor", "gpu", spec={"nodeLabels": {"pool": "gpu"}})
        for team, gpus in enumerate(self.held):
            name, quotas = f"team-{team}", {"cpu": str(8 * gpus), "memory": f"{32 * gpus}Gi", GPU: str(gpus)}
            if self.system == "volcano":
                yield self.stored(VOLCANO, "Queue", name, spec={"weight": 1}, status={"state": "Open"})
            elif self.system == "kueue":
                resources = [{"name": key, "nominalQuota": value} for key, value in quotas.items()]
                group = {"coveredResources": [*quotas], "flavors": [{"name": "gpu", "resources": resources}]}
                spec = {"cohortName": "all", "namespaceSelector": {}, "preemption": {"reclaimWithinCohort": "Any"}}
                yield self.stored(version, "ClusterQueue", name, spec={**spec, "resourceGroups": [group]})
                yield self.stored(version, "LocalQueue", name, {"namespace": name}, spec={"clusterQueue": name})
