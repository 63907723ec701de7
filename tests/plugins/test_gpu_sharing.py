"""Pods share single GPUs, and no device is over-committed."""

import random
import runpy
from collections import Counter
from pathlib import Path

import pytest

from gangsched import Engine, replay_trace
from gangsched_framework.gpus import GPU, GPU_MILLI
from gangsched_framework.testing import make_node, make_pod, make_pod_group
from gangsched_plugins.gpu_sharing import GPUSharing, gpu_request

EXAMPLE = Path(__file__).parents[2] / "examples" / "fgd"


def cluster(*gpus, plugin="GPUSharing"):
    engine = Engine(plugins=[plugin])
    for number, count in enumerate(gpus):
        engine.apply(make_node(f"n{number}").capacity(cpu=8, pods=99, **{GPU: count, GPU_MILLI: count * 1000}).obj())
    return engine


def part(name, milli):
    return make_pod(name).requests(**({GPU_MILLI: milli} if milli % 1000 else {GPU: milli // 1000}))


def submit(engine, *builders):
    for builder in builders:
        engine.apply(builder.obj())
        engine.run()
    return "".join(sorted(key.removeprefix("default/") for key in engine.bindings))


@pytest.mark.parametrize(
    "requests, placed",
    [
        ([600, 600, 600, 400, 400], "abde"),
        ([100, 2000, 1000, 900], "acd"),
        ([2000, 1], "a"),
        ([500, 700, 300, 500], "abcd"),
        ([1500], ""),
    ],
)
def test_a_part_must_fit_on_one_of_two_gpus(requests, placed):
    assert submit(cluster(2), *map(part, "abcde", requests)) == placed


def test_pods_stay_on_their_device_also_in_a_fork_and_a_checkpoint(tmp_path):
    engine = cluster(2)
    submit(engine, *(part(name, 500) for name in "abc"))
    engine.delete(part("b", 500).obj())
    engine.save(tmp_path / "saved")
    for each in (engine.fork(), Engine.load(tmp_path / "saved", plugins=["GPUSharing"]), engine):
        assert submit(each, part("d", 1000)) == "ac"
        each.delete(part("a", 500).obj())
        each.run()
        assert submit(each) == "cd"


def test_pods_that_came_bound_count():
    running = (part(name, 600).node("n0") for name in "ab")
    assert submit(cluster(2), *running, part("c", 500), part("d", 400)).removeprefix("ab") == "d"


@pytest.mark.parametrize("milli, placed", [(600, "z"), (500, "abc")])
def test_a_gang_holds_devices_only_if_all_of_it_fits(milli, placed):
    engine = cluster(2)
    members = (part(name, milli).in_group("g") for name in "abc")
    assert submit(engine, make_pod_group("g").min_count(3), *members, part("z", 2000)) == placed


@pytest.mark.parametrize("gang", [False, True])
def test_preemption_empties_one_device(gang):
    engine = cluster(2)
    submit(engine, *(part(name, 400).priority(priority) for name, priority in zip("abcd", (1, 9, 2, 3), strict=True)))
    urgent = part("z", 900).priority(5)
    submit(engine, *([make_pod_group("g").min_count(1).priority(5), urgent.in_group("g")] if gang else [urgent]))
    assert sorted(engine.evicted) == ["default/c", "default/d"]
    assert "default/z" in engine.bindings


class Uncached(GPUSharing):
    name = "Uncached"
    locality = "global"

    def free(self, node):
        self._free.clear()
        return super().free(node)


@pytest.mark.quick(every=3)
@pytest.mark.parametrize("policy", ["kube", "easy", "drf"])
def test_no_device_is_ever_over_committed_and_caches_change_nothing(policy):
    draw = random.Random(1)
    rows = [
        dict(submit=at, duration=draw.randint(5, 30), gpus=draw.randint(1, 3), priority=draw.randrange(3))
        | dict(gpu_milli=draw.choice([250, 400, 700, 1000]))
        for at in range(0, 90, 3)
    ]

    def check(player):
        plugins = player.engine.core.frameworks["default-scheduler"].filter_plugins
        devices = next(each for each in plugins if isinstance(each, GPUSharing)).export_state()["device_of"]
        used = Counter()
        for key, record in player.ledger.pods.items():
            if record.running:
                milli = gpu_request(record.pod)[1]
                used[record.node, devices[record.node][f"{key} {record.pod.uid}"] if milli else key] += milli
        assert max(used.values(), default=0) <= 1000
        assert max(Counter(node for node, _ in used).values(), default=0) <= 3

    options = dict(policy=policy, pod_per_gpu=True, check=True, quiet=True, on_instant=check)
    cached, plain = (replay_trace(rows, "2x3gpu", plugins=[each], **options) for each in (GPUSharing, Uncached))
    assert cached.pods == plain.pods
    assert cached.summary["gangs"]["finished"] == len(rows)


def test_a_table_shares_only_with_the_plugin():
    rows = [dict(submit=0, duration=10, gpus=1, gpu_milli=400)] * 2
    whole, shared = (replay_trace(rows, "1x1gpu", policy="fifo", plugins=each) for each in ([], ["GPUSharing"]))
    assert [(job["wait"], job["gpus"]) for job in whole.jobs] == [(0, 1), (10, 1)]
    assert [(job["wait"], job["gpus"]) for job in shared.jobs] == [(0, 0.4), (0, 0.4)]
    assert shared.summary["gpu_utilisation"] == 0.8


def test_the_example_policies(monkeypatch):
    monkeypatch.syspath_prepend(EXAMPLE)
    example = runpy.run_path(str(EXAMPLE / "reproduce.py"))
    fgd = example["FGD"]({"workload": [[1000, 0, 500, 1], [4000, 1, 0, 1]]}, None)
    assert fgd.fragmentation(4000, (300, 600, 1000)) == (300 + 900) / 2
    assert fgd.fragmentation(3999, (300, 600, 1000)) == (300 + 1900) / 2
    assert fgd.best((0, 0, 200), 4000, (600, 700))[1] == 1  # both GPUs can still take a half

    pods = [example["pod_of"](1000, 1, *gpus) for gpus in [(1, 300), (1, 700), (1, 1000), (2, 1000)]]
    found = {each.name: example["allocation"](each, [(16_000, 99, 2)] * 40, pods, 1) for each in example["PUBLISHED"]}
    assert 60 < found["Random"] < min(found["BestFit"], found["FGD"]) <= 100


def nodes_of_victims(engine, running, gang):
    engine.apply(part(f"notebook-{number:02}", milli).obj() for number, milli in enumerate(running))
    engine.run()
    before = dict(engine.bindings)
    engine.apply(make_pod_group("serve").min_count(len(gang)).priority(5).obj())
    engine.apply(
        part(f"serve-{number}", milli).priority(5).in_group("serve").obj() for number, milli in enumerate(gang)
    )
    engine.run()
    assert sum("serve" in key for key in engine.bindings) == len(gang)
    return [before[key] for key in engine.evicted]


def test_a_preempting_gang_shares_a_gpu_with_the_pods_that_it_need_not_evict():
    assert nodes_of_victims(cluster(1), running=[250] * 4, gang=[250] * 2) == ["n0", "n0"]


def test_a_gang_that_needs_one_node_evicts_on_no_other():
    running = [500, 250, 300, 200, 500, 250, 300, 300, 500, 500, 200]
    assert len(set(nodes_of_victims(cluster(2, 2), running, gang=[300] * 3))) == 1
