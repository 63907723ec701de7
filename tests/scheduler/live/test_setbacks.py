"""A plan that the cluster has defeated is changed."""

import re

import pytest

from tests.claim_manifests import HOST, nodes_with
from tests.scheduler.live.objects import job, nodes, pod
from tests.scheduler.live.scripted import SteppedHost
from tests.scheduler.live.test_protection import REQUIRED, failing, preemptor, running

UNREACHABLE = {"taints": [{"key": "node.kubernetes.io/unreachable", "effect": "NoSchedule"}]}


def refusing(*names, code=422, pods=""):
    def fault(request):
        is_binding = request.path.endswith("/binding") and pods in request.path
        return code if is_binding and request.body["target"]["name"] in names else None

    return fault


def owned(kind, name, node, **more):
    made = pod(name, **{"nodeName": node, "schedulerName": "default-scheduler", **more})
    owner = {"apiVersion": "apps/v1", "kind": kind, "name": "o", "uid": "o", "controller": True}
    made["metadata"]["ownerReferences"] = [owner]
    return made


def changes(live):
    """Each change has one line in the log and one event, with the same text."""
    notes = [each.note for each in live.events if "changes its plan" in each.note]
    assert [f"warning: {note}" for note in notes] == [line for line in live.warnings if "changes its plan" in line]
    return notes


@pytest.mark.parametrize("code", [403, 422, 500])
@pytest.mark.parametrize("size", [1, 3])
def test_a_node_that_refuses_a_binding_is_avoided(size, code):
    live = SteppedHost(*nodes(5), *preemptor(size))
    live.fault = refusing("n1", code=code)
    assert sorted(live.settle(40).values()) == ["n2", "n3", "n4"][:size]
    assert [note.endswith("it avoids node n1 for 10 s") for note in changes(live)] == [True]


def test_a_gang_gets_past_many_refusing_nodes():
    live = SteppedHost(*nodes(12), *preemptor(2))
    live.fault = refusing(*(f"n{number}" for number in range(2, 13) if number != 9))
    assert sorted(live.settle(120).values()) == ["n1", "n9"]


def test_the_time_doubles_and_other_pods_may_use_the_node():
    live = SteppedHost(*nodes(1), pod("refused"))
    live.fault = refusing("n1", pods="refused")
    live.settle(4)
    live.put(pod("other"))
    assert live.settle(90) == {"other": "n1"}
    assert [re.search(r"for (\d+) s", note)[1] for note in changes(live)] == ["10", "20", "40", "80"]
    live.fault = None
    assert live.settle(90)["refused"] == "n1"


def test_a_pod_keeps_its_own_node_affinity_while_it_avoids_a_node():
    terms = [*nodes_with(HOST, "n1")["nodeSelectorTerms"], {}, *nodes_with(HOST, "n3")["nodeSelectorTerms"]]
    live = SteppedHost(*nodes(3), pod("p", affinity={"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": terms}}}))
    live.fault = refusing("n1")
    assert live.settle(8) == {"p": "n3"}


def test_a_partly_bound_gang_without_another_node_keeps_the_refusing_one_until_there_is():
    live = SteppedHost(*nodes(2), *preemptor(2))
    live.fault = refusing("n2", pods="g-")
    live.run()
    live.put(pod("rival", cpu=4, priority=99))
    assert live.settle(60) == {"g-0": "n1"}
    live.remove("rival")
    live.put(nodes(3)[2])
    assert live.settle(60) == {"g-0": "n1", "g-1": "n3"}


def test_a_member_that_is_refused_everywhere_stays_on_its_node():
    live = SteppedHost(*nodes(4), *preemptor(2))
    live.fault = failing("g-1/binding", 403)
    live.settle(60)
    assert {each["target"]["name"] for each in live.client.sent("g-1/binding")} == {"n2"}


@pytest.mark.parametrize("size", [1, 2])
def test_a_preemptor_evicts_on_other_nodes_than_one_that_would_refuse_it(size):
    live = SteppedHost(*nodes(3), *running(3), *preemptor(size), preempt=True)
    live.fault = refusing("n1")
    assert (len(live.settle(8)), live.evicted) == (size, ["low-2", "low-3"][:size])


@pytest.mark.parametrize("size", [1, 2])
@pytest.mark.parametrize(
    "kind, spec, spared",
    [
        ("DaemonSet", {}, True),
        ("StatefulSet", {"nodeSelector": {HOST: "n1"}}, True),
        ("StatefulSet", {"affinity": {"nodeAffinity": {REQUIRED: nodes_with(HOST, "n1")}}}, True),
        ("StatefulSet", {"nodeSelector": {HOST: "n1"}, "schedulerName": "gangsched"}, False),
        ("ReplicaSet", {}, False),
    ],
)
def test_nobody_is_evicted_if_a_victim_would_come_straight_back(kind, spec, spared, size):
    on_n1 = [owned(kind, "agent", "n1", **spec), pod("batch", cpu=3, nodeName="n1")]
    live = SteppedHost(*nodes(size), *on_n1, *running(size)[1:], *preemptor(size), preempt=True)
    assert (len(live.settle()), len(live.evicted)) == ((0, 0) if spared else (size, size + 1))


