"""What skipped retries save in replays that are one step away from equal gangs.

    python benchmarks/replay_retries.py

Each case replays 60 generated jobs on an overloaded cluster, with ``idle`` on and off. Both must give the same hash.
"""

from __future__ import annotations

import sys
from random import Random
from time import process_time
from typing import Any

from gangsched import replay_trace
from gangsched.gc_tuning import calm_collector
from gangsched_framework.cycle_state import CycleState
from gangsched_framework.objects import Pod
from gangsched_framework.state.node_info import NodeInfo
from gangsched_framework.status import Status, unresolvable

HOUR = 3600
NO_GROUPS = dict.fromkeys(("GenericWorkload", "TopologyAwareWorkloadScheduling", "CompositePodGroup"), False)
SAMPLING = {
    "apiVersion": "kubescheduler.config.k8s.io/v1",
    "kind": "KubeSchedulerConfiguration",
    "percentageOfNodesToScore": 10,
}


class NotFirstNode:
    locality = "node"

    def sign_pod(self, pod: Pod) -> tuple[()]:
        return ()

    def filter(self, state: CycleState, pod: Pod, node: NodeInfo) -> Status | None:
        return unresolvable("reserved") if node.name.endswith("1") else None


def jobs(longest: int = HOUR, **columns: tuple[int, ...]) -> list[dict[str, int]]:
    """A job a minute. Each gets one of the values of every column."""
    draw, columns = Random(1), {"gpus": (1, 2, 4, 8, 16), **columns}
    return [
        {"submit": 60 * i, "duration": draw.randint(1, longest), **{k: draw.choice(v) for k, v in columns.items()}}
        for i in range(60)
    ]


CASES: dict[str, dict[str, Any]] = {
    "gangs": {"trace": jobs()},
    "10 % sampling": {"trace": jobs(), "config": SAMPLING},
    "a Filter with sign_pod": {"trace": jobs(), "plugins": [NotFirstNode]},
    "three priorities": {"trace": jobs(priority=(0, 1, 5))},
    "gangs with extra pods": {"trace": jobs(minimum=(1,))},
    "plain pods that run for days": {"trace": jobs(72 * HOUR), "feature_gates": NO_GROUPS},
}


def measure(options: dict[str, Any], *, idle: bool) -> tuple[float, str]:
    with calm_collector(collect=True):
        start = process_time()
        replay = replay_trace(nodes="4x8gpu", idle=idle, quiet=True, **options)
        return process_time() - start, replay.summary["decisions_hash"]


def main() -> None:
    for name, options in CASES.items():
        (plain, expected), (fast, found) = measure(options, idle=False), measure(options, idle=True)
        if found != expected:
            sys.exit(f"{name}: skipping retries changed the decisions")
        print(f"{name:30} {fast:5.2f} CPU s; with every retry run {plain:5.1f}, {plain / fast:.0f} times", flush=True)


if __name__ == "__main__":
    main()
