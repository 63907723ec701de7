"""Jobs that evict each other for ever: the answer says so, and no remedy starts such a loop."""

import pytest

from tests.scheduler.why.manifests import loaded, node, pod, queue, template, vcjob

# Without these checks, proportion lets a victim take its node again before its preemptor does.
LAX = dict.fromkeys(("enabledOverused", "enablePreemptive", "enabledAllocatable", "enableQueueOrder"), False)
FIRST = [{"name": name} for name in ("priority", "conformance", "predicates")]
WITHOUT_RECLAIM = {"actions": "allocate", "tiers": [{"plugins": FIRST}, {"plugins": [{"name": "proportion", **LAX}]}]}


def on(name):
    return {"nodeSelector": {"kubernetes.io/hostname": name}}


@pytest.mark.parametrize(("others_would_loop", "offers_reclaim"), [(False, True), (True, False)])
def test_reclaim_is_offered_only_if_it_starts_no_loop(others_would_loop, offers_reclaim):
    in_blue = {"annotations": {"scheduling.volcano.sh/queue-name": "blue"}}
    bare = pod("bare", meta=in_blue, schedulerName="volcano", **on("a"))
    returning = vcjob("old", 1, template(**on("b")), queue="blue")
    engine = loaded(node("a"), node("b"), queue("red"), queue("blue"), bare, returning, config=WITHOUT_RECLAIM)
    engine.run()
    engine.apply(vcjob("mine", 1, template(**on("a")), queue="red"))
    if others_would_loop:
        engine.apply(vcjob("rival", 1, template(**on("b")), queue="red"))

    remedies = engine.why("mine").remedies

    assert any("reclaim" in remedy.text for remedy in remedies) == offers_reclaim


def test_only_the_jobs_of_a_loop_have_it_as_their_cause():
    config = {"actions": "allocate, reclaim", "tiers": [{"plugins": FIRST}]}
    rivals = vcjob("x", 1, queue="blue"), vcjob("y", 1, queue="red")
    bystander, *looping = loaded(node("a"), queue("red"), queue("blue"), *rivals, pod("p", 9), config=config).why()
    assert (bystander.cause, {each.cause for each in looping}) == ("pod-too-large", {"eviction-loop"})
    assert looping[-1].details == (
        "These pods are evicted each time: default/x-worker-0.",
        "Volcano does not reserve the freed capacity for a preemptor,"
        " and the next session serves the victim's job first.",
    )
