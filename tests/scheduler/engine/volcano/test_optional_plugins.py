"""nodegroup, resourcequota, resource-strategy-fit and vendors' plugins. The answers are model-labelled."""

import pytest

from gangsched import Engine
from gangsched_framework.errors import GangschedError, GangschedWarning
from gangsched_framework.testing import make_node, make_pod
from tests.scheduler.engine.volcano.cluster import amounts, job
from tests.scheduler.engine.volcano.racks import (
    after,
    manifest,
    queue,
    racks,
    racks_of,
    vcjob,
    warned,
)

REQUIRED, PREFERRED = (f"{word}DuringSchedulingIgnoredDuringExecution" for word in ("required", "preferred"))
GPU = "nvidia.com/gpu"


def with_plugin(name, **entry):
    return {"actions": "enqueue, allocate", "tiers": [{"plugins": [{"name": "gang"}, {"name": name, **entry}]}]}


@pytest.mark.parametrize(
    ("affinity", "anti", "limits", "expected"),
    [
        ({}, {}, "", ""),
        ({PREFERRED: ["c", "b"]}, {}, "", "ccb"),
        ({REQUIRED: ["a", "b"]}, {REQUIRED: ["a"], PREFERRED: ["c"]}, "", "bcc"),
        ({REQUIRED: ["c"]}, {}, '{"c": {"cpu": "1"}}', "c"),
        ({REQUIRED: ["c"]}, {}, "[", ""),
    ],
)
def test_a_queue_runs_on_the_node_groups_of_its_parent(affinity, anti, limits, expected):
    parent, own = (
        queue("p", affinity={"nodeGroupAffinity": affinity, "nodeGroupAntiAffinity": anti}),
        queue("q", parent="p"),
    )
    own["metadata"]["annotations"] = {"volcano.sh/nodegroup-resource-limits": limits}
    config = with_plugin("nodegroup", enableHierarchy=True, arguments={"enablePreferredOrder": True})
    engine = after([*racks(a=1, b=1, c=2), parent, own, vcjob(4, queue="q", minAvailable=1)], config=config)
    assert racks_of(engine) == expected
    assert bool(warned(engine)) == (REQUIRED not in affinity)


@pytest.mark.parametrize("hard", [{"cpu": 3}, {"requests.cpu": 3}, {"limits.cpu": 6}, {"count/pods": 3}])
def test_a_quota_admits_the_second_job_when_the_first_has_gone(hard):
    quota = manifest("v1", "ResourceQuota", "q", spec={"hard": hard})
    jobs = [vcjob(2, name="first"), vcjob(2)]
    engine = after([*racks(a=4), quota, *jobs], config=with_plugin("resourcequota"))
    assert (racks_of(engine, "first"), racks_of(engine)) == ("aa", "")
    assert [each.cause.reason for each in engine.core.volcano.diagnose().values()] == ["ResourceQuota"]
    engine.delete(jobs[0])
    engine.run()
    assert racks_of(engine) == "aa"


@pytest.mark.parametrize(
    ("arguments", "gpus", "expected"),
    [
        ({}, 0, "large"),
        ({"resources": {"cpu": {"type": "MostAllocated"}}}, 0, "plain"),
        ({"resources": {"cpu": {"Type": "MostAllocated", "Weight": 2.5}}}, 0, "plain"),
        ({"resources": {"cpu": {"type": "MostAllocated"}}, "resourceStrategyFitWeight": 0.0}, 0, "large"),
        ({"resources": {"nvidia.com/*": {"type": "MostAllocated"}, "nv*": {}}}, 1, "small"),
        ({"sra": {"enable": True, "resources": GPU, "weight": 10}}, 0, "plain"),
        ({"proportional": {"enable": True, "resources": GPU, "resourceProportion": {f"{GPU}.cpu": 2}}}, 0, "small"),
    ],
)
def test_resource_strategies(arguments, gpus, expected):
    sizes = {"large": (16, 8), "plain": (4, 0), "small": (8, 2)}
    nodes = [make_node(n).capacity(cpu=c, memory="64Gi", pods=9, **{GPU: g}).obj() for n, (c, g) in sizes.items()]
    pod = make_pod("p").scheduler("volcano").requests(cpu=1, **{GPU: gpus}).obj()
    engine = after([*nodes, pod], config=with_plugin("resource-strategy-fit", arguments=arguments))
    assert engine.bindings == {"default/p": expected}


