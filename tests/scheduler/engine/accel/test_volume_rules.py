"""A bound volume keeps the fast paths, and each change of the volume or its claim reaches them."""

from unittest.mock import patch

import pytest
from attrs import evolve

from gangsched import Engine, make_composite_pod_group, make_node, make_pod_group, make_pods
from gangsched_framework.api import unresolvable
from gangsched_framework.claims.volumes import CSINode, PersistentVolume, PersistentVolumeClaim, StorageClass
from gangsched_framework.durations import SECOND
from gangsched_framework.pod_spec import NodeSelectorTerm, Requirement, VolumeClaimTemplate, VolumeRequest
from gangsched_framework.runtime.volume_rules import IDLE
from gangsched_plugins.volumes.binding import VolumeBinding
from gangsched_plugins.volumes.zone import VolumeZone
from tests.claim_manifests import ZONE
from tests.properties.test_unseen_retries import counted

# The volume has no claimRef, so only the claim leads to it.
VOLUME = PersistentVolume(name="volume", driver="files", handle="data", phase="Bound")
CLAIM = PersistentVolumeClaim(name="data", volume_name="volume", bound=True, from_server=True)
IN_NO_ZONE = (NodeSelectorTerm((Requirement(ZONE, "In", ("none",)),)),)


def node(number):
    return make_node(f"n{number}").label(ZONE, "a").label("rack", f"r{number // 2}").capacity(gpu=8, pods=110).obj()


def gang(name, size=2, gpus=8, topology="", namespace="default", **fields):
    group = make_pod_group(name, namespace).min_count(size)
    pods = make_pods(size, name, namespace).requests(gpu=gpus).in_group(name).obj()
    spec = evolve(pods[0].spec, claims=("data",), **fields)
    return [(group.topology(topology) if topology else group).obj(), *(evolve(pod, spec=spec) for pod in pods)]


def engine_with(*stored, nodes=1, **options):
    """The core gets the stored objects directly, so that no simulated controller completes them."""
    engine = Engine(on_warning=lambda _: None, **options)
    engine.apply(map(node, range(nodes)))
    for each in stored:
        engine.core.add(each)
    return engine


def messages(engine):
    engine.queue_state()
    return {key: pod.condition("PodScheduled").message for key, pod in engine.cluster.pods.items()}


