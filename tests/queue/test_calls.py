"""The calls that the engine and its accelerators make beside the ordinary cycle."""

import pytest
from attrs import evolve

from gangsched_framework.objects import EntityKey
from gangsched_queue.settings import SECOND, QueueSettings
from tests.queue.cluster import Cluster, group, key, pod, rejected
from tests.queue.fakes import FIT, GANG, GATES, LOUD, NODE_LABEL, FakeFramework
from tests.queue.test_mechanics import failed, gang, plain

LONE_POD = EntityKey.of("pod", "default", "p")


def test_a_tree_in_backoff_can_be_popped_out_of_turn():
    cluster = failed(gang(2))
    popped = cluster.queue.pop_tree(key("g"))
    assert ([info.pod.name for info in popped.members()], popped.attempts) == (["g0", "g1"], 2)
    assert cluster.where == {}


@pytest.mark.parametrize("root", ["g", "unknown"])
def test_a_gated_or_unknown_tree_cannot_be_popped_out_of_turn(root):
    cluster = gang(1, minimum=2)
    assert cluster.queue.pop_tree(key(root)) is None
    assert cluster.where == {"g0": "gated"}


def test_a_rehearsal_shows_the_next_attempt_and_counts_none():
    cluster = failed(gang(2))
    assert cluster.queue.rehearsed(key("g")).attempts == 2
    assert cluster.entity("g0").attempts == 1


@pytest.mark.parametrize("cached", [True, False])
def test_a_profile_that_is_added_later_gates_its_pods(cached):
    cluster = Cluster(QueueSettings(pre_enqueue_cache=cached))
    cluster.queue.add_profile("late", {"default-scheduler": cluster.framework, "late": FakeFramework(cluster.forest)})
    cluster.add_pod(evolve(pod("p", gates=1), scheduler_name="late"))
    assert cluster.where == {"p": "gated"}


@pytest.mark.parametrize("cached", [True, False])
def test_the_listener_hears_once_of_each_plugin_that_begins_to_gate(cached):
    cluster, heard = Cluster(QueueSettings(pre_enqueue_cache=cached)), []
    cluster.queue.waiting.pre_enqueue.on_gated = lambda root, status: heard.append((root.name, status.plugin))
    cluster.add_group(group("g", 3))
    cluster.add_pod(pod("g0", "g"))
    cluster.add_pod(pod("g1", "g"))
    cluster.add_pod(pod("p", gates=1))
    assert heard == [("g", GANG), ("p", GATES)]
    cluster.activate("p")
    assert heard == [("g", GANG), ("p", GATES)]


def test_pods_are_numbered_as_they_arrive():
    cluster = plain("b", "a")
    assert [cluster.queue.rehearsed(pod(name).entity_key).sequence for name in "ba"] == [1, 2]


def test_the_backoffs_ahead_double_up_to_the_maximum_of_the_trees_size():
    cluster = failed(gang(4))
    tree, _ = cluster.queue.waiting.find_tree(key("g"))
    ten_seconds_times_root_of_size = 20
    seconds = [duration / SECOND for duration in cluster.queue.waiting.backoff.durations(tree)]
    assert seconds == [1, 2, 4, 8, 16, ten_seconds_times_root_of_size]


def test_the_rejectors_of_a_skipped_retry_decide_which_events_count():
    cluster = failed(gang(1), rejected(FIT))
    tree, _ = cluster.queue.waiting.find_tree(key("g"))
    assert list(tree.rejected.by_plugin) == [FIT]
    tree.set_rejectors({"default/g0": frozenset([LOUD])})
    assert cluster.entity("g0").rejected_by == {"default/g0": (LOUD,)}


USES_OF_A_TREE = {
    "a new group in it": lambda cluster: cluster.queue.add_group(group("g", 1)),
    "a new member": lambda cluster: cluster.add_pod(pod("g1", "g")),
    "a running member": lambda cluster: cluster.add_pod(pod("g1", "g", node="n")),
    "an updated member": lambda cluster: cluster.update_pod(pod("g0", "g", labels={"a": "b"})),
    "resume": lambda cluster: cluster.queue.resume(key("g")),
    "state": lambda cluster: cluster.queue.state(),
    "in_order": lambda cluster: cluster.queue.in_order(),
    "waits_for_time": lambda cluster: cluster.queue.waits_for_time(()),
}


@pytest.mark.parametrize("use", USES_OF_A_TREE)
def test_a_suspended_tree_returns_with_its_record_when_it_is_used(use):
    cluster = failed(gang(1))
    waiting = cluster.queue.waiting
    tree = waiting.suspend(key("g"))
    cluster.node_event(NODE_LABEL)
    assert list(waiting.suspended) == [key("g")]
    USES_OF_A_TREE[use](cluster)
    assert not waiting.suspended
    assert waiting.backoff.get(key("g")) is tree


USES_OF_A_LONE_POD = {
    "update": (lambda cluster: cluster.update_pod(pod("p", labels={"a": "b"})), "changed"),
    "delete": (lambda cluster: cluster.delete_pod("p"), "changed"),
    "activate": (lambda cluster: cluster.activate("p"), "changed"),
    "status": (lambda cluster: cluster.show_status(pod("p")), "unchanged"),
    "rehearse": (lambda cluster: cluster.queue.rehearsed(LONE_POD), "unchanged"),
    "state": (lambda cluster: cluster.queue.state(), "all"),
}


@pytest.mark.parametrize("use", USES_OF_A_LONE_POD)
def test_an_accelerator_that_holds_lone_pods_is_told_before_one_is_used(use):
    cluster, told = plain("p"), []
    cluster.queue.before_pod_change = lambda _key, status_only: told.append("unchanged" if status_only else "changed")
    cluster.queue.before_read = lambda: told.append("all")
    call, expected = USES_OF_A_LONE_POD[use]
    call(cluster)
    assert told == [expected]
