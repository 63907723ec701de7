"""Skipping the retries whose next step cannot fit changes no decision. GANGSCHED_SEEDS=A:B runs other seeds."""

import os
from random import Random

import pytest

from gangsched import replay_trace
from gangsched_framework.next_step import NextStep
from tests.properties.test_repeated_failures import seeds

GPU, GROUPS, TREES = "nvidia.com/gpu", "scheduling.k8s.io/v1beta1", "scheduling.k8s.io/v1alpha3"


class LastRack:
    def score_placement(self, state, group, placement, assignments):
        return 10 * int(placement.name[1:])


SETUPS = [
    {"policy": "proportion"},
    {"policy": "drf"},
    {"policy": "kube"},
    {"policy": "fifo"},
    {"policy": "drf", "plugins": ["Capacity"]},
    {"policy": "proportion", "group_scheduling": {"evaluation": "greedy"}},
    {"policy": "kube", "retry": "on-release"},
    {"policy": "hdrf", "group_scheduling": {"evaluation": "doubleRun", "preCheck": False}},
    {"policy": "proportion", "plugins": ["DefaultPreemption"]},
    {"policy": "easy"},
    {"policy": "proportion", "retry": "backoff"},
    {"policy": "fifo", "feature_gates": {"TopologyAwareWorkloadScheduling": False, "CompositePodGroup": False}},
    {"policy": "proportion", "plugins": ["Reclaim"]},
    {"policy": "drf", "plugins": ["Reclaim"], "evicted": "resume", "grace": 5},
    {"policy": "drf", "plugins": [LastRack]},
    {"policy": "proportion", "mtbf": 400, "repair": 30},
]


def manifest(version, kind, name, **parts):
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, **parts}


def node(name, gpus, cpu=64, **labels):
    made = manifest("v1", "Node", name, status={"allocatable": {"cpu": cpu, GPU: gpus, "pods": 110}})
    made["metadata"]["labels"] = labels
    return made


def queue(name, **spec):
    return manifest("scheduling.volcano.sh/v1beta1", "Queue", name, spec=spec)


def within(key):
    return {"schedulingConstraints": {"topology": [{"key": key}]}} if key else {}


def below(parent, template):
    """The fields of a group in a tree. The root's name comes before the first dot."""
    reference = {"workloadRef": {"workloadName": parent.split(".")[0], "templateName": template}}
    return {"parentCompositePodGroupName": parent, **reference}


def gang(name, gpus, minimum=None, key="", priority=0, **spec):
    """A PodGroup and its pods, whose sizes ``gpus`` lists."""
    spec |= {"schedulingPolicy": {"gang": {"minCount": minimum or len(gpus)}}, "priority": priority, **within(key)}
    objects = [manifest(GROUPS, "PodGroup", name, spec=spec)]
    for at, count in enumerate(gpus):
        resources = {"requests": {"cpu": 1 + 3 * count}, "limits": {GPU: count}}
        container = {"name": "main", "image": "train", "resources": resources}
        of_pod = {"schedulingGroup": {"podGroupName": name}, "containers": [container]}
        objects.append(manifest("v1", "Pod", f"{name}-{at}", spec=of_pod | {"priority": priority}))
    return objects


def composite(name, minimum, key="", priority=0, **spec):
    spec = {"workloadRef": {"workloadName": name, "templateName": "root"}, "priority": priority, **within(key)} | spec
    spec["schedulingPolicy"] = {"gang": {"minGroupCount": minimum}}
    return manifest(TREES, "CompositePodGroup", name, spec=spec)


def job(time, objects, seconds, queue_name="default"):
    annotations = {"scheduling.volcano.sh/queue-name": queue_name, "gangsched.dev/duration": f"{seconds}s"}
    objects[0]["metadata"]["annotations"] = annotations
    return [{"t": time, "add": each} for each in objects]


def trace(cluster, events):
    return [{"gangsched_trace": 1}, *({"t": 0, "add": each} for each in cluster), *events]


