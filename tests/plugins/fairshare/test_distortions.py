"""An answer names what distorts a share, and what a queue deserves has one owner."""

import pytest
from attrs import evolve

from gangsched import replay_trace
from gangsched_framework.objects import Queue
from gangsched_framework.testing import make_node, make_pod
from tests.plugins.queue_sort.elastic import GPU, gang, node, play, queue, sorted_by
from tests.plugins.reclaim.borrowers import running, with_pods

FULL = [node("n0", 8), queue("a"), queue("b"), *gang("a", "a", 16, 1), *gang("b", "b", 16, 1)]
SPARE = make_node("spare").capacity(gpu=8, cpu=64, pods=110)
FOREIGN = make_pod("foreign").scheduler("other").node("spare")


def warnings_of(*objects, policy="proportion"):
    return "\n".join(play(objects, policy=policy)[0].warnings)


@pytest.mark.parametrize(
    ("objects", "text"),
    [
        ([evolve(SPARE.obj(), unschedulable=True)], "node spare is cordoned"),
        ([SPARE.taint("node.kubernetes.io/not-ready").obj()], "node spare is not ready"),
        ([SPARE.obj(), FOREIGN.requests(gpu=8).obj()], "node spare runs large pods of another scheduler"),
        ([queue("c"), *gang("c", "c", 9, 9)], "podgroup/default/c would not fit even the empty cluster"),
        (
            [evolve(queue("c"), state="Closed"), *gang("c", "c", 1, 1)],
            "podgroup/default/c waits in a queue that is not",
        ),
        ([queue("c"), *with_pods(gang("c", "c", 1, 1), scheduling_gates=("x",))], "podgroup/default/c has scheduling"),
        ([queue("c"), *gang("c", "c", 2, 3)], "podgroup/default/c has too few pods"),
        (
            [queue("c", capability=2), *gang("c", "c", 3, 3)],
            "podgroup/default/c needs more than its queue's capability",
        ),
        ([node("n1", 8, "r1"), queue("c"), *gang("c", "c", 9, 9, in_rack=True)], "podgroup/default/c would not fit"),
        ([queue("c"), *running(gang("c", "c", 1, 1), "n0"), *gang("c", "c", 2, 1, gpu=9)[2:]], "the waiting part of"),
    ],
    ids=["cordoned", "not ready", "foreign", "large", "closed", "gated", "few pods", "capability", "rack", "running"],
)
def test_proportion_names_a_node_or_a_job_that_takes_a_share_in_vain(objects, text):
    assert text in warnings_of(*FULL, *objects)
    assert text not in warnings_of(*FULL, *objects, policy="drf")


def test_the_only_advice_for_a_cordoned_node_is_to_leave_it_out():
    assert warnings_of(*FULL, evolve(SPARE.obj(), unschedulable=True)).endswith("; leave such nodes out")
    assert not warnings_of(*FULL)


def test_nothing_is_named_if_no_share_is_distorted():
    assert not warnings_of(*FULL, SPARE.obj(), FOREIGN.requests(cpu=1).obj())
    assert not warnings_of(*FULL[:3], *gang("a", "a", 16, 1), evolve(SPARE.obj(), unschedulable=True))


def jobs(queues, gpus=1, count=16):
    return [{"submit": 0, "duration": 100, "gpus": gpus, "queue": name} for name in queues for _ in range(count)]


@pytest.mark.quick(only=["False"])
@pytest.mark.parametrize("full_engine", [False, True])
def test_a_replay_names_a_cordoned_node_although_nothing_waits_at_its_end(full_engine, capsys):
    nodes = [node("n0", 8), evolve(SPARE.obj(), unschedulable=True)]
    replay_trace(jobs("ab"), nodes, policy="proportion", full_engine=full_engine)
    assert "node spare is cordoned" in capsys.readouterr().err


@pytest.mark.quick(only=["proportion-False", "drf-True"])
@pytest.mark.parametrize("full_engine", [False, True])
@pytest.mark.parametrize("policy", ["proportion", "drf", "hdrf", "fairshare"])
def test_a_replay_names_a_job_that_needs_more_gpus_than_the_cluster_has(policy, full_engine, capsys):
    huge = {"name": "huge", "submit": 0, "duration": 100, "gpus": 24, "queue": "c"}
    replay_trace([*jobs("a"), huge], "2x8gpu", policy=policy, full_engine=full_engine)
    assert "job huge of queue c needs more GPUs than the cluster has" in capsys.readouterr().err


@pytest.mark.parametrize("full_engine", [False, True])
def test_a_replay_under_proportion_names_a_pod_that_fits_no_node(full_engine, capsys):
    wide = {"name": "wide", "submit": 0, "duration": 100, "pods": 1, "gpus_per_pod": 12, "queue": "c"}
    rows = [{"name": f"j{n}", "submit": 0, "duration": 9, "pods": 1, "gpus_per_pod": 1, "queue": "a"} for n in range(4)]
    replay_trace([*rows, wide], "2x8gpu", policy="proportion", full_engine=full_engine)
    assert "job wide of queue c would not fit even the empty cluster" in capsys.readouterr().err


# --- what a queue deserves --------------------------------------------------------------------------------------------


def in_department(name, department):
    path = {"volcano.sh/hierarchy": f"root/{department}/{name}", "volcano.sh/hierarchy-weights": "1/1/1"}
    return Queue(name, annotations=path)


