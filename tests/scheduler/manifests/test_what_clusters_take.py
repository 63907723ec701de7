"""What a real cluster accepts is read: odd objects, Spark, and the profiles of scheduler-plugins."""

import pytest

from gangsched import Engine, InputError
from gangsched.manifests import Decoder
from gangsched_framework.testing import make_node, make_pod_group, make_pods

ODD_TERMS = {"nodeSelectorTerms": [{"matchExpressions": [{"key": "gen", "operator": "Gt", "values": ["1.5"]}]}]}


def served(kind, spec, api="v1"):
    return {"apiVersion": api, "kind": kind, "metadata": {"name": "x", "resourceVersion": "1"}, "spec": spec}


def pod(resources, **spec):
    container = {"name": "c", "image": "app", "resources": {"requests": {"cpu": "4"}, **resources}}
    return served("Pod", {"nodeName": "n", "containers": [container], **spec})


@pytest.mark.parametrize("strict", [True, False])
@pytest.mark.parametrize(
    "manifest",
    [
        pod({"limits": {"memory": "10E"}}),
        pod({"limits": {"cpu": "1E"}}),
        pod({}, affinity={"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": ODD_TERMS}}),
        pod({}, overhead={"memory": "-1"}),
    ],
)
def test_the_requests_of_a_bound_pod_always_count(manifest, strict):
    (read,) = Decoder(strict=strict).decode(manifest)
    assert (read.node_name, read.usage.requested.milli_cpu) == ("n", 4000)


def test_a_live_scheduler_gets_no_pending_pod_with_a_field_missing():
    with pytest.raises(InputError, match="negative"):
        Decoder(strict=False).decode(pod({}, overhead={"memory": "-1"}, nodeName=""))


@pytest.mark.parametrize(
    "manifest",
    [
        served("PersistentVolume", {"capacity": {"storage": "1Gi"}, "nodeAffinity": {"required": ODD_TERMS}}),
        served("Queue", {"capability": {"cpu": "-1"}}, "scheduling.volcano.sh/v1beta1"),
    ],
)
def test_an_odd_object_is_a_warning_in_a_dump_and_an_error_in_a_file(manifest):
    engine = Engine()
    engine.apply(manifest)
    assert "since a server accepted it" in engine.warnings[0]
    with pytest.raises(InputError):
        Engine().apply({**manifest, "metadata": {"name": "x"}})


@pytest.mark.quick(every=1)
@pytest.mark.parametrize(
    "fields, cpus",
    [
        ({}, 1 + 1),
        ({"executor": {"instances": 3}}, 1 + 3),
        ({"executor": {"cores": 4, "coreRequest": "2"}}, 1 + 2),
        ({"driver": {"cores": 4, "coreRequest": "2"}}, 4 + 1),
        ({"sparkConf": {"spark.executor.instances": "5"}}, 1 + 2),
        ({"sparkConf": {"spark.dynamicAllocation.enabled": "true"}}, 1 + 2),
        ({"dynamicAllocation": {"enabled": True, "initialExecutors": 4, "minExecutors": 3}}, 1 + 4),
        ({"dynamicAllocation": {"enabled": True}, "sparkConf": {"spark.executor.instances": "5"}}, 1),
    ],
)
def test_spark_reserves_what_its_operator_counts(fields, cpus):
    spec = {"type": "Scala", "batchScheduler": "volcano", "driver": {}, "executor": {}, **fields}
    manifest = {**served("SparkApplication", spec, "sparkoperator.k8s.io/v1beta2"), "metadata": {"name": "x"}}
    group, *_ = Decoder().decode(manifest)
    assert group.min_resources["cpu"] == cpus * 10**9


def test_spark_requests_its_overhead_and_reserves_its_cores():
    spec = {
        "type": "Python",
        "batchScheduler": "volcano",
        "sparkConf": {"spark.executor.instances": "2"},
        "driver": {"memory": "512m"},
        "executor": {"cores": 3, "memory": "10g"},
    }
    manifest = {**served("SparkApplication", spec, "sparkoperator.k8s.io/v1beta2"), "metadata": {"name": "x"}}
    group, *pods = Decoder().decode(manifest)
    assert (group.name, group.minimum, group.min_resources["cpu"]) == ("spark-x-pg", 1, 7 * 10**9)
    assert {pod.name: pod.incoming.requested.memory >> 20 for pod in pods} == {
        "x-driver": 512 + 384,
        "x-exec-1": 10240 + 4096,
        "x-exec-2": 10240 + 4096,
    }


ON = {"enabled": [{"name": "Coscheduling"}]}


@pytest.mark.parametrize(
    "plugins",
    [
        {"multiPoint": {**ON, "disabled": [{"name": "PrioritySort"}]}},
        {"queueSort": {**ON, "disabled": [{"name": "*"}]}, "preFilter": ON, "permit": ON},
    ],
)
def test_a_coscheduling_profile_places_whole_gangs(plugins):
    head = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
    profile = {"plugins": plugins, "pluginConfig": [{"name": "Coscheduling", "args": {"permitWaitingTimeSeconds": 9}}]}
    warnings = []
    engine = Engine({**head, "profiles": [profile]}, on_warning=warnings.append)
    engine.apply(make_node("n").capacity(pods=2).obj())
    for name, size in (("a", 3), ("b", 2)):
        engine.apply(make_pod_group(name).min_count(size).obj(), make_pods(size, name).in_group(name).obj())
    engine.run()
    assert list(engine.bindings) == ["default/b-0", "default/b-1"]
    assert ["Permit wait" in warning for warning in warnings] == [True]


NODE = "apiVersion: v1\nkind: Node\nmetadata:\n  name: n\n"


@pytest.mark.parametrize(
    "text, want",
    [
        (NODE.replace("  ", "\t"), ":4: .* a tab"),
        (NODE.replace("  ", "\xa0\xa0"), ":4: .* no-break space"),
        (NODE.replace("kind: ", "kind:\xa0"), ":2: .* no-break space"),
        (NODE.replace(" ", "\xa0"), "no-break space"),
        (f"```yaml\n{NODE}```\n", ":1: .* code fence"),
        (f"{NODE}```\n", ":5: .* code fence"),
    ],
)
def test_pasted_yaml_names_its_fault(text, want, tmp_path):
    (tmp_path / "in.yaml").write_text(text)
    with pytest.raises(InputError, match=want):
        Engine().apply(tmp_path / "in.yaml")
