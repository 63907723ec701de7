"""A tree in the queue."""

from __future__ import annotations

from attrs import evolve
from hypothesis import given
from hypothesis import strategies as st

from gangsched_framework.infos import QueuedPodInfo
from gangsched_framework.policies import TASK_NAME
from gangsched_framework.state.hierarchy import Forest
from gangsched_queue.entities import QueuedPodGroupInfo, member_order
from tests.queue.cluster import group, key, pod

REJECTORS = st.sets(st.sampled_from(["A", "B"]))
TREE_STEPS = st.lists(
    st.tuples(st.sampled_from(["insert", "remove", "replace", "reject"]), st.integers(0, 5), REJECTORS, REJECTORS)
)


@given(TREE_STEPS)
def test_a_tree_knows_its_members_their_rejectors_and_their_order(
    steps: list[tuple[str, int, set[str], set[str]]],
) -> None:
    forest = Forest()
    for one in (group("R"), group("a", 1, "R"), group("b", 1, "R")):
        forest.add_group(one)
    entity = QueuedPodGroupInfo(key("R"), group("R"), 0)
    model: dict[str, QueuedPodInfo] = {}
    for step, i, unschedulable, pending in steps:
        name, leaf = f"p{i}", "ab"[i % 2]
        info = model.get(name)
        if step == "insert" and info is None:
            info = QueuedPodInfo(pod(name, leaf), len(pending))
            info.initial_attempt_timestamp = 7 if pending else None
            info.attempts = len(unschedulable)
            info.unschedulable_plugins, info.pending_plugins = frozenset(unschedulable), frozenset(pending)
            model[name] = info
            entity.insert(key(leaf), info)
        elif step == "remove":
            assert entity.remove(key(leaf), f"default/{name}") is model.pop(name, None)
        elif step == "replace" and info is not None:
            entity.replace(info, pod(name, leaf, labels={"color": "new"}, priority=len(pending)))
        elif step == "reject" and info is not None:
            entity.rejected.reject(info, "A")
        assert {info.pod.name for info in entity.members()} == set(model)
        if model:
            entity._check(forest)
        ordered = entity.ordered(forest.tree(entity.key), forest)
        assert list(ordered) == [key(leaf) for leaf in "ab" if any(i.pod.group_name == leaf for i in model.values())]
        for leaf_key, infos in ordered.items():
            members = [info for info in model.values() if info.pod.group_key == leaf_key]
            assert infos == sorted(members, key=lambda info: member_order(forest.ties, info))


def test_the_pods_that_the_tasks_need_are_tried_before_all_optional_ones():
    gang = evolve(group("g", 3), min_task_member={"driver": 1, "worker": 2})
    forest, entity = Forest(), QueuedPodGroupInfo(gang.key, gang, 0)
    forest.add_group(gang)
    for name in ("aide-0", "driver-0", "driver-1", "worker-0", "worker-1", "worker-2"):
        entity.insert(gang.key, QueuedPodInfo(pod(name, "g", labels={TASK_NAME: name.partition("-")[0]}), 0))
    required, optional = ["driver-0", "worker-0", "worker-1"], ["aide-0", "driver-1", "worker-2"]
    assert [info.pod.name for info in entity.ordered(forest.tree(gang.key), forest)[gang.key]] == required + optional
