"""A simulator around Engine. Jobs arrive, the engine's clock ends them, and an agent object picks their nodes."""

from datetime import timedelta

from gangsched import Engine, make_node, make_pod_group, make_pods

GPU = "nvidia.com/gpu"
JOBS = {"a": (0, 1, 4, 30), "b": (1, 1, 4, 30), "c": (2, 1, 8, 10), "d": (3, 2, 8, 5)}  # arrival, pods, GPUs, minutes


class Packer:
    """Prefers the node with the most GPUs in use. A learning agent would keep its model here."""

    def __init__(self):
        self.nodes_scored = 0

    def score(self, state, pod, node):
        self.nodes_scored += 1
        return 100 * node.requested(GPU) // node.allocatable.get(GPU)


def show_start(report):
    if report.changed:
        nodes = " ".join(pod.node_name for pod in engine.cluster.jobs[report.entity].pods)
        free = sum(node.free.get(GPU) for node in engine.cluster.nodes.values())
        print(f"minute {report.time // 60 // 10**9}: {report.entity.name} starts on {nodes}, {free} GPUs free")


agent = Packer()
engine = Engine(policy="fifo", plugins=[agent])
engine.on_report.append(show_start)
engine.apply([make_node(name).capacity(cpu=64, **{GPU: 8}).obj() for name in ("n1", "n2")])
for name, (arrival, pods, gpus, minutes) in JOBS.items():
    engine.run_until(timedelta(minutes=arrival))
    engine.apply(make_pod_group(name).min_count(pods).annotation("gangsched.dev/duration", f"{minutes}m").obj())
    engine.apply(make_pods(pods, name).requests(**{GPU: gpus}).in_group(name).obj())
engine.run()