def test_a_controller_whose_pod_has_come_back_is_spared():
    theirs = [owned("ReplicaSet", f"web-{number}", f"n{number}", cpu=4) for number in (1, 2)]
    live = SteppedHost(*nodes(3), *theirs, pod("low", cpu=4, nodeName="n3", priority=1), *preemptor(1), preempt=True)
    live.run()
    live.remove("web-1")
    live.put(owned("ReplicaSet", "web-again", "n1", cpu=4))
    assert (live.settle(), live.evicted) == ({"g-0": "n3"}, ["web-1", "low"])
    assert ["spares the pods of ReplicaSet/o" in note for note in changes(live)] == [True]


@pytest.mark.parametrize("size", [1, 2])
@pytest.mark.parametrize("tolerations", [[], [{"operator": "Exists"}]])
@pytest.mark.parametrize("loss", ["deleted", "unreachable", "stuck"])
def test_a_preemptor_leaves_a_nominated_node_that_will_not_become_free(loss, tolerations, size):
    objects = job("g", size, cpu=4, priority=9, tolerations=tolerations)[size == 1 :]
    if size == 1:
        del objects[0]["metadata"]["labels"]
    live = SteppedHost(*nodes(size + 1), *running(size + 1), *objects, preempt=True)
    live.run()
    live.put(live.get("low-1"), metadata={"deletionTimestamp": live.timestamp(30 * 10**9)})
    for name in live.evicted[1:]:
        live.remove(name)
    if loss == "deleted":
        live.remove("n1")
    elif loss == "unreachable":
        live.put(live.get("n1"), spec=UNREACHABLE)
    assert sorted(live.settle(120 if loss == "stuck" else 20).values()) == ["n2", "n3"][:size]
    assert len(live.evicted) == size + 1


def test_a_gang_whose_nominated_node_is_cordoned_plans_anew_once_its_victims_have_ended():
    live = SteppedHost(*nodes(3), *running(3), *preemptor(2), preempt=True)
    live.run()
    live.put(live.get("n1"), spec={"unschedulable": True})
    for name in live.evicted:
        live.remove(name)
    assert sorted(live.settle().values()) == ["n2", "n3"]


def test_a_pod_that_was_stuck_before_does_not_drive_a_preemptor_from_its_node():
    low = running(2)
    low[0]["spec"]["containers"][0]["resources"]["requests"]["cpu"], low[1]["spec"]["priority"] = 3, 1
    live = SteppedHost(*nodes(2), *low, pod("zombie", nodeName="n1"), preempt=True)
    live.put(live.get("zombie"), metadata={"deletionTimestamp": live.timestamp(0)})
    live.settle(70)
    live.put(pod("p", cpu=3, priority=9))
    for _ in range(10):
        live.run(5)
    assert (live.evicted, changes(live)) == (["low-1"], [])


def test_a_preemptor_whose_dry_runs_get_no_answer_evicts_nobody_for_a_while(monkeypatch):
    monkeypatch.setattr("gangsched.live.scheduling.writer.backoff", lambda _: 0)
    live = SteppedHost(*nodes(1), *running(1), *preemptor(1), preempt=True)
    live.fault = failing("binding", 503)
    assert (live.settle(8), live.evicted) == ({}, [])
    assert [note.endswith("it evicts no pod for 10 s") for note in changes(live)] == [True]
    live.fault = None
    assert live.settle() == {"g-0": "n1"}


@pytest.mark.parametrize("size", [1, 2])
@pytest.mark.parametrize("code", [403, 500])
def test_nobody_is_evicted_to_avoid_a_free_node_that_accepts_bindings_again(code, size):
    live = SteppedHost(*nodes(2 * size), *running(size), *preemptor(size), preempt=True)
    live.fault = lambda request: code if request.path.endswith("/binding") and not changes(live) else None
    assert (len(live.settle(60)), live.evicted) == (size, [])
    assert "accepts its bindings again" in changes(live)[-1]


@pytest.mark.parametrize("also_dry_runs", [True, False])
def test_a_preemptor_evicts_if_the_free_node_goes_on_refusing_it(also_dry_runs):
    live, refusal = SteppedHost(*nodes(2), *running(1), *preemptor(1), preempt=True), refusing("n2")
    live.fault = lambda request: refusal(request) if also_dry_runs or not request.dry_run else None
    assert (live.settle(), live.evicted) == ({"g-0": "n1"}, ["low-1"])
