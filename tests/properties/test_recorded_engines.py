"""A program that plays a story beside a ``Recorder`` gets the result of that story's replay, and the same decisions."""

from datetime import timedelta
from random import Random

import pytest

from gangsched import (
    Engine,
    Recorder,
    make_composite_pod_group,
    make_node,
    make_pod,
    make_pod_group,
    make_pods,
    make_queue,
    replay_trace,
)
from gangsched.controllers import Controller
from gangsched_framework.api import wait
from tests.budget import seeds

DURATION = "gangsched.dev/duration"
QUEUE = "scheduling.volcano.sh/queue-name"
POLICIES = (
    *("kube", "fifo", "strict-fifo", "sjf", "easy", "conservative", "srtf"),
    *("drf", "fairshare", "hdrf", "proportion", "volcano", "kueue", "kueue-topology"),
)
POOL = {
    "apiVersion": "gangsched.dev/v1alpha1",
    "kind": "Pool",
    "metadata": {"name": "gpu"},
    "spec": {
        "max": 2,
        "boot": "90s",
        "scaleDownAfter": "2m",
        "template": {"status": {"allocatable": {"pods": 110, "nvidia.com/gpu": 8}}},
    },
}


class WaitsAtPermit:
    """Lets a pod without a group hold its node until the next pod comes, or for 40 seconds."""

    def __init__(self, args, handle):
        self.handle = handle

    def permit(self, state, pod, node_name):
        for waiting in self.handle.waiting_pods:
            waiting.allow("WaitsAtPermit")
        if pod.group_key is None and self.handle.clock.time < 900 * 10**9:
            return wait(timedelta(seconds=40))
        return None


class FewestPodsFirst:
    def sort_key(self, job):
        return len(job.pods)


class Evaluates(Controller):
    """Submits a pod of a minute after each of the first three successes, and holds the job j3 until then."""

    def __init__(self):
        self.successes = 0
        self.submitted = 0

    def succeeded(self, pod):
        self.successes += 1

    def holds(self, pod):
        return "nothing has ended" if pod.name.startswith("j3") and not self.successes else ""

    def reconcile(self, client):
        while self.submitted < min(3, self.successes):
            self.submitted += 1
            pod = make_pod(f"eval-{self.submitted}").requests(gpu=1).in_queue("a").annotation(DURATION, "1m")
            client.apply(pod.owner("ReplicaSet", "eval").obj())


def workload(kind, name, *, size, gpus, queue, duration, scheduler):
    container = {"name": "pytorch", "image": "train", "resources": {"limits": {"nvidia.com/gpu": gpus}}}
    template = {"spec": {"containers": [container], "schedulerName": scheduler}}
    metadata = {"name": name, "annotations": {DURATION: duration, QUEUE: queue}}
    if kind == "Job":
        template["spec"]["restartPolicy"] = "Never"
        spec = {"parallelism": size, "completions": size, "template": template}
        return {"apiVersion": "batch/v1", "kind": kind, "metadata": metadata, "spec": spec}
    spec = {"pytorchReplicaSpecs": {"Worker": {"replicas": size, "template": template}}}
    return {"apiVersion": "kubeflow.org/v1", "kind": kind, "metadata": metadata, "spec": spec}


def random_job(random, name, scheduler):
    """Return the name by which to delete the job, and its objects. Its pods have owners, as a replay assumes."""
    kind = random.choice(["Pod", "PodGroup", "PodGroup", "CompositePodGroup", "Job", "PyTorchJob"])
    queue, priority = random.choice("ab"), random.choice([0, 0, 10])
    size, gpus = random.randint(1, 3), random.choice([1, 2, 4])
    duration = f"{random.randint(60, 900)}s"

    def pods(count, prefix):
        owned = make_pods(count, prefix).owner("ReplicaSet", name)
        return owned.requests(gpu=gpus).priority(priority).scheduler(scheduler)

    def gang(prefix):
        return make_pod_group(prefix).min_count(random.randint(1, size)).priority(priority)

    def as_root(builder):
        return builder.in_queue(queue).annotation(DURATION, duration).obj()

    if kind == "Pod":
        return f"pod/{name}-0", as_root(pods(1, name))
    if kind == "PodGroup":
        objects = [as_root(gang(name)), *pods(size, name).in_group(name).obj()]
    elif kind == "CompositePodGroup":
        objects = [as_root(make_composite_pod_group(name).min_group_count(2).priority(priority))]
        for child in (f"{name}-a", f"{name}-b"):
            objects += [gang(child).parent(name).obj(), *pods(size, child).in_group(child).obj()]
    else:
        objects = [workload(kind, name, size=size, gpus=gpus, queue=queue, duration=duration, scheduler=scheduler)]
    return f"{kind.lower()}/{name}", objects


