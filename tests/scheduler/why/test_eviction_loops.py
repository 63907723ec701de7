"""A remedy is not offered if it starts the job but makes other jobs evict each other."""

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
