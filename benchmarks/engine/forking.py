"""CPU time of ``Engine.fork()`` compared with applying the same objects to a new engine. The goal is a third."""

import argparse
import gc
import tempfile
import time
from pathlib import Path

from attrs import evolve

from gangsched import Engine
from gangsched_framework.testing import make_node, make_pod, make_pod_group, make_pods

FAIR = {
    "apiVersion": "kubescheduler.config.k8s.io/v1",
    "kind": "KubeSchedulerConfiguration",
    "profiles": [{"plugins": {"queueSort": {"enabled": [{"name": "DRF"}, {"name": "Proportion"}]}}}],
}


def cluster(nodes, gangs):
    """Ten bound pods on each node, single or as one gang."""
    objects = [make_node(f"n{i}").capacity(cpu=64, memory="256Gi", pods=110).obj() for i in range(nodes)]
    if gangs:
        objects += [make_pod_group(f"g{i}").min_count(10).obj() for i in range(nodes)]
    for i, pod in enumerate(make_pods(10 * nodes).requests(cpu=1, memory="1Gi").obj()):
        objects.append(evolve(pod, node_name=f"n{i // 10}", group_name=f"g{i // 10}" if gangs else ""))
    return objects


def milliseconds(work, rounds):
    times = []
    for _ in range(rounds):
        gc.collect()
        start = time.process_time()
        work()
        times.append(time.process_time() - start)
    return 1000 * min(times)


def compare(name, config, objects, rounds):
    def applied():
        engine = Engine(config)
        engine.apply(*objects)
        return engine

    engine = applied()
    engine.apply(make_pod("first").obj())
    engine.run()  # a cycle builds the node table, which the fork must copy and apply alone does not pay for
    apply, fork = milliseconds(applied, rounds), milliseconds(engine.fork, rounds)
    print(f"{name:28} apply {apply:4.0f} ms   fork {fork:4.0f} ms   ratio {fork / apply:.2f}")
    return engine


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--nodes", type=int, default=5000)
    parser.add_argument("--rounds", type=int, default=3, help="the fastest counts")
    options = parser.parse_args()
    gangs = cluster(options.nodes, gangs=True)
    compare("gangs of 10", None, gangs, options.rounds)
    compare("gangs of 10, fair sharing", FAIR, gangs, options.rounds)
    engine = compare("single pods", None, cluster(options.nodes, gangs=False), options.rounds)
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "engine.json.gz")
        save, load = milliseconds(lambda: engine.save(path), 1), milliseconds(lambda: Engine.load(path), 1)
        print(f"{'single pods':28} save {save:.0f} ms   load {load:.0f} ms   {path.stat().st_size / 1e6:.1f} MB")


if __name__ == "__main__":
    main()
