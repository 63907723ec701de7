"""The volumes that made-up nodes provide, and the claim template that a ComputeDomain provides."""

import pytest

from gangsched.traces.cluster.nodes import nodes_of
from tests.grove_manifests import clique, clique_set, loaded, nodes, pod, ran, warned
from tests.scheduler.cli.command import gangsched_json
from tests.scheduler.host.test_grove_host import COPIES
from tests.scheduler.host.test_grove_life import replayed, saved

SHAPE = nodes_of("2x8gpu")
MOUNT = {"volumes": [{"name": "m", "persistentVolumeClaim": {"claimName": "weights"}}]}
REQUEST = {"accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "1Gi"}}}
USER, SET = pod("p", 8, **MOUNT), clique_set(clique("w", 2, **MOUNT))


def claim(**spec):
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": {"name": "weights"},
        "spec": REQUEST | spec,
    }


def storage_class(**fields):
    return {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "fast"}, **fields}


NO_PROVISIONER = storage_class(provisioner="kubernetes.io/no-provisioner")
EPHEMERAL = {
    "volumes": [{"name": "m", "ephemeral": {"volumeClaimTemplate": {"spec": REQUEST | {"storageClassName": "fast"}}}}]
}
LACKING = [
    ([SET], "the PersistentVolumeClaim weights"),
    ([SET, claim(storageClassName="fast")], "the StorageClass fast"),
    ([SET, claim()], "a default StorageClass"),
    ([pod("p", 8, **EPHEMERAL), pod("q", 8, **EPHEMERAL)], "the StorageClass fast"),
]


@pytest.mark.parametrize(("objects", "missing"), LACKING)
def test_made_up_nodes_provide_the_volume_and_say_so(objects, missing, tmp_path):
    result = gangsched_json("run", "-f", saved(tmp_path, *objects), "--nodes", "2x8gpu")
    assert len(result["bindings"]) == 2
    assert len([text for text in result["notModelled"] if missing in text]) == 1
    engine = ran(*SHAPE, *objects)
    assert warned(engine, missing)
    assert not warned(engine, "not found")


@pytest.mark.parametrize("cluster", [nodes(2), [*SHAPE, *nodes(1)]])
def test_a_node_of_a_cluster_provides_nothing(cluster):
    for objects in ((*cluster, SET), (SET, *cluster)):
        engine = ran(*objects)
        assert (engine.bindings, warned(engine, "assumed to be provided")) == ({}, False)


@pytest.mark.parametrize("objects", [[claim(storageClassName="")], [claim(storageClassName="fast"), NO_PROVISIONER]])
def test_a_claim_that_needs_an_existing_volume_still_blocks(objects):
    assert not ran(*SHAPE, USER, *objects).bindings


def test_a_missing_volume_that_a_claim_names_is_warned_of():
    engine = ran(*SHAPE, USER, claim(storageClassName="fast", volumeName="disk"))
    assert (engine.bindings, warned(engine, 'persistentvolume "disk" not found')) == ({}, True)


def test_a_remedy_adds_nodes_that_provide_the_volume_too():
    remedies = loaded(SHAPE[0], SET).why("pcs/s").remedies
    assert [each.count for each in remedies if each.kind == "add-nodes"] == [1]


@pytest.mark.quick(only=["<lambda>0"])
@pytest.mark.parametrize("copy", COPIES)
def test_a_copy_goes_on_assuming(copy, tmp_path):
    engine = copy(loaded(*SHAPE), tmp_path)
    engine.apply(USER)
    engine = copy(engine, tmp_path)
    assert [text for text in engine.why("pod/p").not_modelled if "weights" in text]
    engine.run()
    assert list(engine.bindings) == ["default/p"]


