"""A simulator loop around Engine. Jobs arrive and end, and an agent object picks their nodes."""

from datetime import timedelta

from gangsched import Engine
from gangsched_framework.testing import make_node, make_pod_group, make_pods

GPU = "nvidia.com/gpu"
JOBS = {"a": (0, 1, 4, 30), "b": (1, 1, 4, 30), "c": (2, 1, 8, 10), "d": (3, 2, 8, 5)}  # arrival, pods, GPUs, minutes


class Packer:
    """Prefers the node with the most GPUs in use. A learning agent would keep its model here."""

    def __init__(self):
        self.nodes_scored = 0

    def score(self, state, pod, node):
        self.nodes_scored += 1
        return 100 * node.requested(GPU) // node.allocatable.get(GPU)


agent = Packer()
engine = Engine(policy="fifo", plugins=[agent])
engine.apply([make_node(name).capacity(cpu=64, pods=110, **{GPU: 8}).obj() for name in ("n1", "n2")])
arrivals, ends = {name: job[0] for name, job in JOBS.items()}, {}

while arrivals or ends:
    minute = min([*arrivals.values(), *ends.values()])
    engine.run_until(timedelta(minutes=minute))
    for name in [name for name in ends if ends[name] == minute]:
        engine.finish(name)
        del ends[name]
    for name in [name for name in arrivals if arrivals[name] == minute]:
        _, pods, gpus, _ = JOBS[name]
        engine.apply(make_pod_group(name).min_count(pods).obj())
        engine.apply(make_pods(pods, name).requests(**{GPU: gpus}).in_group(name).obj())
        del arrivals[name]
    engine.run_ready()
    for job in engine.cluster.jobs.values():
        if job.state == "running" and (name := job.pods[0].group_name) not in ends:
            ends[name] = minute + JOBS[name][3]
            free = sum(node.free.get(GPU) for node in engine.cluster.nodes.values())
            print(f"minute {minute}: {name} starts on {' '.join(pod.node_name for pod in job.pods)}, {free} GPUs free")
