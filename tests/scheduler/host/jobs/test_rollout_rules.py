"""The steps that each kind's controller takes in a rolling update."""

import pytest

from gangsched.manifests.workloads.deployment import Deployment
from tests.call_counts import calls_of, lines_of
from tests.rollout_manifests import (
    GANG_PER_GROUP,
    KINDS,
    by_name,
    counts,
    deployment,
    leader_worker_set,
    leaders,
    nodes,
    parallel_set,
    pods_of,
    service,
    stateful_set,
    warns,
)
from tests.scheduler.host.running import evict, kept, ran, then, uids
from tests.scheduler.why.manifests import node

TOO_LARGE = {"gpus": 9}


@pytest.mark.parametrize("kind", KINDS)
def test_with_room_a_rollout_completes_and_takes_no_time(kind):
    engine = ran(*nodes(8), service(kind, "v1"))
    pods, before = len(pods_of(engine)), engine.core.now
    then(engine, service(kind, "v2"))
    assert (counts(engine), engine.core.now, warns(engine, "rollout")) == ({"v2": pods}, before, False)
    assert not engine.api_server.workloads.rollouts


# --- Deployment -------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("replicas", "limits", "surge", "unavailable"),
    [
        (3, {}, 1, 0),
        (4, {}, 1, 1),
        (10, {}, 3, 2),
        (10, {"surge": "11%", "unavailable": "19%"}, 2, 1),
        (3, {"surge": 2, "unavailable": 2}, 2, 2),
        (3, {"surge": 0, "unavailable": "25%"}, 0, 1),
    ],
)
def test_a_template_that_fits_nowhere_stops_at_the_limits(replicas, limits, surge, unavailable):
    engine = then(ran(*nodes(replicas), deployment("v1", replicas)), deployment("v2", replicas, **TOO_LARGE, **limits))
    assert counts(engine) == {"v1": replicas - unavailable, "v2 waits": min(surge + unavailable, replicas)}


def test_a_deployment_has_one_replica_by_default():
    assert Deployment.rollout_rule.limits({"spec": {}}, is_ordered=False).replicas == 1


def test_the_surge_of_a_full_cluster_waits_for_a_node():
    engine = then(ran(*nodes(3), deployment("v1")), deployment("v2"))
    assert counts(engine) == {"v1": 3, "v2 waits": 1}
    assert counts(then(engine, node("more"))) == {"v2": 3}


def test_old_pods_exist_between_apply_and_a_run():
    engine = ran(*nodes(9), deployment("v1"))
    engine.apply(deployment("v2"))
    assert counts(engine) == {"v1": 3, "v2 waits": 1}


def test_old_pending_pods_go_first():
    engine = then(ran(*nodes(3), deployment("v1", 4)), deployment("v2", 4, **TOO_LARGE))
    assert counts(engine) == {"v1": 3, "v2 waits": 2}


def test_an_old_pod_that_shares_its_node_goes_before_one_that_does_not():
    engine = then(ran(node("a"), deployment("v1", 2, gpus=4)), node("b"), deployment("v1", 3, gpus=4))
    then(engine, deployment("v2", surge=0, unavailable=1, **TOO_LARGE))
    assert sorted(pod.node_name for pod in pods_of(engine)) == ["", "a", "b"]


def test_the_oldest_replica_set_goes_first():
    engine = ran(*nodes(3), deployment("v1", 2))
    engine.run_until("10s")
    then(engine, deployment("v2", 2, pod_spec={"nodeSelector": {"kubernetes.io/hostname": "n2"}}))
    assert counts(engine) == {"v1": 1, "v2": 1, "v2 waits": 1}
    then(engine, deployment("v3", 2, surge=0, unavailable=1, **TOO_LARGE))
    assert counts(engine) == {"v2": 1, "v3 waits": 1}


def test_a_rollback_keeps_the_pods_of_the_first_template():
    engine = ran(*nodes(3), deployment("v1"))
    before = uids(engine)
    then(then(engine, deployment("v2")), deployment("v1"))
    assert uids(engine) == before


def test_a_scale_in_mid_rollout_keeps_the_proportions():
    """This is the example of proportional scaling in Kubernetes' manual."""
    limits = {"surge": 3, "unavailable": 2}
    engine = then(ran(*nodes(15), deployment("v1", 10)), deployment("v2", 10, **limits, **TOO_LARGE))
    assert counts(engine) == {"v1": 8, "v2 waits": 5}
    assert counts(then(engine, deployment("v2", 15, **limits, **TOO_LARGE))) == {"v1": 11, "v2 waits": 7}


def test_the_old_pods_of_a_second_scale_get_names_of_their_own():
    engine = ran(*nodes(30), deployment("v1", 4))
    for replicas in (4, 9, 6, 14):
        then(engine, deployment("v2", replicas, surge=1, unavailable=0, **TOO_LARGE))
        assert len(pods_of(engine)) == replicas + 1


def test_a_scale_down_frees_a_stuck_surge():
    engine = then(ran(*nodes(3), deployment("v1")), deployment("v2"))
    assert counts(then(engine, deployment("v2", 2))) == {"v2": 2}


