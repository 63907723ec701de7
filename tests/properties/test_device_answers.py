"""The cached answers of DynamicResources equal fresh ones while devices, slices and nodes come and go."""

import random

import pytest
from attrs import evolve

from gangsched import Engine
from tests.claim_manifests import BASE, DRIVER, ZONE, claim_template, gang, gpus, node, nodes_with, pod, want

MEMORY = [{"name": "card", "counters": {"memory": {"value": 8}}}]
TEMPLATES = {
    "one": [want()],
    "two": [want(2)],
    "either": [[want(3), want(2), want()]],
    "near": [want(cel=f'device.attributes["{DRIVER}"].numa == 1')],
    "watch": [want(adminAccess=True)],
}


def devices(dice, host):
    """Plain devices, or parts that draw on one counter. Without a host, the nodes of a zone share them."""
    fields = [{"attributes": {"numa": {"int": dice.randrange(2)}}} for _ in range(dice.randint(1, 4))]
    more = {} if host else {"name": "net", "nodeSelector": nodes_with(ZONE, "b")}
    if dice.random() < 0.5:
        more["sharedCounters"] = MEMORY
        for each in fields:
            each["consumesCounters"] = [
                {"counterSet": "card", "counters": {"memory": {"value": dice.choice([2, 4, 8])}}}
            ]
    return gpus(host, *fields, **more)


def decisions(seed, **settings):
    dice, engine, decided = random.Random(seed), Engine(), []
    engine._build(engine.config, evolve(engine._settings, **settings), engine.registry)
    engine.on_report.append(lambda report: decided.extend(report.decisions))
    engine.apply(*BASE, *(devices(dice, host) for host in ("n1", "n2", "n3", None)))
    engine.apply(*(claim_template(name, *requests) for name, requests in TEMPLATES.items()))
    for step in range(25):
        template, name = dice.choice(list(TEMPLATES)), f"j{step}"
        if dice.random() < 0.3:
            engine.apply(gang(name, 2), *(pod(f"{name}-{at}", group=name, template=template) for at in range(2)))
        else:
            engine.apply(pod(name, template=template, cpu="100m"))
        if dice.random() < 0.1:
            engine.apply(devices(dice, dice.choice(["n1", "n4", None])))
        if dice.random() < 0.1:
            engine.apply(node(dice.choice(["n1", "n4"]), dice.choice("ab")))
        engine.advance(3)
        engine.run_ready()
        if dice.random() < 0.7:
            engine.delete(engine.core.pod(dice.choice(sorted(engine.core.world.pods))))
    return decided


@pytest.mark.quick(seeds=[1])
@pytest.mark.parametrize("seed", range(8))
def test_the_cache_changes_no_decision(seed):
    expected = decisions(seed, oracle=True)
    assert any(getattr(each, "claims", ()) for each in expected)
    assert decisions(seed) == decisions(seed, scan=False) == expected