DEPARTMENTS = [in_department("a", "east"), *(in_department(name, "west") for name in "bcd")]


@pytest.mark.parametrize(
    ("policy", "of_b", "deserved"),
    [("hdrf", 12, [6, 2, 2, 2]), ("hdrf", 1, [6, 1, 2.5, 2.5]), ("drf", 12, [3, 3, 3, 3])],
)
def test_only_hdrf_divides_along_the_hierarchy(policy, of_b, deserved):
    gangs = [each for name in "abcd" for each in gang(name, name, of_b if name == "b" else 12, 1)]
    engine, _ = play([node("n0", 12), *DEPARTMENTS, *gangs], policy=policy)
    assert [each.deserved[GPU] for each in engine.shares().queues if each.pods] == pytest.approx(deserved)


@pytest.mark.parametrize("full_engine", [False, True])
def test_what_hdrf_divides_exactly_is_no_excess(full_engine):
    rows = [*jobs("a", count=12), *jobs("bcd", count=4)]
    result = replay_trace(rows, [node("n0", 12)], policy="hdrf", queues=DEPARTMENTS, full_engine=full_engine)
    assert result.summary["excess_gpu_seconds"] == pytest.approx(0, abs=1e-6)


@pytest.mark.parametrize(
    ("quota", "excess"),
    [({"cpu": 32}, 0), ({"cpu": 32, GPU: 0}, 200), ({"example.com/tpu": 1}, 200), ({GPU: 1}, 100), ({}, 200)],
    ids=["left out", "written 0", "another device", "one GPU", "no quota"],
)
def test_the_excess_reads_a_quota_as_reclaim_does(quota, excess):
    own = Queue("a", deserved={name: amount * 10**9 for name, amount in quota.items()})
    result = replay_trace(jobs("a", count=2), "1x8gpu", config=sorted_by("Capacity"), queues=[own])
    assert result.summary["excess_gpu_seconds"] == excess


def test_the_hierarchy_is_divided_again_when_a_request_changes():
    engine, _ = play([node("n0", 12), *DEPARTMENTS, *gang("a", "a", 12, 1)], policy="hdrf")
    assert engine.shares().queues[0].deserved[GPU] == 12
    engine.apply(gang("b", "b", 12, 1))
    assert engine.shares().queues[0].deserved[GPU] == 6


@pytest.mark.parametrize("weight", ["0", "0.5", "x", "nan", "inf"])
def test_a_weight_that_is_no_number_from_1_on_counts_as_1(weight):
    east = evolve(
        DEPARTMENTS[0], annotations={**DEPARTMENTS[0].annotations, "volcano.sh/hierarchy-weights": f"1/{weight}/1"}
    )
    engine, _ = play([node("n0", 8), east, DEPARTMENTS[1], *gang("a", "a", 8, 1), *gang("b", "b", 8, 1)], policy="hdrf")
    assert [each.deserved[GPU] for each in engine.shares().queues if each.pods] == [4, 4]


@pytest.mark.parametrize(
    ("plugins", "quota", "warns"),
    [
        (["Capacity", "Reclaim"], {}, True),
        (["Capacity", "Reclaim"], {"deserved": 4}, False),
        (["Capacity", "Reclaim"], {"guarantee": 4}, False),
        (["Capacity"], {}, False),
    ],
)
def test_capacity_warns_if_no_queue_has_a_share_to_reclaim(plugins, quota, warns):
    objects = [node("n0", 8), queue("a"), queue("b", **quota), *gang("a", "a", 8, 1)]
    engine, _ = play(objects, policy="drf", plugins=plugins)
    assert any("no queue has spec.deserved" in text for text in engine.warnings) is warns


def test_a_queue_deserves_all_its_pods_although_its_department_has_no_gpu_left():
    def in_lab(name):
        return Queue(
            name, annotations={"volcano.sh/hierarchy": f"root/lab/{name}", "volcano.sh/hierarchy-weights": "1/1/1"}
        )

    small, large = gang("a", "a", 9, 1), gang("b", "b", 1, 1, gpu=4)
    engine, _ = play([node("n0", 8), in_lab("a"), in_lab("b"), *small, *large], policy="hdrf")
    assert [each.deserved["pods"] for each in engine.shares().queues if each.pods] == [9, 1]


def test_capacity_follows_a_changed_quota():
    engine, _ = play([node("n0", 8), queue("a", deserved=2), *gang("a", "a", 8, 1)], policy="drf", plugins=["Capacity"])
    assert engine.shares().queues[0].deserved[GPU] == 2
    engine.apply([queue("a", deserved=6)])
    assert engine.shares().queues[0].deserved[GPU] == 6


@pytest.mark.parametrize("full_engine", [False, True])
def test_a_late_queue_gives_an_unchanged_one_an_excess_in_the_hierarchy(full_engine):
    early = {"job": "early", "submit": 0, "duration": 100, "gpus": 8, "queue": "a"}
    late = {"job": "late", "submit": 50, "duration": 100, "gpus": 4, "queue": "b"}
    result = replay_trace([early, late], [node("n0", 8)], policy="hdrf", queues=DEPARTMENTS, full_engine=full_engine)
    assert result.summary["excess_gpu_seconds"] == pytest.approx(4 * 50)
