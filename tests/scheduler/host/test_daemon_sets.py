"""Which nodes get a DaemonSet's pod, when it has to wait for the scheduler, and what replaces it."""

import pytest
from attrs import evolve

from gangsched import Engine
from gangsched_framework.testing import make_node
from tests.scheduler.host.running import HIGH, app, created, kept, places, ran, then, uids
from tests.scheduler.why.manifests import dumped, loaded, node, obj, owned_by, pod, template

TERMS = {"requiredDuringSchedulingIgnoredDuringExecution": [{"topologyKey": "zone", "labelSelector": {}}]}


def daemon_set(gpus=0, cpu=1, name="logs", **spec):
    return app("DaemonSet", name, template(gpus, cpu, **spec))


def in_pool(name):
    terms = {"nodeSelectorTerms": [{"matchExpressions": [{"key": "pool", "operator": "In", "values": [name]}]}]}
    return {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}}


def container(**fields):
    return [{"name": "main", "image": "app", **fields}]


def on_port(number, protocol="TCP"):
    return container(ports=[{"containerPort": 80, "hostPort": number, "protocol": protocol}])


@pytest.mark.parametrize(
    ("spec", "nodes"),
    [
        ({}, "ab"),
        ({"nodeName": "b"}, "b"),
        ({"nodeSelector": {"pool": "gpu"}}, "a"),
        ({"affinity": in_pool("gpu")}, "a"),
        ({"affinity": in_pool("none")}, ""),
        ({"tolerations": [{"key": "own", "operator": "Exists"}]}, "abt"),
        ({"tolerations": [{"key": "own", "operator": "Gt", "value": "4"}]}, "abt"),
    ],
)
def test_a_daemon_set_runs_on_the_nodes_that_its_template_allows(spec, nodes):
    tainted = node("t", taints=[{"key": "own", "value": "5", "effect": "NoSchedule"}])
    preferring = node("b", taints=[{"key": "soft", "effect": "PreferNoSchedule"}])
    engine = loaded(node("a", labels={"pool": "gpu"}), preferring, tainted, daemon_set(**spec))
    assert places(engine) == {f"logs-{name}": name for name in nodes}


@pytest.mark.parametrize(("effect", "stays"), [("NoSchedule", True), ("NoExecute", False)])
def test_a_new_taint_removes_a_running_daemon_pod_only_if_it_is_no_execute(effect, stays):
    engine = then(ran(node("a"), daemon_set()), node("a", taints=[{"key": "own", "effect": effect}]))
    assert places(engine) == ({"logs-a": "a"} if stays else {})


@pytest.mark.parametrize(
    "spec",
    [
        {"affinity": {"podAffinity": TERMS}},
        {"affinity": {"podAntiAffinity": TERMS}},
        {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]},
        {"schedulingGates": [{"name": "example.com/wait"}]},
    ],
    ids=["affinity", "anti-affinity", "claim", "gate"],
)
def test_a_daemon_pod_that_needs_the_scheduler_waits_in_its_queue(spec):
    engine = loaded(node("a"), daemon_set(**spec))
    assert (created(engine), places(engine)) == (["logs-a"], {"logs-a": ""})


@pytest.mark.parametrize(
    ("slots", "other", "own", "place"),
    [
        (2, container(), container(), "a"),
        (1, container(), container(), ""),
        (2, on_port(80), on_port(80), ""),
        (2, on_port(80), on_port(81), "a"),
        (2, on_port(80), on_port(80, "UDP"), "a"),
        *(
            (2, container(resources={"limits": {name: 3}}), container(resources={"limits": {name: own}}), place)
            for name in ("cpu", "memory", "ephemeral-storage", "example.com/nic")
            for own, place in ((1, "a"), (2, ""))
        ),
        (2, container(resources={"limits": {"memory": 5}}), container(resources={"limits": {"cpu": 1}}), "a"),
    ],
)
def test_a_daemon_pod_is_on_its_node_at_once_only_if_it_fits(slots, other, own, place):
    room = {"pods": slots, "cpu": 4, "memory": 4, "ephemeral-storage": 4, "example.com/nic": 4}
    running = pod("other", containers=other, nodeName="a")
    engine = loaded(obj("v1", "Node", "a", status={"allocatable": room}), running, daemon_set(containers=own))
    assert places(engine) == {"other": "a", "logs-a": place}


def test_the_daemon_set_of_the_highest_priority_takes_its_room_first():
    sets = daemon_set(8, name="early"), daemon_set(8, name="late", priorityClassName="high")
    assert places(loaded(node("a"), HIGH, *sets)) == {"late-a": "a", "early-a": ""}


def test_a_quota_holds_back_the_daemon_pods_beyond_it():
    quota = obj("v1", "ResourceQuota", "team", spec={"hard": {"pods": 1}})
    engine = ran(node("a"), node("b"), quota, daemon_set())
    assert (created(engine), places(engine)) == (["logs-a"], {"logs-a": "a", "logs-b": ""})
    engine.delete(quota)
    assert places(then(engine)) == {"logs-a": "a", "logs-b": "b"}


