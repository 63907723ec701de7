"""``Engine.explain``: a pod's state in the queue, and the verdicts of a Volcano session."""

import pytest
from attrs import evolve

from gangsched.why.waiting import Waiting
from tests.scheduler.built_gangs import engine_with, pods
from tests.scheduler.engine.volcano import racks
from tests.scheduler.why.manifests import GPU, conf, loaded, node, pod, queue
from tests.scheduler.why.readings import composite, gang, members, volcano_group, volcano_pods
from tests.scheduler.why.situations import HOST, MOUNT, apart

VOLCANO = {"schedulerName": "volcano"}
LEAVING = {"deletionTimestamp": "2026-03-01T10:00:00Z"}
NO_PROFILE = "no profile for scheduler x; a configuration (-c) may bring one"


def verdicts(explanation):
    return {each.node: each.message or "fits" for each in explanation.nodes}


@pytest.mark.parametrize(
    ("manifests", "expected"),
    [
        ([pod("g-0")], Waiting("active")),
        ([pod("g-0", schedulerName="x")], Waiting("", reason=NO_PROFILE)),
        (members("g", 1), Waiting("incomplete", reason="podgroup/default/g is not there")),
        ([*members("g", 1, schedulerName="x"), *gang(1, name="gg")], Waiting("", reason=NO_PROFILE)),
        ([*gang(1, schedulerName="x"), *members("g", 1, first=1)], Waiting("", reason=NO_PROFILE)),
        (gang(1, meta=LEAVING), Waiting("active", reason="is being deleted")),
        (
            [pod("g-0") | {"status": {"conditions": [{"type": "PodScheduled", "status": "True", "message": "old"}]}}],
            Waiting("active"),
        ),
    ],
)
def test_a_pod_that_was_never_tried_says_where_it_is_and_what_keeps_it_out(manifests, expected):
    assert loaded(node("n"), *manifests).explain("g-0").waiting == expected


@pytest.mark.parametrize(
    ("spec", "gated_by", "reason"),
    [({"schedulingGates": [{"name": "a"}, {"name": "b"}]}, "SchedulingGates", "a, b"), ({}, "", "")],
)
def test_a_session_names_the_gates_of_a_pod(spec, gated_by, reason):
    waiting = loaded(node("n"), pod("p", **VOLCANO, **spec)).explain("p").waiting
    assert (waiting.gated_by, waiting.reason, waiting.message) == (gated_by, reason, "")


def test_a_session_names_the_plugin_that_refuses_the_job():
    job = volcano_group("g", 1, queue="a", minResources={GPU: 8}), *volcano_pods("g", 8)
    waiting = loaded(node("n"), queue("a", capability={GPU: 4}), *job, config=conf()).explain("g-0").waiting
    assert (waiting.container, waiting.rejected_by, bool(waiting.reason)) == ("Pending", ("proportion",), True)


def test_a_session_does_not_see_a_pod_whose_group_is_missing():
    found = loaded(node("n"), *volcano_pods("g", 1)).explain("g-0")
    assert (found.nodes, found.chosen, found.message) == ((), "", "Volcano's sessions do not see its job")


@pytest.mark.parametrize("meta", [{}, LEAVING])
def test_a_session_explains_a_bound_pod_as_if_it_were_not_there(meta):
    own = pod("p", meta=meta, nodeName="n", **VOLCANO) | {"status": {"phase": "Running"}}
    found = loaded(node("n"), node("small", 1), own).explain("p")
    assert (found.node, found.chosen, found.message, found.waiting) == ("n", "n", "", None)
    assert [(each.node, each.plugin, each.message) for each in found.nodes] == [
        ("n", "", ""),
        ("small", "allocate", f"Insufficient {GPU}"),
    ]


def test_a_session_puts_the_best_node_first_and_counts_the_refusals():
    waiting = pod("p", **VOLCANO), pod("q", 9, **VOLCANO)
    engine = loaded(node("a"), node("b"), pod("old", 0, 16, nodeName="a"), *waiting, config=conf())  # it spreads
    best, second = engine.explain("p").nodes
    assert (best.node, second.node, best.total) == ("b", "a", sum(score.weighted for score in best.scores))
    assert engine.explain("q").message == f"0/2 nodes are unavailable: 2 Insufficient {GPU}."


@pytest.mark.filterwarnings("ignore::gangsched_framework.errors.GangschedWarning")
def test_a_refusal_of_the_pod_itself_holds_for_every_node():
    found = loaded(node("a"), node("b"), pod("p", **VOLCANO, **MOUNT)).explain("p")
    assert verdicts(found) == dict.fromkeys("ab", 'persistentvolumeclaim "c" not found')


@pytest.mark.parametrize(
    ("topology", "expected"),
    [
        (None, {"a0": "fits", "b0": "fits", "c0": "fits"}),
        (racks.RACK, {"a0": "fits", "b0": "node(s) outside HyperNode a", "c0": "node(s) outside HyperNode a"}),
        ({"highestTierAllowed": 2}, {"a0": "fits", "b0": "fits", "c0": "node(s) outside HyperNode spine"}),
    ],
)
def test_a_running_pod_may_use_the_highest_hypernode_that_its_job_allows(topology, expected):
    engine = racks.after([*racks.racks(a=1, b=1, c=1), racks.vcjob(1, topology)])
    assert verdicts(engine.explain("j-w-0")) == expected


def test_a_bound_pod_does_not_stand_in_its_own_way():
    own = pod("p", 1, meta={"labels": {"app": "x"}}, nodeName="n", affinity=apart(HOST), **VOLCANO)
    assert verdicts(loaded(node("n"), own | {"status": {"phase": "Running"}}).explain("p")) == {"n": "fits"}


def test_a_session_names_the_plugin_that_refuses_a_node():
    (refused,) = loaded(node("n", unschedulable=True), pod("p", **VOLCANO)).explain("p").nodes
    assert (refused.plugin, refused.message) == ("predicates", "node(s) were unschedulable")


def test_a_pod_on_a_node_that_is_gone_does_not_wait():
    found = loaded(node("n"), pod("p", nodeName="gone")).explain("p")
    assert (found.node, found.waiting, found.attempt) == ("gone", None, ())


def test_a_member_of_a_tree_waits_as_its_root():
    found = loaded(node("n"), composite("r", 1), *gang(1, parent="r")).explain("g-0")
    assert (found.entity, found.waiting) == ("compositepodgroup/default/r", Waiting("active"))


def test_a_full_node_outside_the_hypernode_keeps_its_own_reason():
    engine = racks.after([*racks.racks(a=1, b=1), racks.vcjob(1, racks.RACK), racks.vcjob(1, name="k")])
    assert sorted(verdicts(engine.explain("j-w-0")).values()) == ["Insufficient cpu", "fits"]


@pytest.mark.parametrize(
    "waiting",
    [
        Waiting("parked", gated_by="Mine"),
        Waiting("active", attempts=1),
        Waiting("active", message="no node fits"),
        Waiting("Inqueue"),
    ],
    ids=["gated", "tried", "with a message", "under Volcano"],
)
def test_the_text_names_a_rejection_that_may_still_hold(waiting):
    explanation = engine_with(*pods("g", 0)).explain("g-0")
    rejected = evolve(explanation, waiting=evolve(waiting, rejected_by=("Mine",)))
    assert "rejected by Mine" in str(rejected)
