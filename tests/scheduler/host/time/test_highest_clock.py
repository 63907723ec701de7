"""The highest clock over a pod says which pods stop with it in an outage, and which run at its speed."""

import pytest
from attrs import evolve

from gangsched import replay_trace
from tests.scheduler.host.time.trees import composite, gang, nodes

MODEL = "nvidia.com/gpu.product"


def replay(node_count, *objects, **options):
    """The children take the nodes in the order of their names, and n0 has the model ``old``."""
    first, *others = nodes(node_count)
    added = [evolve(first, labels={**first.labels, MODEL: "old"}), *others]
    for each in objects:
        added += each if isinstance(each, list) else [each]
    result = replay_trace([{"gangsched_trace": 1}, {"t": 0, "add": added}], policy="fifo", quiet=True, **options)
    assert result.pods[0]["node"] == "n0"
    return result


def ends(result):
    return {job["name"]: job["finished"] and job["finished"] / 60 for job in result.jobs}


@pytest.fixture
def outage(tmp_path):
    (tmp_path / "outages.csv").write_text("node,down,up\nn0,50m,70m\n")
    return tmp_path / "outages.csv"


def trials(root_duration=""):
    return [composite("t", 3, root_duration), *(gang(name, "1h", parent="t") for name in "abc")]


def test_an_outage_stops_only_the_trial_on_its_node(outage):
    result = replay(3, *trials(), failures=outage)
    assert ends(result) == {"a": 120, "b": 60, "c": 60}  # a starts again on a node that a sibling has left
    assert result.summary["gpu_seconds"]["lost"] == 8 * 50 * 60


def test_an_outage_stops_every_child_under_a_roots_clock(outage):
    assert ends(replay(3, *trials("2h"), failures=outage)) == dict.fromkeys("abc", 130)


def test_an_outage_of_a_service_stops_its_endless_sibling_but_no_timed_one(outage):
    children = gang("a", parent="t"), gang("b", parent="t"), gang("c", "1h", parent="t")
    result = replay(3, composite("t", 3), *children, failures=outage, until="2h")
    assert ends(result)["c"] == 60
    assert sorted(row["pod"] for row in result.pods) == [f"default/{name}-0" for name in "aabbc"]


def test_a_tree_that_fails_in_an_outage_keeps_no_node(outage):
    children = gang("a", "2h", parent="t"), gang("b", parent="t")
    result = replay(2, composite("t", 2), *children, failures=outage, evicted="lost", until="3h")
    assert [row["deleted"] for row in result.pods] == [50 * 60] * 2


@pytest.mark.parametrize(("root_duration", "of_others"), [("", 60), ("2h", 120)])
def test_a_slow_node_slows_only_the_pods_under_its_highest_clock(root_duration, of_others):
    assert ends(replay(3, *trials(root_duration), speed={"old": 0.5})) == {"a": 120, "b": of_others, "c": of_others}


@pytest.mark.parametrize("slow", ["duration", "pod_duration"])
def test_a_timed_child_and_pods_with_their_own_durations_do_not_slow_each_other(slow):
    (fast,) = {"duration", "pod_duration"} - {slow}
    children = gang("a", parent="t", **{slow: "1h"}), gang("b", parent="t", **{fast: "1h"})
    assert ends(replay(2, composite("t", 2), *children, speed={"old": 0.5})) == {"a": 120, "b": 60}
