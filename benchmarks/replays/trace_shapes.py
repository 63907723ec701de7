"""CPU time of event traces with gangs, trees and Jobs, and of an embedded engine under bursts.

    python -m benchmarks.replays.trace_shapes [SHAPE...]

Every replay of a trace takes the engine. Each shape runs at a tenth of its size and at its full size.
The last column says how many times the CPU time grew.
"""

from __future__ import annotations

import json
import sys
import tempfile
from collections.abc import Callable, Iterator, Sequence
from datetime import timedelta
from pathlib import Path
from random import Random
from time import process_time
from typing import Any

from benchmarks.job_tables import departments
from gangsched import Engine, replay_trace
from gangsched.gc_tuning import calm_collector
from gangsched_framework.api import GPU, wait
from gangsched_framework.testing import make_composite_pod_group, make_node, make_pod_group, make_pods

Manifest = dict[str, Any]

_HOSTNAME = "kubernetes.io/hostname"
_POST_FILTER = {"enabled": [{"name": "PreemptionToleration"}], "disabled": [{"name": "DefaultPreemption"}]}
TOLERATION = {
    "apiVersion": "kubescheduler.config.k8s.io/v1",
    "kind": "KubeSchedulerConfiguration",
    "profiles": [{"plugins": {"postFilter": _POST_FILTER}}],
}
_SAFE_FOR_A_MINUTE = {
    "preemption-toleration.scheduling.x-k8s.io/minimum-preemptable-priority": "9",
    "preemption-toleration.scheduling.x-k8s.io/toleration-seconds": "60",
}


def tree_trace(
    jobs: int,
    nodes: int,
    *,
    widths: Sequence[int] = (1, 2, 3),
    sizes: Sequence[int] = (1, 2, 4, 8),
    milli_cpus: Sequence[int] = (4000,),
    priorities: int = 1,
    gap: int = 10,
    longest: int = 3600,
    seed: int = 1,
) -> Iterator[Manifest]:
    """Yield a trace on nodes of 8 GPUs. Every ``gap`` seconds, a job of one of ``widths`` gangs arrives."""
    draw = Random(seed)
    yield {"gangsched_trace": 1}
    for number in range(nodes):
        status = {"allocatable": {"cpu": 96, GPU: 8, "pods": 110}}
        yield {"t": 0, "add": _manifest("v1", "Node", f"n{number}", {}, status=status)}
    for value in range(priorities):
        yield {
            "t": 0,
            "add": _manifest("scheduling.k8s.io/v1", "PriorityClass", f"p{value}", _SAFE_FOR_A_MINUTE, value=value),
        }
    for number in range(jobs):
        gangs = [
            (draw.choice(sizes), {GPU: draw.choice((1, 2, 4, 8)), "cpu": f"{draw.choice(milli_cpus)}m"})
            for _ in range(draw.choice(widths))
        ]
        for manifest in _job(f"job-{number}", gangs, f"p{draw.randrange(priorities)}", draw.randrange(20, longest)):
            yield {"t": gap * number, "add": manifest}


def _job(name: str, gangs: Sequence[tuple[int, Manifest]], priority: str, seconds: int) -> Iterator[Manifest]:
    """Yield a job that needs all its gangs. A gang is its number of pods and the limits of each."""

    def group(version: str, kind: str, own_name: str, gang: Manifest, **spec: Any) -> Manifest:
        spec |= {"schedulingPolicy": {"gang": gang}, "priorityClassName": priority, "disruptionMode": {"all": {}}}
        spec["workloadRef"] = {"workloadName": name, "templateName": own_name}
        return _manifest(f"scheduling.k8s.io/{version}", kind, own_name, {}, spec=spec)

    parent = {"parentCompositePodGroupName": name} if len(gangs) > 1 else {}
    if parent:
        yield group("v1alpha3", "CompositePodGroup", name, {"minGroupCount": len(gangs)})
    for number, (pods, limits) in enumerate(gangs):
        leaf = f"{name}-{number}"
        yield group("v1beta1", "PodGroup", leaf, {"minCount": pods}, **parent)
        containers = [{"name": "main", "image": "app", "resources": {"limits": limits}}]
        spec = {"containers": containers, "schedulingGroup": {"podGroupName": leaf}, "priorityClassName": priority}
        for index in range(pods):
            yield _manifest("v1", "Pod", f"{leaf}-{index}", {"gangsched.dev/duration": f"{seconds}s"}, spec=spec)


