"""CPU time of gangs, and of gangs in racks, under common profiles, each compared with a similar profile.

    python -m benchmarks.engine.profiles [--nodes 1000] [--gangs 200] [--rounds 3] [--slow]

Each gang has five pods of one of three sizes, and a rack has 20 nodes. The time is that of ``run``, with cold caches.
Each figure is the median of the rounds' ratios. --slow measures the profiles that lose a fast path instead.
Goal: without --slow, no ratio is above 1.5.
"""

from __future__ import annotations

import argparse
import time
from collections.abc import Iterator, Mapping, Sequence
from statistics import median
from typing import Any

from benchmarks.performance_page import markdown
from gangsched import Engine, make_node, make_pod_group, make_pods
from gangsched.gc_tuning import calm_collector

Profile = Mapping[str, Any]

HEAD = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
FIT = "NodeResourcesFit"
GANG_SIZE, RACK_SIZE = 5, 20
RISING = {"shape": [{"utilization": 0, "score": 0}, {"utilization": 100, "score": 10}]}


def packing(kind: str, **more: Any) -> Profile:
    resources = [{"name": "nvidia.com/gpu", "weight": 3}, {"name": "cpu", "weight": 1}]
    strategy = {"type": kind, "resources": resources, **more}
    return {"pluginConfig": [{"name": FIT, "args": {"scoringStrategy": strategy}}]}


def disabling(name: str, point: str, **more: Any) -> Profile:
    return {"plugins": {point: {"disabled": [{"name": name}], **more}}}


BASELINES: Mapping[str, Profile] = {"the default": {}, "MostAllocated": packing("MostAllocated")}
FAST = {
    "RequestedToCapacityRatio": (packing("RequestedToCapacityRatio", requestedToCapacityRatio=RISING), "MostAllocated"),
    f"{FIT} as the only Score": (disabling("*", "score", enabled=[{"name": FIT}]), "the default"),
}
SLOW = {
    "`percentageOfNodesToScore: 0`": ({"percentageOfNodesToScore": 0}, "the default"),
    "no Score plugin": (disabling("*", "score"), "the default"),
    "NodeAffinity disabled only at `filter`": (disabling("NodeAffinity", "filter"), "the default"),
    f"{FIT} disabled only at `preScore`": (disabling(FIT, "preScore"), "the default"),
}


def measure(profile: Profile, *, nodes: int, gangs: int, in_racks: bool) -> float:
    engine = Engine(HEAD | {"profiles": [profile]})
    for at in range(nodes):
        node = make_node(f"n{at:05}").label("rack", f"r{at // RACK_SIZE:04}")
        engine.apply(node.capacity(cpu=96, memory="512Gi", gpu=8, pods=110).obj())
    for at in range(gangs):
        name, gpus = f"g{at}", (1, 2, 4)[at % 3]
        group = make_pod_group(name).min_count(GANG_SIZE)
        pods = make_pods(GANG_SIZE, name).requests(gpu=gpus, cpu=4 * gpus, memory="16Gi").in_group(name)
        engine.apply((group.topology("rack") if in_racks else group).obj(), pods.obj())
    with calm_collector(collect=True):
        start = time.process_time()
        engine.run()
        seconds = time.process_time() - start
    if len(engine.bindings) != gangs * GANG_SIZE:
        raise SystemExit("some gangs do not fit; raise --nodes, or lower --gangs")
    return seconds


def ratio(profile: Profile, baseline: Profile, *, rounds: int, **scene: Any) -> float:
    measure(profile, nodes=2 * RACK_SIZE, gangs=10, in_racks=scene["in_racks"])  # this run pays for the imports
    return median(measure(profile, **scene) / measure(baseline, **scene) for _ in range(rounds))


def rows(cases: Mapping[str, tuple[Profile, str]], **sizes: int) -> Iterator[Sequence[str]]:
    yield "Profile", "Compared with", "Gangs", "Gangs in racks"
    for name, (profile, baseline) in cases.items():
        ratios = (ratio(profile, BASELINES[baseline], in_racks=in_racks, **sizes) for in_racks in (False, True))
        yield name, baseline, *(f"{each:.1f}" for each in ratios)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--nodes", type=int, default=1000)
    parser.add_argument("--gangs", type=int, default=200)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--slow", action="store_true", help="measure the profiles that lose a fast path")
    asked = parser.parse_args()
    print(markdown(rows(SLOW if asked.slow else FAST, nodes=asked.nodes, gangs=asked.gangs, rounds=asked.rounds)))


if __name__ == "__main__":
    main()
