"""An event trace may leave out the fields that only an API server asks for."""

import copy

import pytest

from gangsched import Engine, GangschedError, make_pod, replay_trace, to_manifest
from tests.scheduler.replay.noted import GPU, replayed
from tests.scheduler.replay.traces import HEADER, add, composite, delete, group, pod, update

NODES = "1x8gpu"


def short_pod(name, gpus=8, in_group="", **container):
    manifest = pod(name, in_group=in_group)
    manifest["spec"]["containers"] = [{"resources": {"requests": {GPU: gpus}}, **container}]
    return manifest


def short_group(manifest, **spec):
    del manifest["spec"]["workloadRef"]
    manifest["spec"].update(spec)
    return manifest


def as_list(manifest):
    return {"apiVersion": "v1", "kind": "List", "items": [manifest]}


def test_a_short_tree_starts_after_a_short_update_without_a_note(tmp_path):
    tree = [short_group(composite("root", 2))]
    for name in "ab":
        tree += [short_group(group(name, 1, "root")), as_list(short_pod(f"{name}-0", in_group=name))]
    events = [add(0, tree), update(100, short_group(composite("root", 1))), delete(200, "Pod", "a-0")]
    replay = replayed(tmp_path, events, nodes=NODES, policy="fifo")
    assert [job["wait"] for job in replay.whole_jobs] == [100]
    assert replay.notes == []


def test_containers_get_different_names_and_the_given_manifest_is_not_changed():
    manifest = short_pod("a", gpus=4)
    manifest["spec"]["containers"] *= 2
    manifest["spec"]["initContainers"] = [{}]
    events = [HEADER, add(0, manifest), add(1, short_pod("b", gpus=1))]
    before = copy.deepcopy(events)
    assert list(replay_trace(events, NODES, quiet=True).bindings) == ["default/a"]
    assert events == before


def test_null_counts_as_left_out(tmp_path):
    manifest = pod("a")
    manifest["spec"]["containers"] = [
        {"name": None, "image": None, "resources": {"requests": {GPU: 1}, "limits": None}}
    ]
    assert list(replayed(tmp_path, [add(0, manifest)], nodes=NODES).bindings) == ["default/a"]


def test_each_of_a_row_of_equal_short_pods_takes_a_short_update(tmp_path):
    events = [add(0, short_pod(name, gpus=1)) for name in "abc"]
    events += [update(10, short_pod(name, gpus=1) | {"status": {"phase": "Succeeded"}}) for name in "abc"]
    assert replayed(tmp_path, events, nodes=NODES).summary["pods"]["finished"] == 3


def test_a_lenient_replay_plays_a_short_line(tmp_path):
    assert list(replayed(tmp_path, [add(0, short_pod("a"))], nodes=NODES, lenient=True).bindings) == ["default/a"]


UPDATES = {
    "of a pod": (pod("a"), short_pod("a")),
    "in a List": (pod("a"), as_list(short_pod("a"))),
    "of a tree": (composite("a", 2), short_group(composite("a", 1))),
    "of a saved pod": (to_manifest(make_pod("a").obj()), short_pod("a")),
}


@pytest.mark.parametrize("complete, short", UPDATES.values(), ids=UPDATES)
def test_a_complete_object_takes_a_short_update(tmp_path, complete, short):
    replay = replayed(tmp_path, [add(0, complete), update(10, short)], nodes=NODES)
    assert replay.figures.records.end == 10 * 10**9
    assert not any("update" in text for text in replay.warnings)


FAULTS = {
    "imagee": short_pod("a", imagee="x"),
    "limit": short_pod("a", resources={"requests": {GPU: 1}, "limits": {GPU: 2}}),
    "requests": short_pod("a", gpus="many"),
    "resources": short_pod("a", resources=[]),
    "containers": pod("a") | {"spec": {"containers": ["main"]}},
    "workloadReff": short_group(composite("a", 1), workloadReff={}),
    "template": {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": {"name": "a"},
        "spec": {"template": {"spec": {"restartPolicy": "Never", "containers": [{"name": "main"}]}}},
    },
}


@pytest.mark.parametrize("field", FAULTS)
def test_other_faults_are_refused_with_their_line_and_field(tmp_path, field):
    with pytest.raises(GangschedError, match=rf"t\.jsonl:2.*{field}"):
        replayed(tmp_path, [add(0, FAULTS[field])], nodes=NODES)


@pytest.mark.parametrize("manifest", [short_pod("a"), short_group(composite("a", 1))], ids=["pod", "tree"])
def test_an_engine_refuses_the_short_forms(manifest):
    with pytest.raises(GangschedError):
        Engine().apply(manifest)
