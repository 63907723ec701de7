"""What ``why`` and ``explain`` say of a gang that waits for its queue's share."""

from gangsched import make_pod, make_pod_group, make_queue
from tests.scheduler.built_gangs import engine_with, pods, with_copies


def two_teams(minimum):
    """Each queue deserves 4 GPUs, and has a gang of 7 pods."""
    objects = []
    for name in "ab":
        group = make_pod_group(name).min_count(minimum).in_queue(f"team-{name}").obj()
        objects += [make_queue(f"team-{name}").obj(), group, *pods(name, *range(7))]
    return engine_with(*objects, gpus=8, policy="proportion")


def without_loan():
    """Of 12 GPUs, team-a deserves 2 and team-b 8. Only 6 are free, so team-a gets no loan for its gang of 6."""
    objects = [make_pod("old").requests(gpu=6).node("n0").obj()]
    for name, size, weight in (("a", 6, 1), ("b", 9, 4)):
        group = make_pod_group(name).min_count(size).in_queue(f"team-{name}").obj()
        objects += [make_queue(f"team-{name}").weight(weight).obj(), group, *pods(name, *range(size))]
    return engine_with(*objects, gpus=12, policy="proportion")


def test_the_amount_is_that_of_the_whole_minimum(tmp_path):
    for each in with_copies(without_loan(), tmp_path):
        assert "6 would exceed deserved 2" in each.why("a").summary
        each.apply(make_queue("team-a").weight(9).obj())
        each.run()
        assert len(each.bindings) == 6


def test_a_job_that_has_its_minimum_counts_one_more_pod():
    engine = two_teams(minimum=2)
    engine.delete("b")
    engine.apply(make_pod_group("c").min_count(6).in_queue("team-b").obj(), pods("c", *range(6)))
    assert "5 would exceed deserved 4" in engine.why("a").summary


def test_explain_does_not_blame_a_plugin_that_has_let_the_gang_pass(tmp_path):
    for each in with_copies(without_loan(), tmp_path):
        explanation = each.explain("a-0")
        assert "0 attempts" in str(explanation)
        assert "rejected by" not in str(explanation)
        assert explanation.waiting.rejected_by == ("GangScheduling",)