def test_recreate_takes_no_steps():
    engine = then(ran(*nodes(3), deployment("v1")), deployment("v2", strategy={"type": "Recreate"}, **TOO_LARGE))
    assert (counts(engine), engine.warnings) == ({"v2 waits": 3}, [])


# --- StatefulSet ------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("written", [stateful_set, parallel_set])
@pytest.mark.parametrize(("limits", "stopped"), [({}, 1), ({"unavailable": 2}, 2), ({"unavailable": "74%"}, 2)])
def test_a_stateful_set_replaces_from_the_top(written, limits, stopped):
    engine = then(ran(*nodes(4), written("v1", 4)), written("v2", 4, **TOO_LARGE, **limits))
    assert by_name(engine) == ["v1"] * (4 - stopped) + ["v2 waits"] * stopped


@pytest.mark.parametrize("written", [stateful_set, parallel_set])
def test_recreate_ends_all_pods_of_a_stateful_set_even_if_they_wait(written):
    recreate = {"updateStrategy": {"type": "Recreate"}}
    engine = then(ran(*nodes(3), written("v1")), written("v2", **recreate, **TOO_LARGE))
    assert counts(engine) == {"v2 waits": 3}
    assert (counts(then(engine, written("v3", **recreate))), engine.warnings) == ({"v3": 3}, [])


@pytest.mark.parametrize(("strategy", "deletes_pods"), [("RollingUpdate", True), ("Recreate", False)])
def test_a_remedy_deletes_only_the_pending_pods_that_a_stateful_set_keeps(strategy, deletes_pods):
    written = stateful_set("v1", 1, updateStrategy={"type": strategy}, pod_spec={"nodeSelector": {"pool": "none"}})
    answer = ran(*nodes(1), written).why("statefulset/web").text()
    assert ("kubectl patch" in answer, "kubectl delete pod" in answer) == (True, deletes_pods)


def test_a_stateful_set_moves_as_its_nodes_come():
    engine = then(ran(*nodes(3), stateful_set("v1")), stateful_set("v2", **TOO_LARGE))
    assert by_name(then(engine, node("large", 9))) == ["v1", "v2 waits", "v2"]


def test_a_partition_counts_from_the_first_ordinal():
    first = {"ordinals": {"start": 5}}
    engine = then(ran(*nodes(3), stateful_set("v1", **first)), stateful_set("v2", partition=1, **first))
    assert by_name(engine) == ["v1", "v2", "v2"]


@pytest.mark.parametrize(("written", "pods"), [(stateful_set, ["v1", "v1", "v1 waits"]), (parallel_set, ["v2"] * 3)])
def test_only_ordered_ready_waits_for_an_old_pending_pod(written, pods):
    engine = ran(*nodes(2), node("small", 4), written("v1"))
    assert by_name(then(engine, written("v2", gpus=4))) == pods


def test_deleting_the_pending_pod_and_applying_again_frees_ordered_ready():
    engine = then(ran(*nodes(2), node("small", 4), stateful_set("v1")), stateful_set("v2", gpus=4))
    assert "while web-2 is Pending; if the new template would fit, delete that pod and apply" in " ".join(
        engine.why("web-2").details
    )
    engine.delete("pod/web-2")
    assert by_name(then(engine, stateful_set("v2", gpus=4))) == ["v2"] * 3


@pytest.mark.parametrize("written", [stateful_set, parallel_set])
@pytest.mark.parametrize(("partition", "returns_as"), [(0, "v2 waits"), (2, "v1")])
def test_a_lost_pod_returns_with_the_new_template_above_the_partition(written, partition, returns_as):
    engine = then(ran(*nodes(3), written("v1")), written("v2", partition=partition, **TOO_LARGE))
    evict(engine, "web-1")
    assert by_name(then(engine)) == ["v1", returns_as, "v2 waits"]


def test_a_new_env_rolls_out_too():
    engine, changed = ran(*nodes(3), stateful_set("v1")), stateful_set("v1")
    changed["spec"]["template"]["spec"]["containers"][0]["env"] = [{"name": "MODE", "value": "fast"}]
    before = uids(engine)
    assert (kept(then(engine, changed), before), counts(engine)) == ([], {"v1": 3})


# --- LeaderWorkerSet --------------------------------------------------------------------------------------------------


def groups(image, replicas=3, **fields):
    return leader_worker_set(image, replicas, scheduling=GANG_PER_GROUP, **fields)


@pytest.mark.parametrize(
    ("limits", "states"),
    [
        ({}, ["v1", "v1", "v1", "v2 waits"]),
        ({"unavailable": 2}, ["v1", "v1", "v2 waits", "v2 waits"]),
        ({"surge": 1, "unavailable": 0}, ["v1"] * 4 + ["v2 waits"]),
        ({"surge": 2, "unavailable": 2}, ["v1", "v1"] + ["v2 waits"] * 4),
    ],
)
def test_a_leader_worker_set_replaces_whole_groups_from_the_top(limits, states):
    engine = then(ran(*nodes(8), groups("v1", 4)), groups("v2", 4, **TOO_LARGE, **limits))
    assert leaders(engine) == states
    assert by_name(engine) == [state for state in states for _ in range(2)]


