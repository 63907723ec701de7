"""scheduler_perf's pod sets, volumes, devices, churn, and deletion at a rate."""

from collections import Counter
from pathlib import Path

import pytest

from gangsched import GangschedError
from gangsched.bench.scheduler_perf.cases import find_in_file

MILLISECOND = 10**6
POD = "apiVersion: v1\nkind: Pod\nmetadata: {%s}\nspec: {%s containers: [{name: c, image: c, resources: %s}]}"
TEMPLATES = {
    "tiny": POD % ("generateName: tiny-", "", "{}"),
    "named": POD % ("name: one", "", "{}"),
    "huge": POD % ("generateName: huge-", "priority: 10,", "{requests: {cpu: 9}}"),
    "urgent": POD % ("generateName: urgent-", "priority: 10,", "{requests: {cpu: 4}}"),
    "claiming": POD % ("generateName: c-", "resourceClaims: [{name: r, resourceClaimTemplateName: t}],", "{}"),
    "spread": POD
    % (
        "generateName: s-",
        "topologySpreadConstraints: [{maxSkew: 1, topologyKey: kubernetes.io/hostname, "
        "whenUnsatisfiable: DoNotSchedule, NodeTaintsPolicy: Honor}],",
        "{}",
    ),
    "pv": "kind: PersistentVolume\nspec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, csi: {driver: d.io}}",
    "pvc": "spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}",
    "class": "apiVersion: resource.k8s.io/v1\nkind: DeviceClass\nmetadata: {name: gpu}\nspec: {}",
    "claims": "apiVersion: resource.k8s.io/v1\nkind: ResourceClaimTemplate\nmetadata: {name: t}\n"
    "spec: {spec: {devices: {requests: [{name: r, exactly: {deviceClassName: gpu}}]}}}",
}
NODE = "createNodes, count: 1"
VOLUMES = "persistentVolumeTemplatePath: pv, persistentVolumeClaimTemplatePath: pvc"


