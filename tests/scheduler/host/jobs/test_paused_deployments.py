"""A paused Deployment creates no ReplicaSet. It only scales the one that it has."""

from tests.rollout_manifests import counts, deployment, dumped_deployment, nodes, warns
from tests.scheduler.host.running import kept, ran, then, uids

NOT_MODELLED = "spec.paused"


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


def test_a_pause_in_the_middle_of_a_rollout_is_not_modelled():
    engine = then(ran(*nodes(3), deployment("v1")), deployment("v2"))
    assert warns(then(engine, deployment("v2", paused=True)), NOT_MODELLED)


def test_a_pause_over_a_dump_is_not_modelled():
    engine = ran(*nodes(3), *dumped_deployment((deployment("v1"), ["n0", "n1", "n2"])))
    assert warns(then(engine, deployment("v1", paused=True)), NOT_MODELLED)
    assert counts(engine) == {"v1": 3}
