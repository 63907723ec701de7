"""PodGroups of Volcano and coscheduling under a kube profile: which members count, and what a nomination holds."""

import pytest
from attrs import evolve

from gangsched import Engine
from gangsched_framework.objects import PodStatus
from tests.claim_manifests import manifest, pod
from tests.scheduler.live.objects import COSCHEDULING, VOLCANO, job, nodes


def settled(engine):
    engine.run()
    engine.advance(11)
    engine.run()
    engine.core._check()
    return {key.removeprefix("default/") for key in engine.bindings}


def members(size, minimum, api=VOLCANO):
    group, *pods = job("g", size, api, cpu=4, schedulerName="default-scheduler")
    group["spec"]["minMember"] = minimum
    return group, *pods


@pytest.mark.parametrize("api", [VOLCANO, COSCHEDULING])
@pytest.mark.parametrize("phase", ["Succeeded", "Failed"])
@pytest.mark.parametrize("order", [1, -1])
def test_only_volcano_counts_a_succeeded_member(api, phase, order, tmp_path):
    group, ended, replacement = members(2, 2, api)
    ended["spec"]["nodeName"], ended["status"] = "n1", {"phase": phase}
    engine = Engine()
    engine.apply(*nodes(1), *[group, replacement, ended][::order])
    engine.save(tmp_path / "saved")
    for each in (engine.fork(), Engine.load(tmp_path / "saved"), engine):
        assert ("g-1" in settled(each)) == (api == VOLCANO and phase == "Succeeded")


def test_a_succeeded_member_counts_until_it_is_deleted():
    group, first, second, third = members(3, 2)
    engine = Engine()
    engine.apply(*nodes(2), group, first, second)
    settled(engine)
    engine.apply(engine.core.pod("default/g-0").with_status(PodStatus("Succeeded")))
    engine.delete(second)
    engine.apply(third)
    assert "g-2" in settled(engine.fork())
    engine.delete(first)
    assert "g-2" not in settled(engine)


@pytest.mark.parametrize("api, early", [(VOLCANO, 0), (COSCHEDULING, 1)])
def test_volcano_leaves_out_terminating_members(api, early):
    group, *pods = members(4, 2, api)
    engine = Engine()
    engine.apply(*nodes(3), group, *pods[:2])
    for name in sorted(settled(engine)):
        engine.apply(evolve(engine.core.pod(f"default/{name}"), deletion_timestamp=engine.now))
    engine.apply(*pods[2:])
    assert [len(settled(each) & {"g-2", "g-3"}) for each in (engine.fork(), engine)] == [early, early]
    engine.delete(pods[0])
    assert settled(engine) >= {"g-2", "g-3"}


def test_a_nomination_holds_at_the_priority_of_the_group():
    group, *pods = members(2, 2)
    group["spec"]["priorityClassName"] = "urgent"
    web = [pod(f"web-{n}", cpu=4, priority=100, nodeName=f"n{n}") for n in (1, 2)]
    engine = Engine()
    engine.host.evict = lambda evict: engine.core.update(evolve(engine.core.pod(evict.pod), deletion_timestamp=0))
    engine.apply(manifest("scheduling.k8s.io/v1", "PriorityClass", "urgent", value=1000))
    engine.apply(*nodes(2), *web, group, *pods)
    settled(engine)
    engine.delete(web[0])
    engine.apply(pod("again", cpu=4, priority=100))
    assert settled(engine) == set()
    engine.delete(web[1])
    assert settled(engine) == {"g-0", "g-1"}
