"""The last pods of a gang wait, because kube-scheduler does not count those that have succeeded."""

import pytest

from gangsched_framework.durations import DURATION
from tests.scheduler.why.manifests import dumped, job, loaded, node, owned_by, template, with_change, with_meta
from tests.scheduler.why.readings import composite, members, pod_group, volcano_group, volcano_pods
from tests.scheduler.why.situations import kinds

SHORT = "needs 3 pods and has 1; 2 missing."
NOT_COUNTED = f"{SHORT} Its pods that have succeeded no longer count."
IN_GROUP = template(1, schedulingGroup={"podGroupName": "g"})


def after_first_pods(*manifests, by_duration=False):
    engine = loaded(node("n"), *manifests, finish_by_duration=by_duration)
    engine.run()
    for pod in list(engine.bindings):
        engine.finish(pod)
    engine.run()
    return engine


def change_to_minimum_of_one(engine):
    answer = engine.why("job/j")
    assert (answer.cause, answer.summary) == ("quorum", NOT_COUNTED)
    assert [(each.kind, each.count) for each in answer.remedies] == [("lower-minimum", 1)]
    return answer.document()["remedies"][0]["change"]


@pytest.mark.parametrize("by_duration", [False, True])
@pytest.mark.parametrize("gang", [{}, {"minCount": 3}])
def test_a_minimum_of_one_starts_the_last_pod_of_a_job(by_duration, gang):
    timed = template(1, meta={"annotations": {DURATION: "1h"}})
    written = job("j", 3, timed, completions=7 if by_duration else 4, scheduling={"schedulingPolicy": {"gang": gang}})
    engine = after_first_pods(written, by_duration=by_duration)
    edited, _ = with_change([written], None, change_to_minimum_of_one(engine))
    engine.apply(edited)
    engine.run_until(engine.now + 60 * 10**9)
    assert len(engine.bindings) == 1


def test_the_last_pod_is_blamed_before_an_optional_child_without_pods():
    tree = [composite("top", 1), pod_group("g", 3, "top"), pod_group("spare", 1, "top")]
    engine = after_first_pods(*tree, job("j", 3, IN_GROUP, completions=4, scheduling=None))
    answer = engine.why("job/j")
    assert answer.summary == f"child g {NOT_COUNTED}"
    answer.remedies[0].apply(engine)
    engine.run()
    assert len(engine.bindings) == 1


def dump(*, listed, counted, phase="Succeeded", completions=4):
    """A Job whose last pod waits. Of the pods that have ended, some are ``listed`` or ``counted`` in its status."""
    ended = [dumped(each, phase=phase) for each in members("g", *[1] * listed, nodeName="n")]
    waiting = dumped(members("g", 1, first=3)[0], phase="Pending")
    pods = [with_meta(each, **owned_by("batch/v1", "Job", "j")) for each in (*ended, waiting)]
    owner = dumped(job("j", 3, IN_GROUP, completions=completions, scheduling=None), active=1, succeeded=counted)
    return [node("n"), dumped(pod_group("g", 3)), *([owner] if counted else []), *pods]


@pytest.mark.parametrize("listed", [0, 3])
def test_a_minimum_of_one_starts_the_last_pod_of_a_dumped_job(listed):
    manifests = dump(listed=listed, counted=3)
    edited, _ = with_change(manifests, None, change_to_minimum_of_one(loaded(*manifests)))
    engine = loaded(*edited)
    engine.run()
    assert list(engine.bindings) == ["default/g-3"]


@pytest.mark.parametrize(
    ("listed", "phase", "summary"), [(2, "Succeeded", NOT_COUNTED), (1, "Succeeded", SHORT), (2, "Failed", SHORT)]
)
def test_the_pods_that_have_succeeded_must_explain_all_that_are_missing(listed, phase, summary):
    assert loaded(*dump(listed=listed, counted=0, phase=phase)).why("podgroup/g").summary == summary


@pytest.mark.parametrize("later", [job("narrow", 1, IN_GROUP, scheduling=None), members("g", 1)])
def test_a_narrow_job_or_a_bare_pod_in_a_used_group_may_still_get_more_pods(later):
    engine = after_first_pods(pod_group("g", 3), job("j", 3, IN_GROUP, scheduling=None))
    engine.apply(later)
    assert "add-members" in kinds(engine.why("podgroup/g"))


def test_volcano_counts_the_pods_that_have_succeeded():
    done = [dumped(each, phase="Succeeded") for each in volcano_pods("g", 1, nodeName="n")]
    engine = loaded(node("n"), volcano_group("g", 3), *done, *volcano_pods("g", 1, first=1))
    assert engine.why("podgroup/g").summary == "needs 3 pods and has 2; 1 missing."


def test_a_job_with_work_for_another_whole_gang_keeps_its_minimum():
    answer = loaded(*dump(listed=0, counted=3, completions=6)).why("job/j")
    assert "succeeded" not in answer.summary
    assert "lower-minimum" not in kinds(answer)


def test_a_sibling_that_lacks_fewer_pods_keeps_its_remedy():
    tree = [composite("top", 1), pod_group("g", 3, "top"), pod_group("near", 2, "top"), *members("near", 1)]
    answer = after_first_pods(*tree, job("j", 3, IN_GROUP, completions=4, scheduling=None)).why("podgroup/near")
    assert "child near needs 2 pods and has 1" in answer.summary
    assert "add-members" in kinds(answer)