@pytest.mark.parametrize(
    ("new", "stays"),
    [
        (daemon_set(), True),
        (daemon_set(cpu=2), False),
        (daemon_set(meta={"annotations": {"restartedAt": "now"}}), False),
        (daemon_set(priorityClassName="high"), False),
    ],
)
def test_only_a_new_template_replaces_a_daemon_pod(new, stays):
    engine = ran(node("a"), HIGH, daemon_set())
    before = uids(engine)
    engine.advance(5)
    assert places(then(engine, new)) == {"logs-a": "a"}
    assert kept(engine, before) == ["logs-a"] * stays
    assert engine.cluster.pods["default/logs-a"].creation_timestamp == (0 if stays else engine.now)


def test_a_daemon_pod_that_waits_for_its_node_is_not_replaced_by_the_same_template():
    engine = ran(node("a"), pod("all", 0, cpu=32, nodeName="a"), daemon_set())
    before = uids(engine)
    engine.advance(5)
    assert kept(then(engine, daemon_set(), node("a")), before) == ["all", "logs-a"] == created(engine)
    engine.delete("node/a")
    assert created(engine) == ["all"]


@pytest.mark.parametrize(("cpu", "name"), [(1, "logs-x"), (2, "logs-a")])
def test_a_manifest_replaces_a_dumped_daemon_pod_only_if_it_changes_the_requests(cpu, name):
    own = dumped(pod("logs-x", 0, meta=owned_by("apps/v1", "DaemonSet", "logs"), nodeName="a"))
    engine = then(ran(dumped(node("a")), own, dumped(daemon_set())), daemon_set(cpu=cpu))
    assert places(engine) == {name: "a"}


def test_a_terminating_daemon_pod_is_not_replaced_before_it_has_left():
    engine = ran(node("a"), daemon_set())
    leaving = evolve(engine.cluster.pods["default/logs-a"], deletion_timestamp=1)
    assert list(then(engine, leaving, daemon_set(cpu=2)).cluster.pods.values()) == [leaving]


def test_a_dumped_daemon_set_adds_no_pod_to_a_node_that_holds_pods_of_the_dump():
    engine = Engine()
    engine.apply(*(make_node(name).capacity(cpu=4, pods=9).uid("").obj() for name in "ab"))
    engine.apply(dumped(pod("old", 0, nodeName="a")), dumped(daemon_set()))
    assert places(engine) == {"old": "a", "logs-b": "b"}


def test_a_daemon_pods_name_is_cut_to_253_characters_and_keeps_its_node():
    manifest = daemon_set()
    manifest["metadata"]["name"] = "d" * 253
    assert places(loaded(node("a"), manifest)) == {"d" * 251 + "-a": "a"}


def test_a_daemon_pod_takes_the_first_free_number():
    others = (pod(name, 0, nodeName="a") for name in ("logs-a", "logs-a-2"))
    assert created(loaded(node("a"), *others, daemon_set())) == ["logs-a", "logs-a-2", "logs-a-3"]


def test_a_failed_node_loses_its_daemon_pod_until_it_is_repaired():
    engine = ran(node("a"), daemon_set())
    engine.api_server.fail_node(engine.core.node("a"))
    assert (places(engine), engine.recent_failures()) == ({}, [])
    engine.api_server.repair_node("a")
    assert places(engine) == {"logs-a": "a"}


# --- updateStrategy: OnDelete -----------------------------------------------------------------------------------------


def versioned(image, strategy="OnDelete"):
    return app("DaemonSet", "logs", template(containers=container(image=image)), updateStrategy={"type": strategy})


def images(engine):
    return {each.node_name: each.spec.containers[0].image for each in engine.cluster.pods.values()}


def test_under_on_delete_only_replacements_and_new_nodes_get_the_new_template(tmp_path):
    engine = then(ran(node("a"), node("b"), versioned("v1")), versioned("v2"))
    assert (images(engine), engine.warnings) == ({"a": "v1", "b": "v1"}, [])
    engine.save(tmp_path / "saved")
    for each in (engine.fork(), Engine.load(tmp_path / "saved"), engine):
        each.evict("pod/logs-a")
        assert images(then(each, node("c"))) == {"a": "v2", "b": "v1", "c": "v2"}


def test_a_rolling_update_replaces_the_pods_that_on_delete_had_kept():
    engine = then(ran(node("a"), versioned("v1")), versioned("v2"))
    assert images(then(engine, versioned("v2", "RollingUpdate"))) == {"a": "v2"}


@pytest.mark.parametrize("target", ["daemonset/logs", versioned("v1")], ids=["by name", "by manifest"])
def test_a_deleted_daemon_set_leaves_no_note_of_its_strategy(target):
    engine = ran(node("a"), versioned("v1"))
    engine.delete(target)
    assert not any(engine.decoder.context.facts.values())