def test_a_surge_needs_room_for_a_whole_group_and_goes_at_the_end():
    engine = then(ran(*nodes(7), groups("v1")), groups("v2", surge=1, unavailable=0))
    assert leaders(engine) == ["v1", "v1", "v1", "v2 waits"]
    assert leaders(then(engine, node("more"))) == ["v2"] * 3
    assert len(engine.cluster.groups) == 3


def test_a_waiting_surge_stalls_the_groups_below_max_unavailable():
    engine = then(ran(*nodes(6), groups("v1")), groups("v2", surge=1, unavailable=1))
    states = leaders(engine)
    assert (states[:2], sorted(states[2:])) == (["v1", "v1"], ["v2", "v2 waits"])


def test_an_old_group_that_waits_uses_up_max_unavailable():
    engine = ran(*nodes(6), groups("v1"))
    engine.api_server.drain(engine.core.node(engine.cluster.pods["default/web-0"].node_name))
    assert leaders(then(then(engine), groups("v2"))) == ["v1 waits", "v1", "v1"]


def test_a_group_that_waits_already_is_replaced_beyond_max_unavailable():
    engine = then(ran(*nodes(2), groups("v1")), groups("v2"))
    assert leaders(engine) == ["v1", "v1 waits", "v2 waits"]


def test_the_last_groups_get_only_the_surge_that_max_unavailable_does_not_cover():
    engine = then(ran(*nodes(4), groups("v1", 2)), groups("v2", 2, surge=2, unavailable=1, **TOO_LARGE))
    assert leaders(engine) == ["v1", "v2 waits", "v2 waits"]


def test_a_further_template_replaces_a_running_surge_at_once():
    limits = {"surge": 1, "unavailable": 0}
    on_two_nodes = {"nodeSelector": {"pool": "new"}}
    engine = ran(*nodes(6), groups("v1"))
    then(engine, *(node(name, labels={"pool": "new"}) for name in "ab"), groups("v2", pod_spec=on_two_nodes, **limits))
    assert leaders(engine) == ["v1", "v1", "v2 waits", "v2"]
    assert leaders(then(engine, groups("v3", **limits, **TOO_LARGE))) == ["v1", "v1", "v2", "v3 waits"]


def test_groups_below_the_partition_keep_their_size():
    engine = then(ran(*nodes(8), groups("v1")), groups("v2", size=3, partition=2))
    assert by_name(engine) == ["v1"] * 4 + ["v2"] * 3


@pytest.mark.parametrize(
    ("fields", "is_doubtful"),
    [
        ({"surge": 1, "unavailable": 1}, True),
        ({"unavailable": 2}, True),
        ({"surge": 1, "unavailable": 1, "scheduling": GANG_PER_GROUP}, False),
        ({"surge": 1, "unavailable": 0}, False),
        ({"surge": 0, "unavailable": 1}, False),
        ({"unavailable": 2, "size": 1}, False),
    ],
)
def test_several_groups_without_a_gang_may_split_the_room(fields, is_doubtful):
    """The rows without a doubt follow the warning's advice."""
    engine = ran(*nodes(8), leader_worker_set("v1", **fields))
    [outcome] = engine.whatif(add=[leader_worker_set("v2", **fields)]).document()["rollouts"]
    assert ("may split the free nodes" in outcome["summary"], outcome["stuck"]) == (is_doubtful, False)
    assert warns(then(engine, leader_worker_set("v2", **fields)), "may split the free nodes") == is_doubtful


# --- cost -------------------------------------------------------------------------------------------------------------


def calls_of_rollout(written, replicas):
    large = node("n", 0)
    large["status"]["allocatable"]["pods"] = 3 * replicas
    limits = {"surge": 1, "unavailable": 0} if written in (deployment, groups) else {}
    engine = ran(large, written("v1", replicas, gpus=0))
    calls = calls_of(lambda: then(engine, written("v2", replicas, gpus=0, **limits)))
    assert set(counts(engine)) == {"v2"}
    return calls


@pytest.mark.quick(only=[])
@pytest.mark.parametrize("written", [deployment, stateful_set, parallel_set, groups])
@pytest.mark.parametrize("replicas", [160, pytest.param(1000, marks=pytest.mark.slow)])
def test_the_cost_of_a_rollout_is_linear(written, replicas):
    assert calls_of_rollout(written, replicas) < 4.2 * calls_of_rollout(written, replicas // 4)


@pytest.mark.parametrize("kind", KINDS)
def test_a_scale_pays_for_no_part_of_a_rollout(kind):
    engine = ran(*nodes(8), service(kind, "v1"))
    functions = lines_of(lambda: then(engine, service(kind, "v1", 4)))
    assert "outdated_pods" in functions
    assert functions.keys().isdisjoint(("Workloads.takes_steps", "new_rollout", "RolloutController._note"))
