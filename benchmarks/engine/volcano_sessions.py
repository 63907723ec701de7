"""The speed goals of Volcano sessions, each a ratio of CPU times in one run."""

import argparse
import random
import resource
import time
from pathlib import Path
from statistics import median

from attrs import evolve

from gangsched import Engine, replay_trace
from gangsched.gc_tuning import calm_collector
from gangsched_framework.hypernodes import HyperNode, NetworkTopology
from gangsched_framework.testing import make_node, make_pod_group, make_pods, make_queue
from gangsched_framework.volcano.tiers import DEFAULT_VOLCANO

EXAMPLES = Path(__file__).parents[2] / "examples"


def timed(work):
    with calm_collector(collect=True):
        start = time.process_time()
        result = work()
        return time.process_time() - start, result


def node(number, cpu=32):
    return make_node(f"node-{number}").capacity(cpu=cpu, memory="256Gi", pods=110).obj()


def gang(name, template, size, queue="default"):
    pods = [evolve(template, name=f"{name}-worker-{i}", uid=f"{name}-{i}", group_name=name) for i in range(size)]
    return [make_pod_group(name).min_count(size).in_queue(queue).obj(), *pods]


def template(scheduler, **requests):
    return make_pods(1).requests(**requests).scheduler(scheduler).obj()[0]


def gangs(scale):
    """10,000 pods in gangs of 10 on 5,000 nodes, from applying the pods until the last one is bound."""
    count = int(1000 * scale)

    def once(scheduler):
        engine, pod = Engine(), template(scheduler, cpu=1, memory="1Gi")
        engine.apply(*map(node, range(5 * count)), *gang("first", pod, 1))
        engine.run()  # builds the node table
        engine.advance(1)
        objects = [obj for i in range(count) for obj in gang(f"job-{i}", pod, 10)]
        applying, _ = timed(lambda: engine.apply(*objects))
        cycles, _ = timed(engine.run_ready)
        assert len(engine.bindings) == 10 * count + 1
        return cycles, applying + cycles

    rounds = [(once("default-scheduler"), once("volcano")) for _ in range(3)]
    for at, what in enumerate(("cycles alone", "with apply")):
        kube, volcano = (min(each[side][at] for each in rounds) * 1e5 / count for side in (0, 1))
        print(f"gangs, {what}: kube {kube:.0f} µs a pod, session {volcano:.0f} µs, ratio {volcano / kube:.2f} (goal 4)")


def topology(scale):
    """1,000 gangs of 8 on 5,000 nodes in racks of 20, spines of 10 racks and one core, with and without a hard tier."""
    count, pod = int(1000 * scale), template("volcano", cpu=16, memory="64Gi")
    racks = [HyperNode(f"r{i}", 1, nodes=tuple(f"node-{20 * i + n}" for n in range(20))) for i in range(count // 4)]
    names = tuple(rack.name for rack in racks)
    spines = [HyperNode(f"s{i}", 2, children=names[i : i + 10]) for i in range(0, len(racks), 10)]
    tree = [*racks, *spines, HyperNode("core", 3, children=tuple(spine.name for spine in spines))]

    def once(plugin, wish):
        tiers = [{"plugins": [{"name": option.name} for option in tier]} for tier in DEFAULT_VOLCANO.tiers]
        tiers[-1]["plugins"] += [{"name": "network-topology-aware"}] if plugin else []
        engine = Engine({"actions": "enqueue, allocate, backfill", "tiers": tiers})
        engine.apply(*map(node, range(5 * count)), *(tree if plugin else ()), *gang("first", pod, 1))
        engine.run()  # builds the node table
        engine.advance(1)
        for group, *pods in (gang(f"job-{i}", pod, 8) for i in range(count)):
            engine.apply(evolve(group, network_topology=wish), *pods)
        cycles, _ = timed(engine.run_ready)
        assert len(engine.bindings) == 8 * count + 1
        return cycles

    rounds = [(once(True, NetworkTopology(tier=1)), once(True, None), once(False, None)) for _ in range(3)]
    hard, *others = map(median, zip(*rounds, strict=True))
    for what, plain in zip(("no constraint", "neither plugin nor HyperNodes"), others, strict=True):
        print(f"topology: hard rack tier {hard:.2f} s, {what} {plain:.2f} s, ratio {hard / plain:.2f} (goal 3)")


def backlog(scale):
    """1,000 queues and over 20,000 waiting jobs of 24 shapes on 1,000 nodes; then one node doubles in size."""
    count, draw = int(1000 * scale), random.Random(1)
    engine = Engine(policy="volcano")
    engine.apply(*map(node, range(count)), *(make_queue(f"queue-{i}").weight(1 + i % 4).obj() for i in range(count)))
    pods = [template("volcano", cpu=cpu, memory=f"{gib}Gi") for cpu in (2, 4, 8, 16) for gib in (4, 16)]
    for i in range(25 * count):
        engine.apply(*gang(f"job-{i}", draw.choice(pods), draw.choice((1, 2, 4)), f"queue-{i % count}"))
    first, _ = timed(engine.step)
    engine.run()
    waiting = len({pod.group_name for pod in engine.core.world.pods.values() if not pod.node_name})
    engine.advance(1)
    engine.apply(node(0, cpu=64))
    later, report = timed(engine.step)
    assert report is not None
    megabytes = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024
    print(f"backlog of {waiting:,} jobs: first session {first:.2f} s, after a node changed {later:.2f} s, ", end="")
    print(f"ratio {later / first:.3f} (goal 0.1), peak memory {megabytes:.0f} MB (goal 1,000)")


def philly(scale):
    """Ten days of Philly on 64 nodes: the kube cycle against sessions with reclaim."""
    until = None if scale == 1 else int(864_000 * scale)

    def replay(config, queues=None):
        options = {"config": EXAMPLES / config, "queues": queues, "until": until, "quiet": True}
        return timed(lambda: replay_trace(EXAMPLES / "philly-10-days.csv.gz", "64x8gpu", **options))

    volcano, result = replay("volcano/philly.conf")
    print(f"philly: sessions {volcano:.1f} s, {len(result.figures.result.evictions.victims)} victims")
    # A replay under sessions always reports each queue's share over time; a kube replay does so when given queues.
    for what, queues in (("kube", None), ("kube with the queue report", EXAMPLES / "philly-queues.yaml")):
        kube, _ = replay("philly.yaml", queues)
        print(f"  {what} {kube:.1f} s, ratio {volcano / kube:.2f} (goal 4)")


def main():
    cases = {case.__name__: case for case in (gangs, topology, backlog, philly)}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("case", nargs="?", choices=cases, help="all of them by default")
    parser.add_argument("--scale", type=float, default=1)
    options = parser.parse_args()
    for name in [options.case] if options.case else cases:
        cases[name](options.scale)


if __name__ == "__main__":
    main()