def running_trees(jobs: int) -> Iterator[Manifest]:
    """Yield a trace of trees that each need one of three gangs, and that end as a whole."""
    for line in tree_trace(jobs, 32, widths=(3,), gap=60):
        added = line.get("add", {})
        if added.get("kind") == "CompositePodGroup":
            added["spec"]["schedulingPolicy"] = {"gang": {"minGroupCount": 1}}
            added["metadata"]["annotations"] = {"gangsched.dev/duration": "15m"}
        elif added.get("kind") == "Pod":
            added["metadata"]["annotations"] = {}
        yield line


def deleted_nodes(jobs: int) -> Iterator[Manifest]:
    """Yield a backlog of trees. Every ten minutes, a node is deleted under its pods, and another takes its place."""
    header, *events = tree_trace(jobs, 32, widths=(2, 3))
    for event in events:
        event["add"].get("spec", {}).pop("disruptionMode", None)  # with `all`, each preemption would end in an Error
    for number, first in enumerate(events[:32]):
        time, replacement = 600 * (number + 1), first["add"] | {"metadata": {"name": f"new{number}"}}
        events += [{"t": time, "delete": f"node/n{number}"}, {"t": time, "add": replacement}]
    yield header
    yield from sorted(events, key=lambda event: event["t"])


def gangs_apart(jobs: int, *, required: bool) -> Iterator[Manifest]:
    """Yield a backlog of gangs whose pods prefer to be apart, or must spread over the nodes."""
    for line in tree_trace(jobs, 24, widths=(1,), gap=50):
        added = line.get("add", {})
        if added.get("kind") == "Node":
            added["metadata"]["labels"] = {_HOSTNAME: added["metadata"]["name"]}
        elif added.get("kind") == "Pod":
            spec = added["spec"]
            labels = added["metadata"]["labels"] = {"job": spec["schedulingGroup"]["podGroupName"]}
            term = {"topologyKey": _HOSTNAME, "labelSelector": {"matchLabels": labels}}
            if required:
                spec["topologySpreadConstraints"] = [{**term, "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}]
            else:
                terms = [{"weight": 100, "podAffinityTerm": term}]
                spec["affinity"] = {"podAntiAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": terms}}
        yield line


def hours_apart(jobs: int) -> float:
    """An embedded engine runs for four hours beside a backlog of gangs whose pods prefer to be apart."""
    engine = Engine(finish_by_duration=True)
    engine.apply([line["add"] for line in gangs_apart(jobs, required=False) if "add" in line])
    start = process_time()
    engine.run_until("4h")
    return process_time() - start


def equal_reclaimers(jobs: int) -> float:
    """Under Volcano's hierarchical drf, equal jobs of two queues wait, and search for victims in each session."""
    rows = [{"submit": 0, "duration": 600, "gpus": 1, "queue": "ab"[number % 2]} for number in range(jobs)]
    plugins = [{"name": "priority"}, {"name": "drf", "enableHierarchy": True}, {"name": "predicates"}]
    config = {"actions": "allocate, reclaim", "tiers": [{"plugins": plugins}]}
    start = process_time()
    replay_trace(rows, "12x8gpu", config=config, queues=departments(rows), quiet=True)
    return process_time() - start


def batch_trace(jobs: int) -> Iterator[Manifest]:
    """Yield a trace of Jobs with one to four pods. A third are gangs, and they keep 512 GPUs about two thirds full."""
    draw = Random(1)
    yield {"gangsched_trace": 1}
    for number in range(jobs):
        pods = draw.choice((1, 1, 2, 4))
        container = {"name": "main", "image": "app", "resources": {"limits": {GPU: draw.choice((1, 4))}}}
        template = {
            "metadata": {"annotations": {"gangsched.dev/duration": f"{draw.randrange(60, 4000)}s"}},
            "spec": {"containers": [container], "restartPolicy": "Never"},
        }
        gang = {"scheduling": {"schedulingPolicy": {"gang": {}}}} if number % 3 == 0 else {}
        spec = {"parallelism": pods, "completions": pods, "template": template, **gang}
        yield {"t": 30 * number, "add": _manifest("batch/v1", "Job", f"job-{number}", {}, spec=spec)}


def _manifest(version: str, kind: str, name: str, annotations: Manifest, **parts: Any) -> Manifest:
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name, "annotations": annotations}, **parts}


