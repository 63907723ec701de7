"""Which pod an event is about if several have had its name, and which workload a pod that is gone belonged to."""

import pytest

from gangsched import Engine
from tests.scheduler.why.loss_records import (
    LOST,
    MARKED,
    PREEMPTED,
    at,
    cluster,
    condition,
    ended,
    event,
    failed,
    happened,
    member,
    of_job,
    train,
    undated,
)
from tests.scheduler.why.manifests import dumped, node, obj, owned_by, pod, template, vcjob

JOBSET = "jobset.x-k8s.io/v1alpha2"


def placed(uid, on, clock):
    return event("Scheduled", f"Successfully assigned default/{LOST} to {on}", clock, uid=uid)


def preempted(name):
    return event("Preempted", PREEMPTED["message"], name=name)


def nodes_of_tainted(*records):
    """The taint manager's event of 10:50:00 has no uid."""
    found = happened(dumped(train(backoffLimit=6), active=1, failed=1), member("train-bbbbb"), *records, MARKED)
    return [loss.node for loss in found.losses if loss.cause == "taint"]


FIRST = placed("first", "a", "10:00:00")


@pytest.mark.parametrize(
    ("records", "nodes"),
    [
        ([FIRST, placed("second", "b", "10:20:00")], ["b"]),
        ([FIRST, placed("second", "b", "10:50:00")], ["b"]),
        ([FIRST, placed("second", "b", "10:50:01")], ["a"]),
        ([FIRST, placed(LOST, "b", "10:20:00"), member(on="b", clock="10:20:00", phase="Failed")], ["b"]),
        ([FIRST, placed(LOST, "b", "10:51:00"), member(on="b", clock="10:51:00", phase="Failed")], ["a"]),
        ([FIRST, member(clock="10:50:00")], ["a"]),
        ([FIRST, member(clock="10:49:59")], []),
        (
            [
                FIRST,
                placed(LOST, "n", "10:50:00"),
                member(clock="10:50:00", containerStatuses=[{"name": "main", "restartCount": 1}]),
            ],
            ["a"],
        ),
        ([event("Killing", "Stopping container main", "10:50:01", uid="old", source={"host": "a"})], ["a"]),
        (
            [
                event("Killing", "Stopping container main", "10:10:00", uid="first", source={"host": "a"}),
                event("Killing", "Stopping container main", "10:50:01", uid="second", source={"host": "b"}),
            ],
            ["b"],
        ),
    ],
    ids=[
        "the later of two",
        "placed in that second",
        "placed after it",
        "the later one has failed",
        "one that has failed came after it",
        "the present one came after it",
        "the present one, which still runs",
        "the present one came after it, and has restarted",
        "its binding has expired",
        "both bindings have expired",
    ],
)
def test_an_event_without_a_uid_is_about_the_pod_that_had_the_name_at_its_time(records, nodes):
    assert nodes_of_tainted(*records) == nodes


@pytest.mark.parametrize(
    ("present", "causes"),
    [
        (member(phase="Running"), ["preemption"]),
        (member(phase="Failed", containerStatuses=ended(code=1)), ["preemption", "exit"]),
    ],
)
def test_the_loss_of_an_earlier_pod_of_the_same_name_counts(present, causes):
    earlier = event("Preempted", PREEMPTED["message"], "10:00:00", uid="earlier")
    found = happened(dumped(train(backoffLimit=6), active=1), member("train-bbbbb"), present, earlier)
    assert [loss.cause for loss in found.losses] == causes


def test_an_event_without_a_uid_or_a_time_is_not_given_to_a_pod_that_was_placed():
    found = happened(failed(), FIRST, dumped(node("a")), undated(MARKED))
    assert [(loss.cause, loss.node) for loss in found.losses] == [("taint", "")]


def test_a_pod_that_has_succeeded_was_not_lost():
    assert happened(dumped(train(), active=1), member("train-bbbbb"), member(phase="Succeeded"), PREEMPTED) is None


@pytest.mark.parametrize(
    ("name", "of_pod", "is_its"),
    [
        ("train", "train-x7k2p", True),
        ("train", "train-other", False),  # a generated suffix has no vowel
        ("train", "trainx7k2p", False),
        ("train", "train-big-x7k2p", False),
        ("t" * 57, f"{'t' * 57}-x7k2p", True),
        ("t" * 60, f"{'t' * 58}x7k2p", True),  # the API server cuts a long prefix
    ],
)
def test_a_pod_that_is_gone_belongs_to_the_job_that_generates_its_name(name, of_pod, is_its):
    assert happened(failed(name=name), preempted(of_pod), name=name).cause == ("preemption" if is_its else None)