def random_gang(draw, name, keys, **spec):
    gpus = [draw.choice([1, 2, 4, 4, 8])] * draw.choice([1, 2, 2, 3, 4]) + draw.choice([[], [], [], [0], [1]])
    minimum = draw.choice([len(gpus), len(gpus), draw.randint(1, len(gpus))])
    return gang(name, gpus, minimum, draw.choice(keys), **spec)


def random_job(draw, name, priority, has_trees):
    if not has_trees or draw.random() < 0.45:
        return random_gang(draw, name, ["rack", "rack", "block", ""], priority=priority)
    replicas = draw.choice([2, 2, 3])
    objects = [composite(name, draw.randint(1, replicas), draw.choice(["", "", "block"]), priority)]
    is_deep, are_equal = draw.random() < 0.4, draw.random() < 0.6
    sizes = draw.random()
    for replica in (f"{name}.{at}" for at in range(replicas)):
        own = Random(sizes) if are_equal else draw
        if is_deep:
            objects.append(composite(replica, own.choice([1, 2, 2]), "rack", priority, **below(name, "replica")))
            for role in "ab":
                objects += random_gang(own, f"{replica}.{role}", [""], priority=priority, **below(replica, role))
        else:
            objects += random_gang(own, replica, ["rack", "rack", ""], priority=priority, **below(name, "replica"))
    return objects


def random_trace(draw, has_trees=True):
    nodes = []
    for at in range(draw.choice([6, 8, 11])):
        labels = {"rack": f"r{at // 2}", "block": f"b{at // 4}"} if draw.random() < 0.9 else {}
        nodes.append(node(f"n{at}", draw.choice([8, 8, 8, 4]), draw.choice([64, 64, 20]), **labels))
    limits = [{}, {}, {"capability": {GPU: 20}}, {"guarantee": {"resource": {GPU: 8}}}]
    queues = [queue(name, weight=draw.choice([1, 2]), **draw.choice(limits)) for name in "abc"]
    priorities, events, now = draw.choice([[0], [0], [0, 0, 5]]), [], 0
    for number in range(draw.randint(8, 16)):
        now += draw.choice([0, 3, 10, 25])
        objects = random_job(draw, f"job-{number}", draw.choice(priorities), has_trees)
        events += job(now, objects, draw.choice([15, 40, 90]), draw.choice("abc"))
    return trace([*nodes, *queues], events)


def outputs(events, **options):
    """What must not depend on the skipping, the number of cycles, and the reasons of the jobs that never started."""
    replay = replay_trace(events, quiet=True, causes=True, **options)
    summary = dict(replay.summary)
    reasons = [each.pop("why") for name in ("never_placed", "never_placed_pods") for each in summary[name]]
    cycles = summary.pop("cycles")
    return (summary, replay.bindings, replay.shares), cycles, reasons


def without_steps(monkeypatch):
    monkeypatch.setattr(NextStep, "of", lambda *_: None)


def chosen_seeds():
    given = os.environ.get("GANGSCHED_SEEDS")
    return range(*map(int, given.split(":"))) if given else seeds([], range(3 * len(SETUPS)))


@pytest.mark.parametrize("seed", chosen_seeds())
def test_skipping_changes_no_decision(seed, monkeypatch):
    draw, options = Random(seed), SETUPS[seed % len(SETUPS)]
    events = random_trace(draw, has_trees="feature_gates" not in options)
    options = options | {"until": draw.choice([None, None, 150])}

    fast, few, reasons = outputs(events, **options)
    without_steps(monkeypatch)
    plain, many, plain_reasons = outputs(events, **options)

    assert fast == plain
    assert list(map(bool, reasons)) == list(map(bool, plain_reasons))
    counts_skipped_retries = options.get("retry", "backoff" if options["policy"] == "kube" else "") == "backoff"
    if counts_skipped_retries or options["policy"] == "easy":
        assert (few, reasons) == (many, plain_reasons)
    else:
        assert few <= many
