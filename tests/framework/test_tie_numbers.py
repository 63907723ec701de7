"""The ranks that ``Ties`` gives, and what a copy keeps of them. ``test_ties.py`` has their effects."""

from gangsched_framework.infos import QueuedPodInfo
from gangsched_framework.state.hierarchy import Forest
from gangsched_framework.ties import Ties
from tests.plugins.group_world import leaf, pod


def test_a_group_keeps_the_rank_of_its_first_mention():
    forest = Forest()
    forest.ties.configure(job_order="arrival", on_release=False)
    forest.add_pod(pod("member", "early"))
    forest.add_group(leaf("late"))
    forest.add_group(leaf("early"))
    forest.ties.enter(leaf("early").key)
    assert [forest.ties.rank(leaf(name)) for name in ("unknown", "early", "late")] == [0, 1, 2]


def test_by_name_no_key_has_a_rank():
    """The keys must still compare with those in the checkpoints of earlier releases."""
    ties, job = Ties(), QueuedPodInfo(pod("p"), 0)
    assert ties.in_queue(job) == ()


def test_by_arrival_a_new_jobs_key_is_its_rank():
    ties, job = Ties(by_arrival=True), QueuedPodInfo(pod("p"), 0)
    ties.enter(job.key)
    assert ties.in_queue(job) == (1,)


def test_a_copy_keeps_the_ranks_and_whether_sessions_use_them():
    original, copy, groups = Ties(by_arrival=True, in_sessions=True), Ties(by_arrival=True), [leaf("b"), leaf("a")]
    for group in groups:
        original.enter(group.key)
    copy.restore_state(original.export_state(), jobs=sorted(group.key for group in groups))
    assert list(map(copy.session_rank, groups)) == [1, 2]


def test_a_copy_and_its_original_give_their_own_ranks():
    original, copy = Ties(by_arrival=True), Ties(by_arrival=True)
    original.enter(leaf("group").key)
    original.enter(pod("lone").entity_key)
    copy.restore_state(original.export_state(), jobs=[])
    copy.enter(pod("later").entity_key)
    original.leave(leaf("group").key)
    jobs = leaf("group"), pod("lone"), pod("later")
    assert [list(map(each.rank, jobs)) for each in (original, copy)] == [[0, 2, 0], [1, 2, 3]]


def test_sessions_use_no_ranks_after_a_checkpoint_of_an_earlier_release():
    ties, group = Ties(by_arrival=True), leaf("a")
    ties.restore_state({}, jobs=[group.key])
    assert (ties.rank(group), ties.session_rank(group)) == (1, 0)


def test_a_job_that_only_passes_through_a_deletion_keeps_its_rank():
    ties, first, second = Ties(by_arrival=True), leaf("first"), leaf("second")
    ties.enter(first.key)
    ties.enter(second.key)
    with ties.keeping_ranks():
        ties.leave(first.key)
        ties.enter(first.key)
    assert ties.rank(first) < ties.rank(second)


def test_reserved_stamps_lie_between_those_of_real_failures():
    ties, before, after = Ties(), QueuedPodInfo(pod("before"), 0), QueuedPodInfo(pod("after"), 0)
    ties.entity_failed(before)
    first = ties.reserve_stamps(3)
    ties.entity_failed(after)
    assert (before.stamp, first, after.stamp) == (1, 2, 5)