def without(*plugins):
    profile = {"plugins": {"multiPoint": {"disabled": [{"name": name} for name in plugins]}}}
    return {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration", "profiles": [profile]}


@pytest.mark.parametrize("topology", ["", "rack"])
def test_no_volume_plugin_is_asked_about_a_node(topology):
    engine = engine_with(VOLUME, CLAIM, nodes=8)
    engine.apply(gang("a", topology=topology), gang("b", topology=topology))
    with patch.object(VolumeBinding, "_check", side_effect=AssertionError) as check:
        engine.run()
    assert (len(engine.bindings), check.call_count) == (4, 0)


@pytest.mark.quick(every=1)
@pytest.mark.parametrize(
    "plugin, fields",
    [
        (VolumeBinding, {"node_affinity": (NodeSelectorTerm((Requirement(ZONE, "In", ("b",)),)),)}),
        (VolumeZone, {"labels": {ZONE: "b"}}),
    ],
)
def test_a_zonal_volume_chooses_its_zone_without_a_call_for_any_node(plugin, fields):
    engine = engine_with(evolve(VOLUME, **fields), CLAIM, nodes=8)
    engine.apply(make_node("z").label(ZONE, "b").capacity(gpu=8, pods=110).obj(), gang("a", gpus=4))
    with patch.object(plugin, "_check", side_effect=AssertionError):
        engine.run()
    assert list(engine.bindings.values()) == ["z", "z"]


def test_a_tree_in_a_rack_is_not_tried_in_every_rack():
    engine = engine_with(VOLUME, CLAIM, nodes=40)
    child, *pods = gang("a")
    root = make_composite_pod_group("t").min_group_count(1).topology("rack").obj()
    engine.apply(root, evolve(child, parent_name="t"), pods)
    with patch.object(VolumeBinding, "_writes", return_value=()) as reserve:
        engine.run()
    assert len(engine.bindings) == 2
    assert reserve.call_count < 10


CHANGES = {
    "the claim goes": ("delete", CLAIM),
    "the claim terminates": ("add", evolve(CLAIM, deleting=True)),
    "the claim loses its volume": ("add", evolve(CLAIM, lost=True)),
    "the claim is unbound": ("add", evolve(CLAIM, bound=False)),
    "the claim names another volume": ("add", evolve(CLAIM, volume_name="other")),
    "the claim is for one pod": ("add", evolve(CLAIM, request=VolumeRequest(access_modes=("ReadWriteOncePod",)))),
    "the volume goes": ("delete", VOLUME),
    "the volume gets a zone": ("add", evolve(VOLUME, labels={ZONE: "b"})),
    "the volume gets a zone and another claim": ("add", evolve(VOLUME, labels={ZONE: "b"}, claim="default/other")),
    "the volume gets an affinity": ("add", evolve(VOLUME, node_affinity=IN_NO_ZONE)),
    "a node limits the driver": ("add", CSINode(name="n0", limits={"files": 0})),
}


def change(engine, name):
    verb, subject = CHANGES[name]
    getattr(engine.core, verb)(subject)


@pytest.mark.quick(every=1)
@pytest.mark.parametrize("name", CHANGES)
def test_a_change_reaches_a_gang_whose_retries_are_skipped(name):
    cycles = []
    fast, plain = counted(engine_with(VOLUME, CLAIM, idle=True), cycles), engine_with(VOLUME, CLAIM, accelerators=False)
    for engine in (fast, plain):
        engine.apply(gang("a", gpus=5))
        engine.run_until(100 * SECOND)
    assert len(cycles) <= 2
    assert fast.core.queue.waiting.suspended

    for engine in (fast, plain):
        change(engine, name)
    assert not fast.core.queue.waiting.suspended
    for engine in (fast, plain):
        engine.run_until(130 * SECOND)
    assert messages(fast) == messages(plain)


@pytest.mark.quick(only=["the claim goes--kube"])
@pytest.mark.parametrize("policy", ["kube", "drf"])
@pytest.mark.parametrize("topology", ["", "rack"])
@pytest.mark.parametrize("name", CHANGES)
def test_a_change_reaches_the_next_gang_with_the_same_spec(name, topology, policy):
    engine = engine_with(VOLUME, CLAIM, policy=policy)
    first, second = gang("a", gpus=1, topology=topology), gang("b", gpus=1, topology=topology)
    engine.apply(first)
    engine.run()
    assert len(engine.bindings) == 2
    engine.delete(first)

    change(engine, name)
    engine.apply(second[0], [evolve(pod, spec=first[1].spec) for pod in second[1:]])
    engine.run()
    assert not engine.bindings


@pytest.mark.parametrize(
    "unrelated",
    [
        evolve(CLAIM, name="other"),
        evolve(VOLUME, name="other"),
        CLAIM,
        VOLUME,
        CSINode(name="n0"),
        StorageClass(name="s"),
    ],
)
def test_other_changes_resume_no_gang(unrelated):
    engine = engine_with(VOLUME, CLAIM, idle=True)
    engine.apply(gang("a"))
    engine.run_until(100 * SECOND)
    engine.core.add(unrelated)
    assert engine.core.queue.waiting.suspended


@pytest.mark.parametrize("copied", ["fork", "checkpoint"])
def test_a_change_reaches_a_copy_of_the_engine(copied, tmp_path):
    engine = engine_with(VOLUME, CLAIM, idle=True)
    engine.apply(gang("a"))
    engine.run_until(100 * SECOND)
    engine.save(tmp_path / "saved")
    copy = engine.fork() if copied == "fork" else Engine.load(tmp_path / "saved")
    copy.run_until(130 * SECOND)

    change(copy, "the volume gets a zone")
    copy.run_until(160 * SECOND)
    assert "volume zone" in messages(copy)["default/a-0"]


@pytest.mark.parametrize("idle", [False, True])
def test_a_gang_starts_if_its_claim_arrives_during_its_cycle(idle):
    engine = engine_with(VOLUME, CLAIM, idle=idle)
    engine.apply(gang("a", gpus=1))
    engine.core.delete(CLAIM)
    cycle = engine.core.pop()
    cycle.decide()
    engine.core.add(CLAIM)
    engine.host.carry_out(cycle.submit().decisions)
    engine.run_until(60 * SECOND)
    assert len(engine.bindings) == 2


def test_a_gang_is_not_suspended_if_its_claim_goes_during_its_cycle():
    engine = engine_with(VOLUME, CLAIM, idle=True)
    engine.apply(gang("a"))
    cycle = engine.core.pop()
    cycle.decide()
    engine.core.delete(CLAIM)
    engine.host.carry_out(cycle.submit().decisions)
    engine.run_until(60 * SECOND)
    assert '"data" not found' in messages(engine)["default/a-0"]


def test_pods_of_one_spec_in_another_namespace_have_another_claim():
    zonal = evolve(VOLUME, name="zonal", labels={ZONE: "b"})
    engine = engine_with(VOLUME, CLAIM, zonal, evolve(CLAIM, namespace="other", volume_name="zonal"))
    ours, theirs = gang("a", gpus=1), gang("b", gpus=1, namespace="other")
    engine.apply(ours, theirs[0], [evolve(pod, spec=ours[1].spec) for pod in theirs[1:]])
    engine.run()
    assert sorted(engine.bindings) == ["default/a-0", "default/a-1"]


def test_a_lone_pod_does_not_follow_an_equal_one_after_their_claim_has_changed():
    engine = engine_with(VOLUME, CLAIM)
    first, second = (evolve(pod, group_name="") for pod in gang("a", gpus=1)[1:])
    engine.apply(first)
    engine.run()
    change(engine, "the volume gets a zone")
    engine.apply(second)
    engine.run()
    assert list(engine.bindings) == [first.key]


def test_a_subclass_of_a_volume_plugin_is_still_asked():
    class ClosedZone(VolumeZone):
        name = "ClosedZone"

        def filter(self, state, pod, node):
            return unresolvable("closed")

        def pre_filter(self, state, pod, nodes):
            return None, None

        applies_to = VolumeZone.applies_to

    engine = engine_with(VOLUME, CLAIM, plugins=[ClosedZone])
    engine.apply(gang("a", gpus=1))
    engine.run()
    assert not engine.bindings


def is_idle(engine, pod):
    rules = engine.core.frameworks[pod.scheduler_name].capabilities.for_spec.volume_rules(pod)
    return set(rules.values()) == {IDLE}


def test_a_disk_or_a_claim_template_gives_the_volume_plugins_work():
    engine = engine_with(VOLUME, CLAIM, evolve(CLAIM, name="own-a-0"))
    template = VolumeClaimTemplate(name="own", request=VolumeRequest(), ephemeral=False)
    assert is_idle(engine, gang("a")[1])
    assert not is_idle(engine, gang("a", disks=(("disk", False),))[1])
    assert not is_idle(engine, gang("a", claim_templates=(template,))[1])


def test_without_volume_binding_a_claim_that_lacks_a_volume_is_not_idle_because_its_class_may_come():
    unbound = evolve(CLAIM, bound=False, volume_name="", request=VolumeRequest(storage_class="late"))
    assert not is_idle(engine_with(unbound, config=without("VolumeBinding")), gang("a")[1])