def random_story(seed, policy, first=()):
    """Return the events as ``(seconds, verb, object or name)``, in order."""
    random = Random(seed)
    nodes = [make_node(name).capacity(gpu=8).label("kubernetes.io/hostname", name).obj() for name in ("n1", "n2", "n3")]
    queues = [make_queue("a").obj(), make_queue("b").weight(3).obj()]
    events = [(0, "add", obj) for obj in (*nodes[:2], *queues, *first)]
    events.append((random.randint(1000, 2000), "add", nodes[2]))
    for number in range(10):
        name, objects = random_job(random, f"j{number}", "volcano" if policy == "volcano" else "default-scheduler")
        arrival = random.randrange(0, 700, 50)
        events += [(arrival, "add", obj) for obj in objects]
        if random.random() < 0.15:
            events.append((arrival + random.randint(1, 49), "delete", name))
    return sorted(events, key=lambda event: event[0])


def play(engine, events, times, after_each=lambda seconds: None):
    """Play the story as a program would, with a stop at each of ``times``. Return the bindings at each stop."""

    def send(seconds):
        due = [(verb, subject) for time, verb, subject in events if time == seconds]
        engine.apply([subject for verb, subject in due if verb == "add"])
        for verb, subject in due:
            if verb == "delete":
                engine.delete(subject)

    seen = []
    for seconds in sorted({*times, *(time for time, _, _ in events)}):
        engine.run_until(f"{seconds}s", lambda seconds=seconds: send(seconds))
        after_each(seconds)
        seen.append(dict(engine.bindings))
    engine.run()
    return [*seen, engine.now]


def replayed(events, **options):
    trace = [{"gangsched_trace": 1}, *({"t": time, verb: subject} for time, verb, subject in events)]
    return replay_trace(trace, full_engine=True, quiet=True, **options)


def assert_same(ours, theirs):
    for table in ("whole_jobs", "jobs", "pods", "evictions", "queues"):
        assert getattr(ours, table) == getattr(theirs, table), table
    of_a_file = {"trace": None, "warnings": None}
    assert ours.summary | of_a_file == theirs.summary | of_a_file


def check_laws(seed, policy, *, first=(), plugins=()):
    events = random_story(seed, policy, first)
    options = {"policy": policy, "plugins": plugins}
    cut = Random(seed).choice([time for time, _, _ in events if 0 < time < 1000]) + seed % 2 * 25
    engine = Engine(**options)
    recorder = Recorder(engine)
    on_the_way = {}
    seen = play(engine, events, [cut], lambda seconds: on_the_way.update({seconds: recorder.result()}))
    assert seen == play(Engine(**options), events, [cut])
    result = recorder.result()
    assert_same(result, replayed(events, **options))
    capacity, *parts = result.summary["gpu_seconds"].values()
    assert sum(parts) == pytest.approx(capacity)
    assert_same(on_the_way[cut], replayed(events, until=cut, **options))


@pytest.mark.quick(only=["0-kueue"])
@pytest.mark.parametrize("policy", POLICIES)
@pytest.mark.parametrize("seed", seeds(1, 12))
def test_a_loop_gets_the_replays_result_under_each_policy(policy, seed):
    check_laws(seed * len(POLICIES) + POLICIES.index(policy), policy)


@pytest.mark.quick(only=["0-volcano"])
@pytest.mark.parametrize("policy", ["kube", "drf", "volcano", "kueue"])
@pytest.mark.parametrize("seed", seeds(1, 8))
def test_a_loop_gets_the_replays_result_with_a_pool(policy, seed):
    check_laws(seed, policy, first=[POOL])


@pytest.mark.quick(only=["0-WaitsAtPermit-kube"])
@pytest.mark.parametrize("policy", ["kube", "proportion", "kueue"])
@pytest.mark.parametrize("plugin", [WaitsAtPermit, Evaluates])
@pytest.mark.parametrize("seed", seeds(1, 8))
def test_a_loop_gets_the_replays_result_with_a_users_code(policy, plugin, seed):
    check_laws(seed, policy, plugins=[plugin])


@pytest.mark.parametrize("seed", seeds(1, 8))
def test_a_loop_gets_the_replays_result_with_a_users_sort(seed):
    check_laws(seed, None, plugins=[FewestPodsFirst])