@pytest.mark.parametrize(
    ("arguments", "text"),
    [
        ({"resources": {"cpu": {"type": "MostAlocated"}}}, 'did you mean "MostAllocated"'),
        ({"resources": {"*": {}}}, "a pattern is a prefix"),
        ({"resources": {"*/gpu": {}}}, "a pattern is a prefix"),
        ({"sra": {"enable": True, "resources": GPU}}, "set its weight"),
        ({1: 2}, 'argument "1"'),
    ],
)
def test_a_strategy_without_effect_draws_a_warning(arguments, text):
    with pytest.warns(GangschedWarning, match=text):
        Engine(with_plugin("resource-strategy-fit", arguments=arguments))


@pytest.mark.parametrize("arguments", [{"sra": {"enable": "true"}}, {"resources": {"cpu": {"weight": "2"}}}])
def test_a_strategy_that_stops_volcano_is_an_error(arguments):
    with pytest.raises(GangschedError, match="scheduler would exit"):
        Engine(with_plugin("resource-strategy-fit", arguments=arguments))


def test_a_vendors_switch_is_ignored_and_a_misspelt_one_is_an_error():
    with pytest.warns(GangschedWarning, match='"enableGPUSharing" of drf is ignored'):
        assert "drf" in Engine(with_plugin("drf", enableGPUSharing=True)).config.volcano.plugins
    with pytest.raises(GangschedError, match='did you mean "enablePreemptable"'):
        Engine(with_plugin("drf", enablePreemptible=False))


def test_only_the_first_configuration_of_an_action_counts():
    entries = [{"name": "gangpreempt", "arguments": {"maxDomains": n}} for n in (1, 2)]
    with pytest.warns(GangschedWarning, match="only the first"):
        config = Engine({"actions": "allocate, gangpreempt", "configurations": entries}).config.volcano
    assert config.action_arguments == {"gangpreempt": {"maxDomains": 1}}


def test_an_anti_affinity_alone_allows_no_node_group():
    own = queue("default", affinity={"nodeGroupAntiAffinity": {REQUIRED: ["a"]}})
    engine = after([*racks(a=1, b=1), own, vcjob(1)], config=with_plugin("nodegroup"))
    assert racks_of(engine) == ""
    assert "to allow the other node groups, list them in the queue's nodeGroupAffinity" in warned(engine)


@pytest.mark.parametrize("name", ["deviceclass/gpu.nvidia.com", "cores.deviceclass/gpu.nvidia.com"])
def test_a_queues_quota_of_claimed_devices_is_named_as_not_modelled(name):
    engine = after([*racks(a=1), queue("default", capability={name: 8}), vcjob(2)], config=with_plugin("capacity"))
    assert [name in rule for rule in engine.why("j").not_modelled] == [True]


@pytest.mark.parametrize("name", ["volcano-npu_v6.0.0_linux-x86_64", "cce-gpu-topology-priority", "xgpu", "tdm"])
def test_a_vendors_plugin_is_named_as_not_modelled(name):
    config = with_plugin(name, enableVendorSwitch=True) | {"configurations": [{"name": "init-params"}]}
    with pytest.warns(GangschedWarning, match="goes on without it"):
        assert Engine(config).config.volcano.not_modelled == (f"plugin {name}",)


@pytest.mark.parametrize("name", ["networktopologyaware", "node-group", "PDB", "devicesahre"])
def test_a_near_miss_is_an_error(name):
    with pytest.raises(GangschedError, match="did you mean"):
        Engine(with_plugin(name))


@pytest.mark.parametrize(("hard", "expected"), [(3, ""), (4, "aa")])
def test_a_quota_counts_existing_pods_beside_their_min_resources(hard, expected):
    quota = manifest("v1", "ResourceQuota", "q", spec={"hard": {"cpu": hard}})
    gang = job("j", 2, queue="default", min_resources=amounts(cpu=2))
    engine = after([*racks(a=2), quota, *gang], config=with_plugin("resourcequota"))
    assert racks_of(engine) == expected
    assert ("raise cpu of ResourceQuota q to 4" in warned(engine)) == (not expected)


@pytest.mark.parametrize("affinity", [None, {REQUIRED: ["a"]}, {PREFERRED: ["a"]}])
def test_why_offers_another_node_group(affinity):
    queues = [queue("default", affinity={"nodeGroupAffinity": affinity})] if affinity else []
    engine = after([*racks(a=1, b=1, c=3), *queues, vcjob(3)], config=with_plugin("nodegroup"))
    [remedy] = (each for each in engine.why("j").remedies if each.kind == "allow-node-group")
    assert next(iter(affinity or [REQUIRED])) in str(remedy.document()["change"])
    remedy.apply(engine)
    engine.run()
    assert racks_of(engine) == ("acc" if affinity else "ccc")
