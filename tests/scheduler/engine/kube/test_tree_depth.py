"""A tree of any depth is invalid, or refused with one clear error, by every route."""

import json

import pytest

from gangsched import (
    Engine,
    InputError,
    make_composite_pod_group,
    make_node,
    make_pod,
    make_pod_group,
    replay_trace,
    to_manifest,
)
from gangsched.engine.kube import tree_depth

NODE = make_node("n").capacity(gpu=8).obj()
LOOSE = make_pod("loose").obj()
REFUSED = r"CompositePodGroup/c\d+: its tree would have more than 64 levels; remove groups"


def chain(levels):
    """Return that many CompositePodGroups from the root c0 down, with a PodGroup and its pod p below the last."""
    groups = [make_composite_pod_group(f"c{at}").parent(f"c{at - 1}" if at else "") for at in range(levels)]
    leaf = make_pod_group("leaf").parent(f"c{levels - 1}").min_count(1)
    return [*(each.min_group_count(1).obj() for each in groups), leaf.obj(), make_pod("p").in_group("leaf").obj()]


def children_first(objects):
    return objects[::-1]


def middle_last(objects):
    return [*objects[:30], *objects[31:], objects[30]]


ORDERS = [list, children_first, middle_last]


def trace(objects):
    return [{"gangsched_trace": 1}, {"t": 0, "add": NODE}, *({"t": 1, "add": each} for each in objects)]


@pytest.mark.parametrize("order", ORDERS)
def test_the_deepest_tree_that_is_read_is_invalid_for_each_tool(order, tmp_path):
    objects = order(chain(64))
    engine = Engine(policy="drf")
    engine.apply(NODE)
    assert "invalid: hierarchy depth exceeds" in str(engine.whatif(add=objects))

    engine.apply(objects)
    engine.run()
    engine.save(tmp_path / "saved")
    loaded = Engine.load(tmp_path / "saved")
    assert len(loaded.cluster.jobs) == 1
    assert loaded.why("c0").details == ("To mend it, remove groups until c0 has at most 5 levels.",)

    (job,) = replay_trace(trace(objects), quiet=True).whole_jobs
    assert "hierarchy depth exceeds" in job["why"]


def test_five_levels_start():
    (job,) = replay_trace(trace(chain(4)), quiet=True).whole_jobs
    assert job["wait"] == 0


@pytest.mark.parametrize("order", ORDERS)
def test_a_replay_refuses_one_more_level(order):
    with pytest.raises(InputError, match=rf"^<rows>:\d+: {REFUSED}"):
        replay_trace(trace(order(chain(65))), quiet=True)


def test_a_lenient_replay_goes_on_without_the_refused_groups():
    replay = replay_trace(trace([*chain(200), LOOSE]), lenient=True, quiet=True)
    assert replay.bindings == {"default/loose": "n"}


@pytest.mark.parametrize("order", ORDERS)
def test_refused_manifests_leave_the_engine_as_it_was(order, tmp_path):
    lines = (json.dumps(each, default=to_manifest) for each in order(chain(65)))
    (tmp_path / "tree.json").write_text("\n".join(lines))
    engine = Engine()
    with pytest.raises(InputError, match=rf"tree\.json:\d+: {REFUSED}"):
        engine.apply(tmp_path / "tree.json")
    engine.apply(NODE, LOOSE)
    engine.run()
    assert (engine.bindings, len(engine.cluster.groups)) == ({"default/loose": "n"}, 0)


def test_refused_objects_leave_the_engine_as_it_was():
    engine = Engine()
    with pytest.raises(InputError, match=REFUSED):
        engine.apply(chain(65))
    engine.apply(NODE, LOOSE)
    engine.run()
    assert (engine.bindings, len(engine.cluster.groups)) == ({"default/loose": "n"}, 0)


def test_a_long_ring_of_parents_is_refused_and_a_short_one_is_not():
    def ring(size):
        return [make_composite_pod_group(f"c{at}").parent(f"c{(at + 1) % size}").obj() for at in range(size)]

    engine = Engine()
    engine.apply(ring(64))
    assert len(engine.cluster.groups) == 64
    with pytest.raises(InputError, match=REFUSED):
        Engine().apply(ring(65))


def test_one_deep_tree_does_not_keep_a_dump_from_opening():
    dumped = [to_manifest(each) for each in chain(65)[:-2]]
    for number, manifest in enumerate(dumped):
        manifest["metadata"] |= {"uid": f"00000000-0000-4000-8000-{number:012}", "resourceVersion": "1"}
    engine = Engine()
    engine.apply(dumped)
    assert len(engine.cluster.groups) == 64
    assert "compositepodgroup/default/c64 is ignored: its tree would have more than 64 levels" in str(engine.warnings)


def test_an_older_checkpoint_with_a_deeper_tree_is_refused(tmp_path, monkeypatch):
    with monkeypatch.context() as older_release:
        older_release.setattr(tree_depth, "MAX_COMPOSITE_LEVELS", 65)
        engine = Engine()
        engine.apply(chain(65))
        engine.save(tmp_path / "saved")
    with pytest.raises(InputError, match=f"saved: {REFUSED}"):
        Engine.load(tmp_path / "saved")
