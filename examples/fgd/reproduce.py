"""Reproduce the GPU allocation of Random, BestFit and FGD on Alibaba's openb trace (docs/reference/validation.md).

python examples/fgd/reproduce.py openb_node_list_gpu_node.csv openb_pod_list_default.csv

Get the two tables from the authors' simulator, github.com/hkust-adsl/kubernetes-scheduler-simulator, which also has
the published figures.

The cluster has 1,213 nodes and 6,212 GPUs. The 8,152 pods are shuffled, then extended by random draws to 130 % of GPU
capacity. Each pod is tried once, and none leaves. The result is the GPU capacity that is allocated at the end.

Python and Go draw different random numbers, so single seeds differ from the authors'.
"""

import argparse
import csv
import gc
import random
import statistics
import sys
import time
from collections import Counter
from functools import cache

from attrs import evolve
from gpu_policies import FGD, BestFit, Random, shape_of

from gangsched import Engine, make_node, make_pod
from gangsched_framework.gpus import GPU, GPU_MILLI, WHOLE_GPU

PUBLISHED = {Random: 87.47, BestFit: 93.08, FGD: 95.39}
DEMAND = 1.3
TYPICAL = 0.95
FIRST_SEED = 42


def read(path, *columns):
    """The whole numbers in these columns, row by row."""
    with open(path, newline="", encoding="utf-8-sig") as stream:
        rows = list(csv.DictReader(stream))
    if not rows or not set(columns) <= set(rows[0]):
        raise ValueError(f"{path} needs rows with the columns {', '.join(columns)}")
    if any(row.get("gpu_spec") for row in rows):
        raise ValueError(f"{path} asks for GPU models, which this example does not handle")
    return [tuple(int(row[column]) for column in columns) for row in rows]


def node_of(name, cpu, memory, gpus):
    devices = {GPU: gpus, GPU_MILLI: gpus * WHOLE_GPU}
    return make_node(name).capacity(cpu=f"{cpu}m", memory=f"{memory}Mi", pods=1000, **devices).obj()


@cache
def pod_of(cpu, memory, gpus, milli):
    devices = {GPU: gpus} if milli == WHOLE_GPU else {GPU_MILLI: milli}
    return make_pod("template").requests(cpu=f"{cpu}m", memory=f"{memory}Mi", **devices).obj()


def thousandths(pod):
    _, whole, part = shape_of(pod)
    return whole * WHOLE_GPU + part


def arrivals(pods, capacity, draw):
    """The pods shuffled, then random draws from them, up to 130 % of the capacity."""
    shuffled, demand = draw.sample(pods, len(pods)), 0
    while True:
        pod = shuffled.pop() if shuffled else draw.choice(pods)
        demand += thousandths(pod)
        if demand > DEMAND * capacity:
            return
        yield pod


def typical(pods):
    """The most common shapes that together cover 95 % of the pods."""
    covered = 0
    for shape, count in Counter(map(shape_of, pods)).most_common():
        if covered < TYPICAL * len(pods):
            yield [*shape, count]
        covered += count


def allocation(policy, nodes, pods, seed):
    """The percentage of GPU capacity that is allocated when each pod is tried once and none leaves."""
    args = {Random: {"seed": seed}, FGD: {"workload": list(typical(pods))}}.get(policy, {})
    profile = {
        "plugins": {point: {"disabled": [{"name": "*"}]} for point in ("preScore", "score", "postFilter")},
        "pluginConfig": [{"name": policy.name, "args": args}],
    }
    config = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
    engine = Engine({**config, "profiles": [profile]}, plugins=[policy])
    draw = random.Random(seed)
    # Ties go to the first name, so the nodes are named in random order, as in the authors' simulator.
    engine.apply(*(node_of(f"node-{number:05d}", *row) for number, row in enumerate(draw.sample(nodes, len(nodes)))))
    capacity, allocated = WHOLE_GPU * sum(gpus for _, _, gpus in nodes), 0
    for number, template in enumerate(arrivals(pods, capacity, draw)):
        pod = evolve(template, name=f"pod-{number}", uid=str(number))
        engine.apply(pod)
        if engine.step().pods[pod.key].node:
            allocated += thousandths(pod)
        else:
            engine.delete(pod)
    return 100 * allocated / capacity


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("nodes")
    parser.add_argument("pods")
    parser.add_argument("--seeds", type=int, default=10)
    asked = parser.parse_args()
    try:
        nodes = read(asked.nodes, "cpu_milli", "memory_mib", "gpu")
        pods = [pod_of(*row) for row in read(asked.pods, "cpu_milli", "memory_mib", "num_gpu", "gpu_milli")]
    except (OSError, ValueError) as problem:
        parser.error(str(problem))
    if asked.seeds < 1 or not any(map(thousandths, pods)) or not any(gpus for _, _, gpus in nodes):
        parser.error("at least one seed, one node with a GPU and one pod with a GPU are needed")
    gc.disable()  # a run makes many objects and almost no cycles, so collect between runs
    results, cost = {policy: [] for policy in PUBLISHED}, Counter()
    for seed in range(FIRST_SEED, FIRST_SEED + asked.seeds):
        for policy, values in results.items():
            gc.collect()
            start = time.process_time()
            values.append(allocation(policy, nodes, pods, seed))
            cost[policy] += (time.process_time() - start) / asked.seeds
            print(f"{policy.name}, seed {seed}: {values[-1]:.2f} %", file=sys.stderr)
    print("POLICY    MEAN %     MIN     MAX   PUBLISHED   CPU S/RUN")
    for policy, values in results.items():
        spread = f"{statistics.mean(values):8.2f}{min(values):8.2f}{max(values):8.2f}"
        print(f"{policy.name:8}{spread}{PUBLISHED[policy]:12.2f}{cost[policy]:12.1f}")
    print(f"An FGD run costs {cost[FGD] / cost[BestFit]:.1f} times a BestFit run (goal: at most 5).")


if __name__ == "__main__":
    main()
