"""What each accelerator saves, and what users' plugins and settings cost: python benchmarks/ablation.py [WORD]

Prints the rows that contain WORD. Each compares CPU time per pod on 5,000 nodes with and without one change, as the
best of three rounds. A round stops after half a CPU second. The first cycle fills the caches and is not timed.
"""

from __future__ import annotations

import gc
import sys
import time
from collections.abc import Sequence
from functools import cache
from typing import Any

from attrs import evolve, field, frozen

from gangsched import Engine, Host, Scheduler, Settings
from gangsched.bench import workloads
from gangsched.bench.sizes import Sizes
from gangsched.bench.workload import Workload
from gangsched_framework.cycle_state import CycleState
from gangsched_framework.objects import Pod
from gangsched_framework.state.node_info import NodeInfo
from gangsched_framework.status import Status, unresolvable

NODES = 5000
CASES = {
    "single pods": (workloads.basic, Sizes(NODES, 5000)),
    "gangs of 1,000": (workloads.gangs, Sizes(NODES, 6, 0, 1000)),
    "rack gangs": (workloads.gangs_in_racks, Sizes(NODES, 750, 0, 4)),
    "failing trees": (workloads.rolled_back_trees, Sizes(NODES, 300, 2, 4)),
}


class Filter:
    """Refuses three nodes in ten and declares nothing."""

    def filter(self, state: CycleState, pod: Pod, node: NodeInfo) -> Status | None:
        return unresolvable("not here") if node.node.name[-1] in "012" else None


class SignedFilter(Filter):
    locality = "node"

    def sign_pod(self, pod: Pod) -> tuple[()]:
        return ()


class Reserve:
    def reserve(self, state: CycleState, pod: Pod, node_name: str) -> Status | None:
        return None

    def unreserve(self, state: CycleState, pod: Pod, node_name: str) -> None:
        pass


class FallibleReserve(Reserve):
    def reserve(self, state: CycleState, pod: Pod, node_name: str) -> Status | None:
        return unresolvable("no licence") if "licence" in pod.labels else None


@frozen
class Setup:
    settings: Settings = field(factory=Settings)
    plugins: Sequence[type[Any]] = ()
    percentage: int = 100


ROWS = (
    ("single pods", "all accelerators off", Setup(Settings(oracle=True))),
    ("single pods", "plans off", Setup(Settings(plans=False))),
    ("gangs of 1,000", "plans off", Setup(Settings(plans=False))),
    ("rack gangs", "plans off", Setup(Settings(plans=False))),
    ("rack gangs", "boards off", Setup(Settings(boards=False))),
    ("failing trees", "memo off", Setup(Settings(memo=False))),
    ("single pods", "10 % sampling", Setup(percentage=10)),
    ("single pods", "10 % sampling, scan off", Setup(Settings(scan=False), percentage=10)),
    ("single pods", "upstream node order", Setup(Settings(node_order="upstream"))),
    ("single pods", "a Filter with sign_pod", Setup(plugins=(SignedFilter,))),
    ("single pods", "a Filter that declares nothing", Setup(plugins=(Filter,))),
    ("rack gangs", "a Filter with sign_pod", Setup(plugins=(SignedFilter,))),
    ("rack gangs", "a Reserve that never fails", Setup(plugins=(Reserve,))),
    ("rack gangs", "a Reserve that may fail", Setup(plugins=(FallibleReserve,))),
)


@cache
def workload(case: str) -> Workload:
    build, sizes = CASES[case]
    return build(sizes)


def loaded(case: str, setup: Setup) -> Scheduler:
    engine, work = Engine(plugins=setup.plugins), workload(case)
    profiles = [evolve(each, percentage_of_nodes_to_score=setup.percentage) for each in engine.config.profiles]
    core = Scheduler(profiles, engine.registry, settings=setup.settings, feature_gates=engine.config.gates)
    for obj in (*work.nodes, *work.groups, *work.steps[0].add):
        core.add(obj)
    return core


def one_round(core: Scheduler) -> float:
    host, first = Host(core), core.step()
    assert first is not None
    host.carry_out(first.decisions)
    gc.collect()
    gc.freeze()
    pods, start = 0, time.process_time()
    while (report := core.step()) is not None and report.attempt == 1:
        host.carry_out(report.decisions)
        pods += len(report.pods)
        if (report.cycle < 16 or report.cycle % 16 == 0) and time.process_time() > start + 0.5:
            break
    spent = time.process_time() - start
    gc.unfreeze()
    return 1e6 * spent / pods


@cache
def cost(case: str, setup: Setup) -> float:
    return min(one_round(loaded(case, setup)) for _ in range(3))


def own_calls() -> float:
    """Microseconds that ``Filter`` itself takes for one pod on all nodes."""
    core = loaded("single pods", Setup())
    core.snapshot.refresh()
    plugin, state, pods = Filter(), CycleState(), workload("single pods").steps[0].add[:200]
    start = time.process_time()
    for pod in pods:
        for node in core.snapshot.nodes:
            plugin.filter(state, pod, node)
    return 1e6 * (time.process_time() - start) / len(pods)


def main(word: str = "") -> None:
    print("| case | change | CPU µs/pod | times the default |\n|---|---|---|---|")
    for case, change, setup in ROWS:
        if word in f"{case} {change}":
            spent = cost(case, setup)
            print(f"| {case} | {change} | {spent:,.0f} | {spent / cost(case, Setup()):,.1f} |", flush=True)
            if setup.plugins == (Filter,):
                print(f"| {case} | that Filter's own calls, without the engine | {own_calls():,.0f} | |")


if __name__ == "__main__":
    main(*sys.argv[1:2])