def _replayed(lines: Iterator[Manifest], **options: Any) -> float:
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "trace.jsonl")
        path.write_text("".join(json.dumps(line) + "\n" for line in lines))
        start = process_time()
        replay_trace(path, quiet=True, full_engine=True, **options)
        return process_time() - start


def _engine(**options: Any) -> Engine:
    engine = Engine(**options)
    engine.apply(make_node(f"n{number}").capacity(gpu=8, pods=110).obj() for number in range(1000))
    return engine


def _gang(name: str, pods: int) -> list[Any]:
    return [make_pod_group(name).min_count(pods).obj(), *make_pods(pods, name).requests(gpu=1).in_group(name).obj()]


def one_by_one(pods: int) -> float:
    """A gang arrives pod by pod, with ``run`` after each."""
    engine, objects = _engine(), _gang("train", pods)
    start = process_time()
    for obj in objects:
        engine.apply(obj)
        engine.run()
    return process_time() - start


def permits(gangs: int) -> float:
    """Gangs wait at Permit, and are then allowed."""
    handles = []

    class Approval:
        def __init__(self, args: Any, handle: Any) -> None:
            handles.append(handle)

        def permit(self, state: Any, pod: Any, node_name: str) -> Any:
            return wait(timedelta(minutes=5))

    engine = _engine(plugins=[Approval])
    engine.apply(*(_gang(f"job-{number}", 4) for number in range(gangs)))
    start = process_time()
    engine.run_ready()
    for waiting in handles[-1].waiting_pods:
        waiting.allow("Approval")
    engine.run_ready()
    return process_time() - start


def wide_tree(leaves: int) -> float:
    """A tree fails, because none of its pods fits a node."""
    engine = _engine()
    engine.apply(make_composite_pod_group("root").min_group_count(leaves).obj())
    for name in (f"leaf-{number}" for number in range(leaves)):
        engine.apply(make_pod_group(name).parent("root").min_count(1).obj())
        engine.apply(make_pods(1, name).requests(gpu=9).in_group(name).obj())
    start = process_time()
    engine.run()
    return process_time() - start


SHAPES: dict[str, tuple[int, Callable[[int], float]]] = {
    "waiting_trees": (130, lambda jobs: _replayed(tree_trace(jobs, 32, widths=(2, 3)))),
    "running_trees": (130, lambda jobs: _replayed(running_trees(jobs))),
    "deleted_nodes": (100, lambda jobs: _replayed(deleted_nodes(jobs))),
    "affinity": (150, lambda jobs: _replayed(gangs_apart(jobs, required=False))),
    "spread": (150, lambda jobs: _replayed(gangs_apart(jobs, required=True))),
    "hours_apart": (150, hours_apart),
    "reclaimers": (400, equal_reclaimers),
    "priorities": (100, lambda jobs: _replayed(tree_trace(jobs, 24, priorities=3))),
    "toleration": (70, lambda jobs: _replayed(tree_trace(jobs, 12, widths=(1,), priorities=3), config=TOLERATION)),
    "long_trace": (500, lambda jobs: _replayed(tree_trace(jobs, 512, sizes=(4, 8, 16, 32), gap=100), policy="drf")),
    "equal_gangs": (1200, lambda jobs: _replayed(tree_trace(jobs, 16, widths=(1,), sizes=(1,), gap=2))),
    "many_sizes": (
        400,
        lambda jobs: _replayed(tree_trace(jobs, 16, widths=(1,), sizes=(1,), milli_cpus=range(1000, 12000), gap=2)),
    ),
    "batch_jobs": (10_000, lambda jobs: _replayed(batch_trace(jobs), nodes="64x8gpu")),
    "one_by_one": (1500, one_by_one),
    "permits": (1000, permits),
    "wide_tree": (2000, wide_tree),
}
"""Each shape's full size, and the function that returns its CPU seconds at a size."""


def main() -> None:
    for name in sys.argv[1:] or SHAPES:
        size, measure = SHAPES[name]
        with calm_collector(collect=True):
            measure(2)  # so that no import is timed
            small, full = measure(size // 10), measure(size)
        print(f"{name:14} {size // 10:4}: {small:5.2f} s  {size:5}: {full:5.2f} s  {full / small:5.1f}x", flush=True)


if __name__ == "__main__":
    main()