@pytest.fixture(autouse=True)
def templates(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name, text in TEMPLATES.items():
        Path(name).write_text(text)


def load(*operations):
    """The operations stand on line 3 and below."""
    lines = "".join(f"  - {{opcode: {each}}}\n" for each in operations)
    Path("perf.yaml").write_text(f"- name: A\n  workloadTemplate:\n{lines}  workloads: [{{name: a, params: {{n: 2}}}}]")
    return find_in_file("perf.yaml", ["A"])[0].load()


def run(*operations):
    trial = load(*operations).trial()
    return trial.run(), trial.engine


def measure(count, template="tiny", more=""):
    return f"createPods, count: {count}, podTemplatePath: {template}, collectMetrics: true, {more}"


def namespaces(keys):
    return Counter(key.partition("/")[0] for key in keys)


def test_each_pod_set_has_its_namespace_and_counts_as_an_operation():
    sets = "createPodSets, count: 3, namespacePrefix: team, createPodsOp: {opcode: createPods, countParam: $n}"
    outcome, _ = run(NODE, sets, measure(1))
    assert namespaces(outcome.bindings) == {"team-0": 2, "team-1": 2, "team-2": 2, "namespace-4": 1}


@pytest.mark.parametrize("bound", ["true", "false"])
def test_each_pod_has_its_own_volume_which_counts_towards_the_limit_of_its_node(bound):
    nodes = "createNodes, count: 2, nodeAllocatableStrategy: {csiNodeAllocatable: {d.io: {count: 2}}}"
    volumes = f"{VOLUMES}, persistentVolumeBound: {bound}"
    assert run(nodes, measure(2, more=volumes), measure(2, more=volumes))[0].pods == 4
    with pytest.raises(GangschedError, match="1 of 3 pods cannot be scheduled"):
        run(nodes, measure(2, more=volumes), measure(3, more=volumes))


def test_a_strategy_changes_only_the_amounts_that_it_names():
    nodes = 'createNodes, count: 1, nodeAllocatableStrategy: {nodeAllocatable: {cpu: "9"}}'
    assert len(run(nodes, measure(1, "huge"))[0].bindings) == 1


def test_a_driver_has_its_devices_on_the_nodes_that_match():
    driver = "createResourceDriver, driverName: d.io, nodes: node-1-*, maxClaimsPerNodeParam: $n"
    setup = [NODE, NODE, driver, "createAny, templatePath: class", "createAny, templatePath: claims, namespace: a"]
    outcome, _ = run(*setup, measure(2, "claiming", "namespace: a"))
    assert [node[:7] for node in outcome.bindings.values()] == ["node-1-"] * 2
    with pytest.raises(GangschedError, match="1 of 3 pods cannot be scheduled"):
        run(*setup, measure(3, "claiming", "namespace: a"))


def test_field_names_may_be_spelt_as_in_upstreams_template():
    assert run(NODE, measure(1, "spread"))[0].pods == 1


def test_churn_falls_between_the_measured_pods_alike_in_every_round():
    case = load(NODE, "churn, mode: create, intervalMilliseconds: 50, templatePaths: [huge]", measure(30))
    rounds = []
    for _ in range(2):
        trial, tried = case.trial(), []
        trial.engine.on_report.append(lambda report, tried=tried: tried.extend(report.pods))
        assert trial.run().pods == 30
        rounds.append(tried)
    assert rounds[0] == rounds[1]
    assert [index for index, key in enumerate(rounds[0]) if "huge" in key] == [10, 20, 30]


@pytest.mark.parametrize(
    "fields, seconds, left",
    [
        ("mode: create", 3, 6),
        ("mode: create, number: 4", 3, 4),
        ("mode: recreate, number: 3", 1, 2),
        ("mode: recreate, number: 3", 2, 2),
        ("mode: recreate, number: 3", 3, 0),
        ("mode: recreate, number: 3", 4, 2),
    ],
)
def test_churn_creates_and_deletes_twice_a_second(fields, seconds, left):
    outcome, _ = run(NODE, f"churn, {fields}, templatePaths: [tiny]", f"sleep, duration: {seconds}s", measure(1))
    assert namespaces(outcome.bindings)["namespace-1"] == left


def test_churn_preempts():
    churn = "churn, mode: create, number: 1, intervalMilliseconds: 10, templatePaths: [urgent]"
    _, engine = run(NODE, "createPods, count: 3", churn, measure(5))
    assert namespaces(engine.evicted) == {"namespace-1": 3}


def test_a_node_that_churn_deletes_keeps_its_pods_as_upstream_has_no_controllers():
    Path("node").write_text(
        "apiVersion: v1\nkind: Node\nmetadata: {name: a}\nstatus: {allocatable: {cpu: 4, memory: 4Gi, pods: 9}}"
    )
    churn = "churn, mode: recreate, number: 1, intervalMilliseconds: 60000, templatePaths: [node]"
    outcome, engine = run(
        churn, "sleep, duration: 61s", "createPods, count: 1", "sleep, duration: 110s", NODE, measure(1)
    )
    assert (engine.core.node("a"), engine.evicted) == (None, {})
    assert "a" in outcome.bindings.values()


def test_endless_churn_does_not_hide_a_pod_that_never_fits():
    churn = "churn, mode: recreate, number: 1, intervalMilliseconds: 60000, templatePaths: [named]"
    with pytest.raises(GangschedError, match="1 of 1 pods cannot be scheduled"):
        run(NODE, churn, measure(1, "huge"))


@pytest.mark.parametrize("skip, left, milliseconds", [("true", 6, 40), ("false", 0, 100)])
def test_pods_are_deleted_at_a_rate(skip, left, milliseconds):
    delete = f"deletePods, namespace: namespace-1, deletePodsPerSecond: 100, skipWaitToCompletion: {skip}"
    outcome, engine = run(NODE, "createPods, count: 10", delete, measure(8))
    assert (namespaces(outcome.bindings)["namespace-1"], engine.now) == (left, milliseconds * MILLISECOND)


def test_a_pod_waits_for_the_deletion_that_makes_room():
    delete = "deletePods, namespace: namespace-1, deletePodsPerSecond: 1, skipWaitToCompletion: true"
    outcome, engine = run(NODE, "createPods, count: 40", delete, "createPods, count: 2, collectMetrics: true")
    assert (outcome.pods, len(outcome.bindings), engine.now // 10**9) == (2, 40, 2)


@pytest.mark.parametrize(
    "operation, says",
    [
        ("createPodSets, count: 2, createPodsOp: {count: 1}", ":3: createPodSets needs namespacePrefix"),
        ("createPodSets, count: 2, namespacePrefix: a, createPodsOp: {opcode: sleep}", "expected createPods"),
        ("createPodSets, count: 2, namespacePrefix: a, createPodsOp: {cuont: 1}", ':3: unsupported field "cuont"'),
        ("createPodSets, count: 2000, namespacePrefix: a, createPodsOp: {count: 2000}", "at most 1,000,000"),
        ("createPods, count: 1, persistentVolumeTemplatePath: pv", "needs persistentVolumeClaimTemplatePath"),
        (f"createPods, count: 1, {VOLUMES.replace('pvc', 'pv')}", "needs a PersistentVolumeClaim"),
        ("createNodes, count: 1, nodeAllocatableStrategy: {csiNodeAllocatable: {d: 3}}", ":3: .* a bad CSINode"),
        ("createResourceDriver, nodes: '*'", "needs driverName"),
        ("createResourceDriver, driverName: d, nodes: '*', maxClaimsPerNode: 129", "at most 128"),
        ("churn, templatePaths: [tiny]", "needs mode"),
        ("churn, mode: create, templatePaths: []", "needs templatePaths"),
        ("churn, mode: recreate, templatePaths: [tiny]", "needs a number"),
        ("churn, mode: create, templatePaths: [named]", "named: .* use generateName"),
        ("churn, mode: create, templatePaths: [tiny], intervalMilliseconds: -1", "intervalMilliseconds: found -1"),
        (
            "churn, mode: create, templatePaths: [tiny]}\n  - {opcode: sleep, duration: 999h",
            ":4: the opcode churn would act",
        ),
        ("deletePods, deletePodsPerSecond: -1", "deletePodsPerSecond: found -1"),
    ],
)
def test_bad_operations_are_named(operation, says):
    with pytest.raises(GangschedError, match=says):
        load(operation, measure(1))
