"""Random stories with scarce volumes and devices, late answers and failed bindings.

Nothing is given twice, a rollback leaves nothing assumed, and the oracle, forks and checkpoints all decide alike.
"""

import random
from collections import Counter

import pytest
from attrs import evolve

from gangsched import Engine
from gangsched.engine.model.decisions import Bind
from gangsched_framework.claims.devices import ResourceClaim
from gangsched_framework.claims.of_pod import resource_claims, volume_claims
from gangsched_framework.claims.volumes import PersistentVolume, PersistentVolumeClaim
from gangsched_plugins.common.claims import selects
from tests.claim_manifests import (
    BASE,
    ZONE,
    claim,
    claim_template,
    cluster,
    gang,
    gpus,
    manifest,
    nodes_with,
    pod,
    pv,
    pvc,
    storage_class,
    want,
)

SUPPLY = (
    *(gpus("n1", 0, 1), gpus("n2", 0, 0, 1), gpus(None, 0, name="net", nodeSelector=nodes_with(ZONE, "b"))),
    *(pv(f"v{index}", f"n{index % 3 + 1}", 5 + index) for index in range(7)),
    *(storage_class("disk"), pvc("once", "disk", mode="ReadWriteOncePod"), pvc("shared"), claim("shared")),
    *(claim_template("one"), claim_template("two", [want(2), want()]), claim_template("all", want("all"))),
    *(manifest("scheduling.k8s.io/v1", "PriorityClass", f"p{value}", value=value) for value in range(3)),
)
SCRATCH = [{"name": "v", "ephemeral": {"volumeClaimTemplate": {"spec": pvc("")["spec"]}}}]
NEEDS = (
    *({}, {"pvcs": ["once"]}, {"pvcs": ["shared"]}, {"volumes": SCRATCH}, {"claims": ["shared"]}),
    *({"template": name} for name in ("one", "one", "late", "two", "all")),
)
PREEMPTING = {
    "actions": "enqueue, allocate, preempt",
    "tiers": [
        {"plugins": [{"name": name} for name in ("priority", "predicates", "nodeorder")]},
        {"plugins": [{"name": "gang"}]},
    ],
}


def job(dice, name):
    """A pod, a gang, or a tree in which one gang may succeed and then be reverted with its root."""
    kind, priority = dice.choice(("pod", "gang", "gang", "tree")), {"priorityClassName": f"p{dice.randrange(3)}"}
    scheduler = "volcano" if kind != "tree" and dice.random() < 0.4 else "default-scheduler"

    def member(name, group):
        needs = dice.choice(NEEDS) | dice.choice(NEEDS)
        return pod(name, group=group, cpu=dice.randint(1, 3), schedulerName=scheduler, **priority, **needs)

    if kind == "pod":
        return [member(name, "")]
    made, spec = [], dict(priority)
    if kind == "tree":
        spec |= {"workloadRef": {"workloadName": "w", "templateName": "t"}}
        policy = {"schedulingPolicy": {"gang": {"minGroupCount": dice.randint(1, 2)}}}
        made.append(manifest("scheduling.k8s.io/v1alpha3", "CompositePodGroup", name, spec=spec | policy))
        spec |= {"parentCompositePodGroupName": name}
    if dice.random() < 0.4:
        spec |= {"schedulingConstraints": {"topology": [{"key": ZONE}]}}
    for leaf in [f"{name}-a", f"{name}-b"] if kind == "tree" else [name]:
        made += [gang(leaf, dice.randint(1, 2), **spec), member(f"{leaf}-0", leaf), member(f"{leaf}-1", leaf)]
    return made


def check(engine):
    world = engine.core.world
    claims, volumes, volume_claim = map(world.store.lister, (ResourceClaim, PersistentVolume, PersistentVolumeClaim))
    placed = {
        each: world.node(name) for each in world.pods.values() if (name := each.node_name or world.assumed_node(each))
    }
    assert set(world.store.export_state()["assumed"]) <= {each.uid for each in placed if not each.node_name}
    given = [device.id for each in claims.all() if each.allocation for device in each.allocation.devices]
    given += [each.volume_name for each in volume_claim.all() if each.bound]
    given += [each.claim for each in volumes.all() if each.claim]
    given += ["once" for each in placed if "once" in each.spec.claims]
    assert len(given) == len(set(given))
    for each in claims.all():
        users = [user for user in placed if each.key in resource_claims(user)]
        assert sorted(each.reserved_for) == sorted(user.uid for user in users)
        assert bool(each.allocation) == bool(users)
        assert all(selects(each.allocation.node_selector, placed[user]) for user in users)
    for each, node in placed.items():
        for key in volume_claims(each):
            own = [volume for volume in volumes.all() if volume.claim == key]
            assert selects(own[0].node_affinity, node) if own else volume_claim.get(key).selected_node == node.name
    engine.core._check()


def play(seed, copy, oracle=False):
    dice, engine = random.Random(seed), Engine(PREEMPTING)
    engine._build(engine.config, evolve(engine._settings, oracle=oracle), engine.registry)
    engine.apply(*BASE, *SUPPLY)
    decided, unanswered = [], []
    for step in range(14):
        engine.apply(*job(dice, f"j{step}"))
        for key in dice.sample(sorted(engine.core.world.pods), dice.randint(0, min(3, len(engine.core.world.pods)))):
            engine.delete(engine.core.pod(key))
        if step == 9:
            engine.apply(claim_template("late"))
        engine.advance(3)
        for _ in range(4):
            if report := engine.core.step():
                decided += report.decisions
                unanswered += [each for each in report.decisions if isinstance(each, Bind)]
                engine.host.carry_out([each for each in report.decisions if not isinstance(each, Bind)])
                check(engine)
        engine = copy(engine, step)
        engine.host.bind_call = lambda _: "conflict" if dice.random() < 0.2 else None
        while unanswered and dice.random() < 0.8:
            engine.host.carry_out([unanswered.pop(dice.randrange(len(unanswered)))])
            check(engine)
    return decided


@pytest.mark.parametrize("seeds", [range(4), pytest.param(range(4, 40), marks=pytest.mark.slow)], ids=["few", "many"])
def test_stories(seeds, tmp_path):
    def copy(engine, step):
        if step != 7:
            return engine.fork() if step % 2 else engine
        engine.save(tmp_path / "engine.json.gz")
        return Engine.load(tmp_path / "engine.json.gz")

    seen = Counter()
    for seed in seeds:
        decided = play(seed, lambda engine, _: engine, oracle=True)
        assert play(seed, copy) == decided, f"seed {seed}"
        seen.update(type(each).__name__ for one in decided for each in (one, *getattr(one, "claims", ())))
    assert seen.keys() >= {"BindVolume", "ProvisionVolume", "ReserveClaim", "Evict"}


def test_a_fork_does_not_touch_the_claims_of_its_parent():
    engine = cluster(*SUPPLY, pod("p", template="two", volumes=SCRATCH))
    before, fork = engine.core.world.store.export_state(), engine.fork()
    fork.run()
    assert engine.core.world.store.export_state() == before != fork.core.world.store.export_state()
