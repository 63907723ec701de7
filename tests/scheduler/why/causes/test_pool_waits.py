"""The cause, the forecast and the remedies of a job that needs a node of a Pool."""

import json
from unittest.mock import Mock

import pytest

from gangsched.why.answers import waiting_jobs
from gangsched.why.diagnosis import diagnose
from gangsched.why.remedies.raise_pool import raise_pool_maximum
from gangsched.why.table import TABLE, Row
from gangsched_framework.api import Plugin, unschedulable
from gangsched_framework.durations import SECOND
from tests.pool_manifests import job, member, pool
from tests.scheduler.cli.command import gangsched
from tests.scheduler.host.pool_runs import settled
from tests.scheduler.why.launchers import tainted, with_launcher
from tests.scheduler.why.manifests import loaded, node, pod
from tests.scheduler.why.readings import composite, gang

IN_POOL = {"nodeSelector": {"pool": "gpu"}}


class ThreeLicences(Plugin):
    def __init__(self, args, handle):
        self.handle = handle

    def pre_filter(self, state, pod, nodes):
        in_use = sum(len(node.pods) for node in self.handle.snapshot.all_nodes)
        return None, unschedulable("no licence is free") if in_use >= 3 else None


def kinds(answer):
    return [remedy.kind for remedy in answer.remedies]


@pytest.mark.parametrize("size", [4, 12])  # the pool's node could hold 8 of them
def test_a_plugins_refusal_on_a_node_with_room_is_no_lack_of_capacity(size):
    engine = settled(pool(max=1), *gang(*[1] * size, minimum=2), plugins=[ThreeLicences])
    assert (len(engine.bindings), engine.why("g").cause) == (3, "constraint")


def test_a_launcher_with_room_does_not_hide_the_full_pool_of_its_workers():
    answer = settled(tainted(max=1), node("cpu", 0), *with_launcher(2)).why("g")
    assert (answer.autoscaler.state, answer.autoscaler.pool) == ("at-limit", "gpu")
    assert "raise-pool-maximum" in kinds(answer)


def test_a_gang_with_a_launcher_lacks_capacity_while_its_pool_boots(tmp_path):
    events = [{"gangsched_trace": 1}, {"t": 0, "add": [tainted(), node("cpu", 0), *with_launcher(2)]}]
    (tmp_path / "trace.jsonl").write_text("\n".join(map(json.dumps, events)))
    text = gangsched("replay", str(tmp_path / "trace.jsonl"), "--why", "g").stdout
    assert "it waits for a node of the pool gpu" in text
    assert "pod-too-large" not in text


@pytest.mark.parametrize(
    ("cluster", "sizes", "whom"),
    [
        ([pool(), node("cpu", 0)], (9, 9), "it"),
        ([pool()], (8, 9), "its pod g-1"),
        ([pool(max=1)], (8, 8, 9), "its pod g-2"),
        ([pool(max=1), member("m"), pod("old", nodeName="m")], (8, 9), "its pod g-1"),
    ],
)
def test_no_maximum_is_blamed_if_a_needed_pod_fits_no_pool(cluster, sizes, whom):
    answer = settled(*cluster, *gang(*sizes)).why("g")
    assert (answer.cause, answer.autoscaler.text) == ("pod-too-large", f"No pool that can grow has nodes for {whom}.")


def test_an_optional_child_that_no_pool_serves_does_not_hide_the_pool_of_the_needed_one():
    root = composite("t", 1)
    children = *gang(9, name="a", parent="t"), *gang(8, name="b", parent="t", **IN_POOL)
    full = pool(max=1), member("m"), pod("old", nodeName="m")
    answer = settled(*full, node("other"), root, *children).why("t")
    assert (answer.cause, answer.autoscaler.state) == ("capacity", "at-limit")


def test_a_child_that_the_end_of_its_sibling_starts_is_in_no_deadlock():
    children = *gang(8, name="a", parent="t", restartPolicy="Never"), *gang(8, 8, name="b", parent="t")
    engine = settled(pool(max=2), composite("t", 1), *children)
    assert engine.why("b").autoscaler.text == "The pools that have nodes for it are at their maximum."
    engine.finish("pod/a-0")
    engine.run()
    assert "default/b-0" in engine.bindings


def test_a_sibling_on_a_node_that_the_child_cannot_use_hides_no_deadlock():
    elsewhere = gang(0, name="a", parent="t", restartPolicy="Never", nodeName="cpu")
    engine = settled(pool(max=1), node("cpu", 0), composite("t", 1), *elsewhere, *gang(8, 8, name="b", parent="t"))
    assert engine.why("b").autoscaler.text.startswith("Deadlock with a pool")


def test_a_job_that_selects_a_full_pool_starts_as_forecast():
    first, second = (job(name, seconds=3600, **IN_POOL) for name in "ab")
    engine = loaded(pool(max=1), node("other"), first, second, finish_by_duration=True, idle=True)
    engine.run_until(600 * SECOND)
    answer = engine.why("job/b")
    assert answer.cause == "capacity"
    assert {"raise-pool-maximum", "wait-for-jobs"} <= set(kinds(answer))
    start = (600 + answer.forecast.starts_in_seconds) * SECOND
    for time, is_bound in ((start - 1, False), (start, True)):
        engine.run_until(time)
        assert ("default/b-00000" in engine.bindings) == is_bound


def test_a_job_that_selects_a_full_pool_keeps_the_remedies_for_its_rule():
    engine = settled(tainted(max=2), node("other"), *with_launcher(3, **IN_POOL))
    answer = engine.why("g")
    assert answer.cause == "capacity"
    assert "It may use 2 nodes, with 16 of 16 GPUs free." in answer.details
    next(remedy for remedy in answer.remedies if remedy.kind == "remove-selector").apply(engine)
    engine.run()
    assert len(engine.bindings) == 4


@pytest.mark.quick(only=["w00-2-2"])
@pytest.mark.parametrize(("name", "count", "most_trials"), [("w00", 2, 2), ("w30", 62, 4)])
def test_a_higher_maximum_behind_a_backlog_is_found_in_few_trials(name, count, most_trials, monkeypatch):
    full = [each for at in range(100) for each in (member(f"m{at}"), pod(f"old{at}", nodeName=f"m{at}"))]
    backlog = [each for at in range(60) for each in gang(8, 8, name=f"w{at:02}")]
    engine = settled(pool(max=100), *full, *backlog)
    monkeypatch.setitem(TABLE, "capacity", Row(remedies=(raise_pool_maximum,)))
    answer = engine.why(name)
    assert [remedy.count for remedy in answer.remedies] == [count]
    assert answer.trials <= most_trials


def test_the_list_diagnoses_only_two_of_the_equal_pods_that_select_a_full_pool(monkeypatch):
    monkeypatch.setattr(waiting_jobs, "diagnose", counted := Mock(wraps=diagnose))
    engine = settled(pool(max=1), node("other"), *(pod(f"p{at}", **IN_POOL) for at in range(6)))
    assert (len(engine.why()), counted.call_count) == (5, 2)


def test_the_list_names_no_other_pod_in_the_wait_for_a_pool():
    engine = settled(pool(), node("cpu", 0), *(pod(name, priority=-11) for name in ("p0", "p1", "p2")))
    assert [each.summary.partition("exist: ")[2] for each in engine.why()] == [
        f"pod {name} needs 8 GPUs; no node has any." for name in ("p0", "p1", "p2")
    ]
