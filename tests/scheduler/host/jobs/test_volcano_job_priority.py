"""A Volcano Job's ``priorityClassName`` may change. Its group gets the new class, and existing pods keep theirs."""

import pytest

from gangsched import GangschedError
from tests.scheduler.host.running import evict, ran, then, uids
from tests.scheduler.why.manifests import (
    GPU,
    VOLCANO,
    conf,
    node,
    obj,
    priority_class,
    queue,
    template,
    vcjob,
    with_meta,
)

POLITE = {**priority_class("polite", 7), "preemptionPolicy": "Never"}
CLUSTER = node("n"), priority_class("low", 1), priority_class("mid", 5), priority_class("high", 9), POLITE
PREEMPTS = conf("allocate, preempt", "predicates")


def train(priority, name="train", gpus=4, **spec):
    return vcjob(name, 2, template(gpus), priorityClassName=priority, **spec)


def running(engine):
    return sorted({key.removeprefix("default/").partition("-")[0] for key in engine.bindings})


def classes(engine):
    return [pod.priority_class_name for pod in engine.cluster.pods.values() if pod.name.startswith("train-")]


@pytest.mark.parametrize(("priority", "first"), [("low", "rival"), ("high", "train")])
def test_a_promoted_job_passes_the_line(priority, first):
    engine = then(ran(*CLUSTER, train("low", "old")), train("low"), train("mid", "rival"))
    then(engine, train(priority)).finish("old")
    engine.run()
    assert running(engine) == [first]


def test_a_running_job_keeps_its_pods_through_a_new_class_and_a_later_label():
    engine = ran(*CLUSTER, train("low"))
    before = uids(engine)
    for update in (train("high"), with_meta(train("high"), labels={"team": "a"})):
        then(engine, update)
        assert (uids(engine), classes(engine)) == (before, ["low", "low"])
        assert [group.priority_class_name for group in engine.cluster.groups.values()] == ["high"]


@pytest.mark.parametrize("later", [[], [with_meta(train("high"), labels={"team": "a"})]], ids=["at once", "updated"])
def test_a_restarted_pod_gets_the_new_class(later):
    engine = then(then(ran(*CLUSTER, train("low")), train("high")), *later)
    evict(engine, "train-worker-0")
    engine.run()
    assert sorted(classes(engine)) == ["high", "low"]


@pytest.mark.parametrize(("first_class", "expected"), [("polite", ["old"]), ("low", ["old", "train"])])
def test_a_promoted_job_preempts_unless_its_pods_have_a_class_that_never_does(first_class, expected):
    engine = then(ran(*CLUSTER, train("mid", "old", minAvailable=1), config=PREEMPTS), train(first_class, gpus=2))
    assert running(engine) == ["old"]
    assert running(then(engine, train("high", gpus=2))) == expected


def test_pods_that_wait_for_admission_get_the_new_class():
    engine = then(ran(*CLUSTER, train("low", "old")), train("polite"))
    assert not any(key.startswith("default/train-") for key in engine.core.world.pods)
    assert classes(then(engine, train("high"))) == ["high", "high"]


def test_a_new_class_brings_no_new_template():
    engine = ran(*CLUSTER, train("low"))
    with pytest.raises(GangschedError, match="its pod template cannot change"):
        engine.apply(train("high", gpus=2))


def test_the_class_of_volcanos_podgroup_may_change_too():
    def group(priority):
        return obj(VOLCANO, "PodGroup", "g", spec={"minMember": 1, "priorityClassName": priority})

    engine = then(ran(*CLUSTER, group("low")), group("polite"))
    assert [each.priority_class_name for each in engine.cluster.groups.values()] == ["polite"]


def effects(engine, change):
    document = engine.whatif(add=change).document()
    return {kind: [row["job"] for row in document[kind]] for kind in ("starts", "evicted", "deleted") if document[kind]}


def test_whatif_lets_a_promoted_job_run_on():
    engine = then(ran(*CLUSTER, train("low")), train("high", "rival"))
    assert effects(engine, train("mid")) == {}


@pytest.mark.parametrize(
    "change",
    [train("mid", queue="other"), train("mid", gpus=2)],
    ids=["another queue", "another template"],
)
def test_whatif_submits_a_job_again_if_more_than_its_class_changes(change):
    engine = then(ran(*CLUSTER, queue("other", capability={GPU: 4}), train("low")), train("high", "rival"))
    assert "again" in str(engine.whatif(add=change))


def test_an_empty_class_is_no_edit_so_whatif_is_about_the_next_run():
    engine = then(ran(*CLUSTER, vcjob("train", 2, template(4))), train("high", "rival"))
    assert effects(engine, train("")) == effects(engine, vcjob("train", 2, template(4))) != {}