def test_pods_with_fixed_names_are_no_siblings_for_a_common_beginning():
    assert happened(dumped(train(), active=1), member("trainbbbbb"), preempted("trainccccc")) is None


def test_a_suspended_job_is_found_by_the_names_of_the_pods_that_it_had():
    assert happened(dumped(train(suspend=True), ready=0), PREEMPTED).cause == "preemption"


def test_the_event_of_its_creator_gives_a_pod_of_any_name_to_the_job():
    found = happened(failed(), preempted("odd"), of_job("SuccessfulCreate", "Created pod: odd", "10:00:00"))
    assert (found.cause, found.rule) == ("preemption", "backoffLimit")


def test_the_owner_of_a_failed_pod_outranks_the_creator_of_a_namesake():
    of_other = event("SuccessfulCreate", f"Created pod: {LOST}", "09:00:00", "other", "Job")
    assert happened(failed(), member(phase="Failed", containerStatuses=ended(code=1)), of_other).cause == "exit"


def test_a_failed_pod_is_judged_by_its_own_labels():
    def of_index(name, index, **status):
        manifest = member(name, **status)
        manifest["metadata"]["labels"] = {"batch.kubernetes.io/job-completion-index": index}
        return manifest

    manifest = failed(
        "FailedIndexes", backoffLimit=None, backoffLimitPerIndex=0, completionMode="Indexed", completions=4
    )
    found = happened(manifest, of_index("odd", "3", phase="Failed", containerStatuses=ended(code=1)))
    assert found.reaction == "Index 3 is not tried again, so the Job fails once its other indexes have ended."


def test_a_pod_of_a_job_that_the_input_lacks_gets_no_rule():
    found = happened(member("train-bbbbb"), PREEMPTED)
    assert (found.cause, found.rule, found.reaction) == ("preemption", "", "")


def test_a_volcano_job_without_policies_names_no_rule():
    meta = {**owned_by("batch.volcano.sh/v1alpha1", "Job", "v"), "annotations": {"volcano.sh/job-name": "v"}}
    running = dumped(vcjob("v", 1, template(0)), state={"phase": "Running"})
    new = dumped(pod("v-worker-0", 0, meta=meta, nodeName="n"), phase="Running")
    found = happened(running, new, event("Preempted", PREEMPTED["message"], name="v-worker-0", uid="old"), name="v")
    assert (found.cause, found.rule, found.reaction) == ("preemption", "", "")


def job_set(**status):
    jobs = [{"name": "w", "template": {"spec": train()["spec"]}}]
    return dumped(
        obj(JOBSET, "JobSet", "s", spec={"replicatedJobs": jobs, "failurePolicy": {"maxRestarts": 2}}), **status
    )


def test_the_highest_workload_rules_on_a_loss_and_is_the_one_that_is_listed():
    child = failed(name="s-w-0")
    child["metadata"] |= owned_by(JOBSET, "JobSet", "s")
    parent = job_set(conditions=[condition("Failed", "ReachedMaxRestarts")], restarts=2, restartsCountTowardsMax=2)
    lost = member("odd", "s-w-0", phase="Failed", containerStatuses=ended(code=1))
    lost["metadata"]["labels"] = {"jobset.sigs.k8s.io/replicatedjob-name": "w"}
    [answer] = cluster(parent, child, lost).recent_failures()
    assert (answer.job, answer.happened.rule, answer.happened.time) == (
        "jobset/default/s",
        "maxRestarts",
        at("10:50:01"),
    )


def test_a_job_set_that_runs_on_is_judged_without_its_jobs():
    found = happened(job_set(restarts=1), preempted("s-w-0-0-x7k2p"), name="s")
    assert found.lines()[1] == (
        "Then (failurePolicy: RestartJobSet): The Job has lost more pods than its backoffLimit of 0."
        " The failurePolicy then restarts all Jobs."
    )


@pytest.mark.parametrize(("lost", "is_its"), [("train-0", True), ("train-1", False), ("train-other", False)])
def test_without_its_workload_a_pod_with_a_fixed_name_is_known_only_by_its_replacement(lost, is_its):
    earlier = event("Preempted", PREEMPTED["message"], name=lost, uid="earlier")
    assert (happened(member("train-0"), member("train-bbbbb"), earlier) is not None) == is_its


def test_a_new_pod_does_not_inherit_the_eviction_of_a_pod_with_its_name():
    engine = Engine()
    engine.apply(node("n"), pod("low"))
    engine.run()
    engine.apply(pod("high", priority=9))
    engine.run()
    assert [loss.cause for loss in engine.why("pod/low").happened.losses] == ["preemption"]
    engine.apply(pod("low"))
    assert engine.why("pod/low").happened is None
