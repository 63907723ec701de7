"""A DynamoGraphDeployment of either version becomes a PodCliqueSet."""

import pytest

from gangsched import InputError
from tests.grove_manifests import BINDING, BLOCK, RACK, bound, component, graph, loaded, nodes, ran, trees, warned


def test_components_become_cliques_and_scaling_groups():
    worker = component("Work", replicas=2, multinode={"nodeCount": 3}, topologyConstraint={"packDomain": "rack"})
    site = {"clusterTopologyName": "site", "packDomain": "block"}
    engine = loaded(
        graph({"name": "Front", "replicas": 2}, worker, component("off", replicas=0), topologyConstraint=site), BINDING
    )
    assert trees(engine) == {
        "g-0": ("", 2, BLOCK),
        "g-0-front": ("g-0", 1, ""),
        "g-0-work-0": ("g-0", 2, RACK),
        "g-0-work-1": ("", 2, RACK),
        **{f"g-0-work-{index}-work-ldr": (f"g-0-work-{index}", 1, "") for index in (0, 1)},
        **{f"g-0-work-{index}-work-wkr": (f"g-0-work-{index}", 2, "") for index in (0, 1)},
    }
    assert len(engine.cluster.pods) == 8
    assert warned(engine, "assumed", "Grove and KAI")


def test_the_resources_of_a_service_override_those_of_its_main_container():
    main = {"resources": {"requests": {"cpu": "1", "memory": "1Ki"}}}
    sidecar = {"name": "side", "image": "x", "resources": {"requests": {"cpu": "500m"}}}
    resources = {"requests": {"cpu": "2"}, "limits": {"gpu": "4", "gpuType": "amd.com/gpu", "custom": {"rdma/ib": "1"}}}
    service = {
        "resources": resources,
        "extraPodSpec": {"mainContainer": main, "containers": [sidecar]},
        "multinode": {},
    }
    site = {"topologyProfile": "site", "packDomain": "rack"}
    engine = loaded(BINDING, graph(services={"A": service}, topologyConstraint=site))
    asked = engine.cluster.pods["default/g-0-a-0-a-wkr-0"].incoming.requested
    assert (asked.milli_cpu, asked.memory, dict(asked.scalars)) == (2500, 1024, {"amd.com/gpu": 4, "rdma/ib": 1})
    assert (len(engine.cluster.pods), trees(engine)["g-0"]) == (2, ("", 2, RACK))


def test_long_names_are_not_refused():
    engine = ran(*nodes(4), graph(component("w" * 30, replicas=2, multinode={}), name="g" * 60))
    assert list(bound(engine).values()) == [1, 1, 1, 1]


@pytest.mark.parametrize(
    ("annotations", "gangs"), [({"nvidia.com/enable-grove": "false"}, "auto"), (None, "never")], ids=["off", "never"]
)
def test_without_grove_there_is_no_gang_and_no_gate(annotations, gangs):
    manifest = graph(component("a", 9), component("b", replicas=2, multinode={}), annotations=annotations)
    engine = ran(*nodes(4), manifest, operator_gangs=gangs)
    assert (len(engine.bindings), trees(engine), warned(engine, "KAI")) == (4, {}, False)
    assert warned(engine, "enable-grove") == bool(annotations)


def test_a_component_may_name_another_scheduler():
    named = component("a")
    named["podTemplate"]["spec"]["schedulerName"] = "volcano"
    engine = loaded(graph(named, component("b")))
    assert {pod.scheduler_name for pod in engine.cluster.pods.values()} == {"volcano"}
    assert trees(engine) == {"g-0": ("", 2, "")}


@pytest.mark.parametrize("is_for_the_set", [False, True])
def test_the_queue_under_volcano(is_for_the_set):
    manifest = graph(component("a", podTemplate={"spec": {"schedulerName": "volcano"}}))
    if is_for_the_set:
        manifest["spec"]["annotations"] = {"scheduling.grove.io/volcano-queue": "q"}
    else:
        manifest["metadata"]["annotations"] = {"nvidia.com/volcano-queue": "q"}
    (group,) = loaded(manifest).cluster.groups.values()
    assert group.annotations["scheduling.volcano.sh/queue-name"] == "q"


def test_an_update_scales_without_a_warning():
    engine = ran(*nodes(3), graph(component("a"), component("b", replicas=0)))
    engine.apply(graph(component("a", replicas=2), component("b", replicas=1)))
    engine.run()
    assert bound(engine) == {"g-0-a": 2, "g-0-b": 1}
    assert not warned(engine, "follows the change")
    assert not warned(engine, "rollout")


MOUNTING = {"spec": {"containers": [{"name": "main", "volumeMounts": [{"name": "cache", "mountPath": "/c"}]}]}}


@pytest.mark.parametrize(
    ("manifest", "word"),
    [
        (graph(component("a", experimental={"failover": {}})), "experimental"),
        (graph(services={"a": {"gpuMemoryService": {"enabled": True}}}), "gpuMemoryService"),
        (graph(services={"a": {"failover": {"enabled": True}}}), "failover"),
        (graph(services={"a": {"volumeMounts": [{"name": "cache"}]}}), "volumes that the operator adds"),
        (graph(component("a", podTemplate=MOUNTING)), "volumes that the operator adds"),
        (graph(component("a"), componentGroups=[{}]), "componentGroups"),
        (graph(component("a", replica=2)), "replica is not known"),
    ],
)
def test_an_answer_names_what_is_not_modelled(manifest, word):
    assert word in " ".join(loaded(*nodes(1), manifest).why("dgd/g").not_modelled)


@pytest.mark.parametrize(
    ("manifest", "message"),
    [
        (graph(component("a", minAvailable=2)), r"components\[0\].minAvailable"),
        (graph(component("a", replicas=1_000_000)), r"components\[0\].replicas: found 1000000 pods"),
        (graph(component("a"), component("A")), "another component is named a"),
        (graph(component("a", topologyConstraint={"packDomain": "rack"})), "clusterTopologyName"),
        (graph(services={"a": {"resources": {"limits": {"gpu": "x"}}}}), "services.a.resources.limits"),
        (graph(services={"a": {"extraPodSpec": {"mainContainer": "x"}}}), "extraPodSpec.mainContainer"),
        (graph(services={"a": {}}) | {"apiVersion": "nvidia.com/v1beta1"}, "correct the apiVersion"),
    ],
)
def test_a_refusal_names_the_field_of_the_graph(manifest, message):
    with pytest.raises(InputError, match=message):
        loaded(manifest)
