"""On event traces, the job-level path equals the plain engine. GANGSCHED_SEEDS=A:B runs other seeds."""

import csv
import json
import os
import random
from functools import partial

import pytest

from gangsched import (
    Engine,
    make_composite_pod_group,
    make_node,
    make_pod,
    make_pod_group,
    make_queue,
    replay_trace,
    to_manifest,
)
from gangsched.replay import prepare
from gangsched.replay.job_level import cluster
from gangsched.replay.job_level.events import reader
from gangsched_framework.durations import DURATION, TIME_LIMIT
from gangsched_framework.objects import QUEUE_NAME
from tests.properties.retries import without_retries
from tests.properties.test_job_level_ranked import RANKED, RESTARTS, TABLES

SEEDS = range(*map(int, os.environ.get("GANGSCHED_SEEDS", "0:18").split(":")))
POLICIES = ("drf", "fifo", "easy", "proportion", "sjf", "hdrf", "strict-fifo", "fairshare", "drf")


class ByArrival:
    def sort_key(self, job):
        return -job.arrival, int(job.key[-1]), len(job.key), job.sequence % 3, job.timestamp


def manifest(version, kind, name, **parts):
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, **parts}


class RandomTrace:
    """Draws whole jobs that the job-level path accepts under the replay's ``options``.

    With ``has_many_states``, the cluster has more than ``FEW_STATES`` nodes, and no two are equal.
    """

    def __init__(self, draw, options, has_many_states=False):
        self.draw = draw
        self.has_many_states = has_many_states
        self.preempts = "DefaultPreemption" in options["plugins"]
        self.has_unlike_pods = options["policy"] != "easy"
        self.names = [f"{letter}{number}" for letter in "amz" for number in range(300)]
        draw.shuffle(self.names)
        self.namespaces = set()
        self.durations = draw.choice([["0s", "5s", "10.5s", "20s", "45s"], ["7s", "20s", "20s", "1m", None]])
        has_zeros = has_many_states or draw.random() < 0.5
        self.cpus = [0, 0, 1, 6, 11] if has_zeros else [1, 1, 1, 6]
        self.gpus = [0, 0, 1, 2, 4, 8] if has_zeros else [1, 2, 4, 8]

    def events(self):
        draw = self.draw
        yield {"gangsched_trace": 1}
        count = cluster.FEW_STATES + 4 if self.has_many_states else draw.choice([2, 3, 4])
        cpus = draw.sample(range(16, 96), count) if self.has_many_states else draw.choices([16, 64], k=count)
        for name, cpu in zip(draw.sample(range(count + 8), count), cpus, strict=True):
            node = make_node(f"n{name}").capacity(gpu=8, cpu=cpu, pods=110)
            node = node.label("pool", draw.choice("ppq"))
            yield {"t": 0, "add": (node.taint("own") if draw.random() < 0.15 else node).obj()}
        yield {"t": 0, "add": [make_queue("a").weight(2).obj(), make_queue("b").obj()]}
        yield {"t": 0, "add": manifest("scheduling.k8s.io/v1", "PriorityClass", "high", value=5)}
        now = draw.choice([0, 3])
        for _ in range(draw.randint(12, 24)):
            now += draw.choice([0, 0, 0.25, 0.5, 4])
            namespace = draw.choice(["default", "default", "lab", "prod"])
            if namespace not in self.namespaces:
                self.namespaces.add(namespace)
                yield {"t": now, "add": manifest("v1", "Namespace", namespace)}
                yield {"t": now, "add": manifest("v1", "ConfigMap", namespace)}
            yield from ({"t": now, "add": obj} for obj in self.job(namespace))

    def job(self, namespace):
        draw = self.draw
        self.namespace = namespace
        self.priority = draw.choice([0, 0, 1, 5, 9])
        self.pool = draw.choice([None, None, None, "p", "q"])
        self.size = {"gpu": draw.choice(self.gpus), "cpu": draw.choice(self.cpus)}
        self.tolerates = draw.random() < 0.3
        queue, duration = draw.choice(["a", "a", "b", None]), draw.choice(self.durations)
        self.of_root = {QUEUE_NAME: queue, DURATION: duration}
        self.of_pods = {QUEUE_NAME: draw.choice([queue, None]), TIME_LIMIT: draw.choice([None, None, "30s"])}
        if draw.random() < 0.5:
            self.of_pods[DURATION] = duration
            self.of_root[DURATION] = draw.choice([duration, None])
        forms = [self.gang, self.tree] if self.preempts else [self.gang, self.tree, self.lone_pod, self.batch_job]
        return draw.choice(forms)()

    def built(self, builder, annotations):
        for key, text in annotations.items():
            builder = builder if text is None else builder.annotation(key, text)
        return builder.priority(self.priority).label("team", "x").obj()

    def pod(self, gpus, annotations, group=None):
        size = {"gpu": gpus, "cpu": self.draw.choice(self.cpus)} if self.has_unlike_pods else self.size
        pod = make_pod(self.names.pop(), self.namespace).requests(**size)
        pod = pod.node_selector("pool", self.pool) if self.pool else pod
        pod = pod.tolerates("own") if self.tolerates else pod
        return self.built(pod.in_group(group) if group else pod, annotations)

    def lone_pod(self):
        return [self.pod(self.draw.choice([0, 2, 8, 9]), self.of_pods | self.of_root)]

    def gang(self, parent=None):
        size, gpus = self.draw.choice([1, 1, 2, 3]), self.draw.choice(self.gpus)
        group = make_pod_group(self.names.pop(), self.namespace).min_count(size).disruption("all")
        tidied = {"gangsched.dev/delete-when-finished": self.draw.choice(["true", "false", None])}
        group = self.built(group.parent(parent), {}) if parent else self.built(group, self.of_root | tidied)
        return [group, *(self.pod(gpus, self.of_pods, group) for _ in range(size))]

    def tree(self):
        gangs = self.draw.choice([1, 2, 3])
        root = make_composite_pod_group(self.names.pop(), self.namespace).min_group_count(gangs).disruption("all")
        root = self.built(root, self.of_root)
        members = [obj for _ in range(gangs) for obj in self.gang(root)]
        if self.draw.random() < 0.5:  # all gangs come before the pods, which come in any order
            self.draw.shuffle(members)
            members.sort(key=lambda obj: hasattr(obj, "spec"))
        return [root, *members]

    def batch_job(self):
        size = self.draw.choice([1, 1, 2, 11])
        container = {"name": "main", "image": "app", "resources": {"limits": {"nvidia.com/gpu": 1 + 4 // size}}}
        pod = {"containers": [container], "restartPolicy": "Never"}
        pod |= {"priorityClassName": "high"} if self.priority else {}
        spec = {"parallelism": size, "completions": size, "template": {"spec": pod}}
        spec["completionMode"] = self.draw.choice(["Indexed", "NonIndexed"])
        if size > 1 or self.draw.random() < 0.5:
            spec["scheduling"] = {"schedulingPolicy": {"gang": {}}}
        job = manifest("batch/v1", "Job", self.names.pop(), spec=spec)
        annotations = {key: text for key, text in self.of_root.items() if text}
        job["metadata"] |= {"namespace": self.namespace, "annotations": annotations}
        return [job]


def random_options(draw, seed):
    policy = POLICIES[seed % len(POLICIES)]
    plugins = [RANKED, [], RANKED[1:], [], RANKED[:1]][seed % 5] if policy not in ("easy", "strict-fifo") else []
    if policy == "fifo" and not plugins:
        plugins = [ByArrival]
    options = {"policy": policy, "plugins": plugins, "until": draw.choice([None, None, None, 18, 70])}
    if "DefaultPreemption" in plugins and policy != "sjf":
        options |= draw.choice(RESTARTS)
    return options | {"causes": policy not in ("proportion", "hdrf") and draw.random() < 0.3}


def outputs(trace, **options):
    notes = []
    run = replay_trace(trace, on_note=notes.append, **options)
    found = {name: getattr(run, name) for name in TABLES}
    for file in options["out"].glob("*.csv") if "out" in options else ():
        found[file.name] = list(csv.DictReader(file.read_text(encoding="utf-8").splitlines()))
    found["summary"] = found["summary"] | {"path": ""}
    return run.summary["path"], found | {"bindings": list(run.bindings.items()), "notes": sorted(notes)}


def path_of_equal_replay(trace, monkeypatch, folder=None, **options):
    """Return the path that the trace takes. Its outputs must equal those of the engine without accelerators."""
    monkeypatch.setattr(reader, "FEWEST_JOBS", 1)
    monkeypatch.setattr(os, "fsync", lambda _: None)

    def replayed(name, **more):
        return outputs(trace, **options, **more, **({"out": folder / name} if folder else {}))

    path, found = replayed("chosen")
    with monkeypatch.context() as patch:
        patch.setattr(prepare, "Engine", partial(Engine, accelerators=False))
        _, plain = replayed("plain", full_engine=True)
    for name, expected in plain.items():
        assert without_retries(found[name]) == without_retries(expected), name
    # Without priorities, this path skips the same retries as the accelerators, so the cycles and messages agree too.
    if path == "job-level" and not set(options.get("plugins", ())) & set(RANKED):
        for name, expected in replayed("engine", full_engine=True)[1].items():
            assert found[name] == expected, name
    return path


def as_file(events, folder):
    file = folder / "trace.jsonl"
    file.write_text("".join(json.dumps(event, default=to_manifest) + "\n" for event in events), encoding="utf-8")
    return file


@pytest.mark.quick(only=["2", "3"])
@pytest.mark.parametrize("seed", SEEDS)
def test_every_output_equals_the_plain_engines(seed, tmp_path, monkeypatch):
    draw = random.Random(seed)
    # With a lower limit, these few nodes are searched as those of a large cluster with many states are.
    monkeypatch.setattr(cluster, "FEW_STATES", draw.choice([0, 0, 3, 32]))
    options = random_options(draw, seed)
    events = list(RandomTrace(draw, options).events())
    trace = as_file(events, tmp_path) if draw.random() < 0.4 else events
    folder = tmp_path if draw.random() < 0.3 else None
    assert path_of_equal_replay(trace, monkeypatch, folder, **options) == "job-level"


@pytest.mark.quick(only=["0"])
@pytest.mark.parametrize("seed", SEEDS[: len(SEEDS) // 4])
def test_a_cluster_with_many_node_states_gives_the_same_outputs(seed, monkeypatch):
    draw = random.Random(seed)
    options = random_options(draw, seed)
    events = list(RandomTrace(draw, options, has_many_states=True).events())
    assert path_of_equal_replay(events, monkeypatch, **options) == "job-level"


@pytest.mark.quick(only=["0"])
@pytest.mark.parametrize("seed", SEEDS[: len(SEEDS) // 4])
def test_a_grace_period_or_a_job_that_never_preempts_takes_the_engine(seed, monkeypatch):
    draw = random.Random(seed)
    options = {"policy": "drf", "plugins": RANKED}
    events = list(RandomTrace(draw, options).events())
    if seed % 2:
        options["grace"] = draw.choice([0.5, 30])
    else:
        group = make_pod_group("polite").min_count(1).priority(20).preemption_policy("Never").obj()
        pod = make_pod("polite").in_group(group).priority(20).preemption_policy("Never").requests(gpu=8).obj()
        events.append({"t": events[-1]["t"], "add": [group, pod]})
    assert path_of_equal_replay(events, monkeypatch, **options) == "engine"