@pytest.mark.parametrize(
    "later",
    [[claim(storageClassName="fast"), NO_PROVISIONER], [NO_PROVISIONER, claim(storageClassName="fast")], nodes(1)],
)
def test_the_real_objects_take_the_place_of_an_unused_volume(later):
    engine = loaded(*SHAPE, USER)
    for each in later:
        engine.apply(each)
    engine.run()
    assert (engine.bindings, warned(engine, "assumed to be provided")) == ({}, False)


def test_a_volume_that_a_bound_pod_uses_stays_when_a_real_node_comes():
    engine = ran(*SHAPE, USER)
    engine.apply(*nodes(1))
    engine.apply(pod("q", 8, **MOUNT))
    engine.run()
    assert set(engine.bindings) == {"default/p", "default/q"}


def test_whatif_assumes_it_too(tmp_path):
    file = saved(tmp_path, SET)
    result = gangsched_json("whatif", "--nodes", "5x8gpu", "--fit", file)
    assert (result["fit"]["copies"], "weights" in str(result["notModelled"])) == (2, True)
    assert gangsched_json("whatif", "-f", file, "--add-nodes", "2x8gpu")["starts"]


@pytest.mark.parametrize("cluster", [{"nodes": "2x8gpu"}, {"pool": "0..2x8gpu"}])
def test_a_replay_assumes_it_too(cluster, tmp_path):
    replay, notes = replayed(tmp_path, (0, "add", USER), (5000, "add", claim(storageClassName="")), **cluster)
    assert (len(replay.bindings), "PersistentVolumeClaim weights" in notes) == (1, True)


# --- ComputeDomain ----------------------------------------------------------------------------------------------------

DOMAIN = {
    "apiVersion": "resource.nvidia.com/v1beta1",
    "kind": "ComputeDomain",
    "metadata": {"name": "fabric"},
    "spec": {"numNodes": 0, "channel": {"resourceClaimTemplate": {"name": "channel"}}},
}
REAL_TEMPLATE = {
    "apiVersion": "resource.k8s.io/v1",
    "kind": "ResourceClaimTemplate",
    "metadata": {"name": "channel"},
    "spec": {"spec": {"devices": {"requests": [{"name": "c", "exactly": {"deviceClassName": "imex"}}]}}},
}


def linked(template="channel"):
    return pod("p", 8, resourceClaims=[{"name": "link", "resourceClaimTemplateName": template}])


@pytest.mark.parametrize("cluster", [SHAPE, nodes(1)])
def test_a_compute_domain_provides_only_its_own_template(cluster):
    engine = ran(*cluster, linked(), DOMAIN)
    assert (len(engine.bindings), len(engine.warnings), warned(engine, "ComputeDomain", "channel")) == (1, 1, True)
    engine = ran(*cluster, linked("gpus"), DOMAIN)
    assert (engine.bindings, warned(engine, '"gpus" not found')) == ({}, True)


def test_why_names_each_template_that_is_missing():
    claims = [{"name": name, "resourceClaimTemplateName": name} for name in ("channel", "gpus", "nics")]
    engine = loaded(*SHAPE, DOMAIN, clique_set(clique("w", 2, resourceClaims=claims)))
    assert "the input lacks the ResourceClaimTemplate gpus, nics." in engine.why("pcs/s").text(width=1000)


def test_the_real_template_outranks_its_compute_domain():
    for first, second in ((DOMAIN, REAL_TEMPLATE), (REAL_TEMPLATE, DOMAIN)):
        assert not ran(*nodes(1), first, second, linked()).bindings
        engine = loaded(*nodes(1), first)
        engine.apply(second)
        engine.apply(linked())
        engine.run()
        assert not engine.bindings


def test_a_trace_and_fit_read_a_compute_domain(tmp_path):
    replay, _ = replayed(tmp_path, (0, "add", [*nodes(1), linked()]), (0, "add", DOMAIN), (9, "delete", DOMAIN))
    assert len(replay.bindings) == 1
    assert loaded(*nodes(3)).whatif(fit=[DOMAIN, linked()]).document()["fit"]["copies"] == 3
