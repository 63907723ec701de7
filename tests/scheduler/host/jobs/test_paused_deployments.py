"""A paused Deployment creates no ReplicaSet. It only scales the one that it has."""

from tempfile import TemporaryDirectory

import pytest

from gangsched import Engine
from tests.dump_manifests import dumped
from tests.rollout_manifests import counts, deployment, dumped_deployment, nodes, warns
from tests.scheduler.host.running import kept, ran, then, uids
from tests.scheduler.why.manifests import obj

FULL = ("n0", "n1", "n2")
PAUSED = "Its rollout is paused at 0 of 3 replicas, and 3 old ones run on. It goes on when you resume the Deployment."


def reloaded(engine):
    with TemporaryDirectory() as folder:
        engine.save(f"{folder}/engine.json")
        return Engine.load(f"{folder}/engine.json")


def test_a_new_one_has_no_pods_until_it_is_resumed():
    engine = ran(*nodes(4), deployment("v1", paused=True))
    assert (counts(engine), warns(engine, "no pods are created")) == ({}, True)
    assert "it is paused" in engine.why("deployment/web").summary
    assert counts(then(engine, deployment("v1", 4, paused=True))) == {}
    assert counts(then(engine, deployment("v1"))) == {"v1": 3}


def test_a_running_one_scales_its_old_template_and_rolls_out_when_it_is_resumed():
    engine = ran(*nodes(5), deployment("v1"))
    before = uids(engine)
    assert counts(then(engine, deployment("v2", 4, paused=True))) == {"v1": 4}
    assert (len(kept(engine, before)), engine.warnings) == (3, [])
    assert counts(then(engine, deployment("v2", 4))) == {"v2": 4}


def test_it_keeps_its_replica_set_at_zero_replicas():
    engine = then(ran(*nodes(3), deployment("v1")), deployment("v2", 0, paused=True))
    assert counts(then(engine, deployment("v2", 2, paused=True))) == {"v1": 2}


def stuck_engine():
    return then(ran(*nodes(3), deployment("v1")), deployment("v2"))


def stuck_dump():
    return ran(*nodes(3), *dumped_deployment((deployment("v1"), FULL), (deployment("v2"), [""])))


@pytest.mark.parametrize("stuck", [stuck_engine, stuck_dump])
@pytest.mark.parametrize("image", ["v2", "v3"])
@pytest.mark.parametrize("fields", [{}, {"unavailable": 3}, {"strategy": {"type": "Recreate"}}])
def test_a_paused_rollout_keeps_its_pods(stuck, image, fields):
    engine = stuck()
    before, warnings = uids(engine), list(engine.warnings)
    then(engine, deployment(image, paused=True, **fields))
    assert (counts(engine), uids(engine), engine.warnings) == ({"v1": 3, "v2 waits": 1}, before, warnings)
    assert PAUSED in " ".join(str(engine.why("deployment/web")).split())


@pytest.mark.parametrize("stuck", [stuck_engine, stuck_dump])
@pytest.mark.parametrize("route", [lambda engine: engine, Engine.fork, reloaded], ids=["engine", "fork", "checkpoint"])
def test_it_takes_no_step_until_it_is_resumed(stuck, route):
    engine = route(then(stuck(), deployment("v2", paused=True)))
    assert counts(then(engine, *nodes(1, first=3))) == {"v1": 3, "v2": 1}
    assert counts(then(engine, deployment("v2"))) == {"v2": 3}


@pytest.mark.parametrize("route", [lambda engine: engine, Engine.fork, reloaded], ids=["engine", "fork", "checkpoint"])
@pytest.mark.parametrize(("more_nodes", "left"), [(2, {"v1": 3, "v2": 2, "v2 waits": 1}), (3, {"v2": 3})])
def test_the_old_pods_go_during_a_pause_once_all_new_ones_are_ready(route, more_nodes, left):
    limits = {"surge": 3, "unavailable": 0}
    engine = then(ran(*nodes(3), deployment("v1")), deployment("v2", **limits))
    engine = route(then(engine, deployment("v2", paused=True, **limits)))
    assert counts(then(engine, *nodes(more_nodes, first=3))) == left


def test_whatif_completes_the_paused_rollout_of_one_replica():
    revisions = (deployment("v1", 1), ["n0"]), (deployment("v2", 1, paused=True), [""])
    answer = ran(*map(dumped, nodes(1)), *dumped_deployment(*revisions)).whatif(add_nodes=1)
    assert answer.document()["rollouts"][0]["summary"] == "Its rollout completes."


@pytest.mark.parametrize("stuck", [stuck_engine, stuck_dump])
def test_a_paused_rollout_scales_in_proportion(stuck):
    """Six replicas and a surge of two make eight pods, of which three quarters are old."""
    engine = then(then(stuck(), deployment("v2", 6, paused=True)), *nodes(5, first=3))
    assert counts(engine) == {"v1": 6, "v2": 2}


@pytest.mark.parametrize("image", ["v1", "v2"])
@pytest.mark.parametrize("replicas", [2, 3, 4])
def test_a_dumped_one_scales_its_old_template_too(image, replicas):
    engine = ran(*nodes(5), *dumped_deployment((deployment("v1"), FULL)))
    before = uids(engine)
    assert counts(then(engine, deployment(image, replicas, paused=True))) == {"v1": replicas}
    assert len(kept(engine, before)) == min(replicas, 3)
    assert counts(then(engine, deployment("v2", replicas))) == {"v2": replicas}


@pytest.mark.parametrize("replicas", [2, 3])
def test_dumped_pods_that_share_a_pod_group_stay_in_it(replicas):
    owner, replica_set, *pods = dumped_deployment((deployment("v1", pod_spec={"schedulerName": "volcano"}), FULL))
    group = obj("scheduling.volcano.sh/v1beta1", "PodGroup", "podgroup-1", spec={"minMember": 1})
    for pod in pods:
        pod["metadata"]["annotations"]["scheduling.k8s.io/group-name"] = "podgroup-1"
    engine = ran(*nodes(3), owner, replica_set, dumped(group, owner=replica_set), *pods)
    paused = deployment("v2", replicas, paused=True, pod_spec={"schedulerName": "volcano"})
    assert engine.whatif(add=[paused]).document()["rollouts"][0]["summary"].startswith("Its rollout is paused")
    assert counts(then(engine, paused)) == {"v1": replicas}
    assert engine.cluster.groups.keys() == {"podgroup/default/podgroup-1"}
    deleted = reloaded(then(engine, paused))
    deleted.delete("deployment/web")
    assert (counts(deleted), list(deleted.cluster.groups)) == ({}, [])
    assert counts(then(engine, deployment("v2", replicas, pod_spec={"schedulerName": "volcano"}))) == {"v2": replicas}


def test_why_calls_the_rollout_of_a_paused_dump_paused():
    engine = ran(*nodes(3), *dumped_deployment((deployment("v1"), FULL), (deployment("v2", paused=True), [""])))
    answer = " ".join(str(engine.why("deployment/web")).split())
    assert "Its rollout is paused: the pods of replicaset/web-5bf0 stay until you resume the Deployment." in answer
    assert "maxUnavailable" not in answer
