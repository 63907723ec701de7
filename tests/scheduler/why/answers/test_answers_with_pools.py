"""How a Pool, the cluster's own autoscaler and a node that has just joined change the model's answer."""

import pytest

from gangsched import Engine, make_pod
from tests.pool_manifests import member, pool
from tests.scheduler.why.manifests import GPU, dumped, loaded, node, obj, pod
from tests.scheduler.why.readings import at, gang, only_answer
from tests.scheduler.why.situations import REFUSED, pending, plain, running, waiting


def in_dump(manifests):
    return [dumped(each, conditions=REFUSED) if each["kind"] == "Pod" else dumped(each) for each in manifests]


def scale_up(name):
    said = {"reason": "TriggeredScaleUp", "message": "pod triggered scale-up: [{gpu 0->2 (max: 4)}]"}
    return obj("v1", "Event", "e", involvedObject={"kind": "Pod", "name": name}, lastTimestamp=at("12:00:00"), **said)


FULL_POOL = pool(max=1), member("m") | {"spec": {"unschedulable": True}}, pod("old", 1, nodeName="m")


@pytest.mark.parametrize(
    ("own", "state"),
    [
        (pod("p"), "at-limit"),
        (waiting(), "at-limit"),
        (pod("p", priority=-10), "at-limit"),
        (pod("p", priority=-11), "unseen"),
    ],
)
def test_a_job_that_would_fit_a_new_node_of_a_full_pool_lacks_capacity(own, state):
    verb = "needs" if state == "unseen" else "waits for"  # no pool adds a node for an unseen pod
    assert only_answer(*FULL_POOL, own).brief == (
        f"capacity (autoscaler: {state}): it {verb} a node of the pool gpu. On the nodes that exist:"
        " needs 1 pod of 8 GPUs; 0 fit. Ruled out: 1 node by a cordon (spec.unschedulable)."
    )


@pytest.mark.parametrize("sizes", [(9,), (8, 9)])
def test_a_pool_is_no_help_if_one_pod_is_too_large_for_its_nodes(sizes):
    assert only_answer(*FULL_POOL, *gang(*sizes)).cause == "pod-too-large"


def test_a_running_job_of_a_cluster_gets_no_word_on_the_autoscaler():
    answer = loaded(node("n"), running("p"), scale_up("p"), pool()).why("p")
    assert (answer.state, answer.autoscaler) == ("running", None)


def test_the_clusters_autoscaler_says_nothing_on_a_job_that_is_yet_to_be_submitted():
    assert only_answer(node("n"), running(), scale_up("x"), pod("p")).autoscaler is None


@pytest.mark.parametrize(("label", "is_warned"), [("rack", True), (None, False)])
def test_new_nodes_may_lie_outside_the_domain_that_a_gang_needs(label, is_warned):
    nodes = (node(name, labels={"rack": name}) for name in ("ab" if label else "a"))
    answer = only_answer(*nodes, *in_dump(gang(8, 8, label=label)), scale_up("g-0"))
    warning = "The autoscaler does not know the gang's topology, so the new nodes may not be in one domain."
    assert (answer.cause, list(answer.details)) == ("provisioning", [warning] * is_warned)


@pytest.mark.parametrize(
    ("joined", "brief"),
    [
        (
            "11:45:01",
            f"provisioning: pod p needs 8 GPUs; node new joined 14m 59s ago, and lists no {GPU} yet."
            " If that lasts, check its device plugin.",
        ),
        ("11:45:00", "pod-too-large: pod p needs 8 GPUs; no node has any."),
    ],
)
def test_a_node_has_fifteen_minutes_to_list_its_devices(joined, brief):
    new = dumped(node("new", 0))
    new["metadata"]["creationTimestamp"] = at(joined)
    assert only_answer(new, waiting(meta={"creationTimestamp": at("12:00:00")})).brief == brief


def test_the_autoscaler_is_said_not_to_see_a_waiting_workload_without_pods():
    done = dumped(plain(), conditions=[{"type": "Complete", "status": "True"}])
    engine = loaded(node("n"), running(), scale_up("x"), dumped(plain("s", suspend=True, template={})), done)
    assert (engine.why("s").autoscaler.state, engine.why("j").autoscaler) == ("unseen", None)


@pytest.mark.parametrize(("own", "state"), [(pod("p"), "running"), (pending("p"), "waiting")])
def test_a_pool_outranks_the_evidence_that_no_node_comes(own, state):
    answer = loaded(node("n", 0), pool(), running(gpus=0), scale_up("x"), own).why("p")
    assert (answer.state, answer.autoscaler.text) == (
        state,
        "It waits until a pool has added and booted 1 node for it.",
    )


def test_nodes_on_their_way_outrank_a_pool():
    answer = only_answer(*FULL_POOL, waiting(), scale_up("p"))
    assert (answer.cause, answer.autoscaler.state) == ("provisioning", "coming")


def test_beside_a_pool_a_pod_whose_group_is_missing_is_told_so():
    engine = Engine()
    engine.apply(pool(max=2), make_pod("p").requests(gpu=4).in_group("g").obj())
    answer = engine.why("p")
    assert answer.cause == "invalid"
    assert "podgroup/default/g is not there" in str(answer)
