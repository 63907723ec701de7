"""When the forecast lets a pod end, and whose end it names."""

import pytest

from gangsched.why import forecast as forecasting
from gangsched.why.remedies.proof import settled
from gangsched.why.state.cluster import Cluster
from gangsched_framework.durations import SECOND
from gangsched_framework.objects import QUEUE_NAME
from tests import kueue_manifests
from tests.scheduler.why.manifests import conf, dumped, job, loaded, node, obj, owned_by, pod, queue, quota, template
from tests.scheduler.why.readings import at, gang, profile, volcano_group, volcano_pods
from tests.scheduler.why.situations import kinds, plain, waiting

NO_END = "no running job has a known end"
STILL = "it still waits after all jobs with a known end have ended"
OF_OLD = owned_by("batch/v1", "Job", "old")


def lasting(**annotations):
    return {"annotations": {f"gangsched.dev/{name.replace('_', '-')}": value for name, value in annotations.items()}}


def timed(name, seconds, gpus=8, on="n"):
    return pod(name, gpus, meta=lasting(duration=f"{seconds}s"), nodeName=on)


def forecast(engine, name="p"):
    """The forecast of ``why``, without its search for remedies."""
    after_run = Cluster(settled(engine))
    _, (waiting_job,) = after_run.jobs.find(name, None)
    return forecasting.forecast(Cluster(engine), after_run, after_run.jobs.goal(waiting_job))


def outlook(*manifests):
    found = forecast(loaded(node("n"), *manifests))
    return found.reason or found.starts_in_seconds


def since(clock, name="old", gpus=8, meta=None, **spec):
    return dumped(pod(name, gpus, meta=meta, nodeName="n", **spec), phase="Running", startTime=at(clock))


NOON = since("12:00:00", "clock", 0)


@pytest.mark.parametrize(
    ("annotations", "spec", "expected"),
    [
        ({}, {}, NO_END),
        ({"duration": "90s"}, {}, 30),
        ({"duration": "90500ms"}, {}, 30.5),
        ({"duration": "90s", "time_limit": "70s"}, {}, 30),
        ({"time_limit": "70s"}, {}, 10),
        ({"time_limit": "60s"}, {}, 0),
        ({"time_limit": "59s"}, {}, NO_END),
        ({}, {"activeDeadlineSeconds": 80}, 20),
        ({"duration": "90s"}, {"activeDeadlineSeconds": 80}, 20),
        ({"duration": "90s"}, {"activeDeadlineSeconds": 100}, 30),
    ],
)
def test_a_pod_that_has_run_for_a_minute_ends_by_its_duration_limit_or_deadline(annotations, spec, expected):
    assert outlook(NOON, since("11:59:00", meta=lasting(**annotations), **spec), waiting()) == expected


@pytest.mark.parametrize(
    ("spec", "status", "expected"),
    [
        ({}, {}, 30),
        ({"completions": 2}, {}, NO_END),
        ({"completions": 2, "parallelism": None}, {}, NO_END),
        ({"completions": 3}, {"succeeded": 2}, 30),
        ({"completions": 2, "activeDeadlineSeconds": 300}, {}, 180),
        ({"activeDeadlineSeconds": 130}, {}, 10),
    ],
)
def test_a_dumped_job_with_further_completions_ends_only_at_its_deadline(spec, status, expected):
    owner = dumped(plain("old", **spec), active=1, startTime=at("11:58:00"), **status)
    assert outlook(NOON, owner, since("11:59:00", meta=OF_OLD | lasting(duration="90s")), waiting()) == expected


@pytest.mark.parametrize("passed", [0, 30], ids=["in its first completion", "in its second completion"])
def test_an_applied_job_runs_its_further_completions_and_then_ends(passed):
    array = plain("array", 1, template(meta=lasting(duration="20s"), priority=10), completions=3)
    engine = loaded(node("n"), node("m"), timed("long", 100, on="m"), array, pod("p"), finish_by_duration=True)
    engine.run_until(passed * SECOND)
    found = forecast(engine)
    assert (found.starts_in_seconds, found.after) == (3 * 20 - passed, ("job/default/array",))


@pytest.mark.parametrize(("spec", "expected"), [({}, 60), ({"activeDeadlineSeconds": 50}, 50)])
def test_an_applied_job_with_further_completions_ends_with_the_last_one_or_at_its_deadline(spec, expected):
    array = plain("array", 1, template(meta=lasting(duration="20s"), priority=10), completions=3, **spec)
    assert outlook(array, pod("p")) == expected


def test_a_job_that_still_runs_further_completions_is_not_said_to_have_ended():
    array = plain("array", 1, template(meta=lasting(duration="20s"), priority=10), completions=9)
    found = forecast(loaded(node("n"), node("m"), timed("long", 100, on="m"), array, pod("p")))
    assert found.after == ("job/default/array", "pod/default/long")  # both end at once, so the younger is first
    assert found.text().endswith("1m 40s, after the end of some pods of job/default/array, pod/default/long.")


@pytest.mark.parametrize(("deadline", "expected"), [(19, 7 * 19), (20, 60)])
def test_a_pod_that_fails_at_its_own_deadline_is_no_completion(deadline, expected):
    each = template(meta=lasting(duration="20s"), priority=10, activeDeadlineSeconds=deadline)
    assert outlook(plain("array", 1, each, completions=3), pod("p")) == expected


@pytest.mark.parametrize(("limit", "expected"), [({}, 60), ({"activeDeadlineSeconds": 10}, 10)])
def test_a_job_set_runs_further_completions_unless_one_of_its_jobs_has_a_deadline(limit, expected):
    each = template(4, meta=lasting(duration="20s"), priority=10)
    specs = {"once": plain("once", 1, each, **limit), "array": plain("array", 1, each, completions=3)}
    children = [{"name": name, "template": {"spec": child["spec"]}} for name, child in specs.items()]
    assert (
        outlook(obj("jobset.x-k8s.io/v1alpha2", "JobSet", "set", spec={"replicatedJobs": children}), pod("p"))
        == expected
    )


@pytest.mark.parametrize(
    ("completions", "meta", "other", "is_doubtful"),
    [
        (3, lasting(duration="90s"), lasting(duration="100s"), True),
        (1, lasting(duration="90s"), lasting(duration="100s"), False),
        (3, {}, lasting(duration="100s"), False),
        (3, lasting(duration="90s"), {}, False),
    ],
    ids=["later completions", "last completion", "no known run time", "no forecast"],
)
def test_the_answer_names_a_job_whose_later_completions_are_not_forecast(completions, meta, other, is_doubtful):
    owner = dumped(plain("old", 1, template(4, meta=meta), completions=completions), active=1)
    running = since("11:59:00", "old-x7k2p", 4, OF_OLD | meta), since("12:00:00", "other", 4, other)
    details = loaded(node("n"), owner, *running, dumped(pod("p", 4))).why("p").details
    doubt = (
        "The forecast does not run the later completions of job/default/old, so the real start may be earlier or later."
    )
    assert (doubt in details) == is_doubtful


@pytest.mark.parametrize(("deadline", "expected"), [(99, 100), (100, 100), (130, 130)])
def test_a_waiting_job_ahead_is_gone_after_its_deadline(deadline, expected):
    rival = plain("ahead", activeDeadlineSeconds=deadline)
    answer = loaded(node("n"), timed("long", 100, 4), rival, pod("p")).why("p")
    assert (answer.forecast.starts_in_seconds, doubts(answer)) == (expected, [])


def doubts(answer):
    return [line.partition(", ")[0] for line in answer.details if line.startswith("The forecast")]


def behind_in_kueue(rival):
    """The answer for a job that Kueue holds behind ``rival``, which itself waits for a job of 100 s."""
    running, mine = kueue_manifests.job("run", "x", gpus=8, seconds=100), kueue_manifests.job("p", "x", gpus=4)
    cluster = kueue_manifests.node(), kueue_manifests.flavor(), *kueue_manifests.queue("x", 8)
    return loaded(*cluster, running, rival, mine).why("p")


@pytest.mark.parametrize(("deadline", "expected"), [(50, 130), (20, 120)])
def test_a_deadline_counts_from_the_admission_by_kueue(deadline, expected):
    answer = behind_in_kueue(kueue_manifests.job("rival", "x", gpus=8, seconds=30, activeDeadlineSeconds=deadline))
    assert (answer.forecast.starts_in_seconds, doubts(answer)) == (expected, [])


def test_pods_that_fail_at_their_deadline_keep_the_quota_until_their_job_fails():
    rival = kueue_manifests.job("rival", "x", gpus=8, seconds=30, completions=3, backoffLimit=1)
    rival["spec"]["template"]["spec"]["activeDeadlineSeconds"] = 10
    answer = behind_in_kueue(rival)
    assert (answer.forecast.starts_in_seconds, doubts(answer)) == (120, [])


@pytest.mark.parametrize(("held", "expected"), [(4, 10), (8, 100)], ids=["one pod runs", "no pod runs"])
def test_a_waiting_pod_takes_the_place_of_its_own_jobs_pod_that_reaches_its_deadline(held, expected):
    mine = plain("p", 2, template(4, meta=lasting(duration="30s"), activeDeadlineSeconds=10), completions=6)
    assert outlook(timed("long", 100, held), mine) == expected


def test_a_manifest_on_top_of_a_dump_does_not_repeat_the_completions_of_the_dump():
    meta = lasting(duration="90s")
    array = plain("old", 1, template(meta=meta), completions=3)
    owner = dumped(plain("old", 1, template(meta=meta), completions=3), active=1, succeeded=2, startTime=at("11:56:00"))
    engine = loaded(node("n"), NOON, owner, since("11:59:00", "old-x7k2p", meta=OF_OLD | meta), waiting())
    engine.apply(array)
    assert forecast(engine).reason == NO_END


def test_the_deadline_of_a_run_policy_counts():
    roles = {"Worker": {"replicas": 1, "template": template()}}
    old = obj(
        "kubeflow.org/v1", "TFJob", "old", spec={"tfReplicaSpecs": roles, "runPolicy": {"activeDeadlineSeconds": 45}}
    )
    assert outlook(old, pod("p")) == 45


@pytest.mark.parametrize(
    ("deadline", "expected"), [(10, "its own activeDeadlineSeconds passes before it would start"), (11, 10)]
)
def test_a_job_does_not_start_at_or_after_its_own_deadline(deadline, expected):
    assert outlook(timed("old", 10), plain("p", activeDeadlineSeconds=deadline)) == expected


@pytest.mark.parametrize(("deleted", "expected"), [("11:59:00", 0), ("11:58:59", NO_END)])
def test_a_pod_is_stuck_a_minute_after_its_grace_period(deleted, expected):
    assert outlook(NOON, since("11:00:00", meta={"deletionTimestamp": at(deleted)}), waiting()) == expected


def test_a_start_needs_the_end_of_every_pod_in_its_way():
    assert outlook(timed("a", 10, 4), pod("b", 4, nodeName="n"), pod("p")) == STILL


def test_a_pod_of_the_dump_that_only_the_model_starts_runs_from_now():
    first = waiting("first", meta=lasting(duration="5s"), priority=9)
    engine = loaded(node("n"), NOON, first, waiting())
    engine.advance(100)
    assert forecast(engine).starts_in_seconds == 5


def test_a_job_ahead_runs_first():
    assert outlook(timed("old", 10), pod("first", meta=lasting(duration="5s")), pod("p")) == 15


def test_a_group_with_a_duration_ends_as_a_whole():
    group, *pods = gang(4, 4, name="old", nodeName="n")
    group["metadata"] |= lasting(duration="20s")
    assert outlook(group, *pods, pod("p")) == 20


def test_the_forecast_gives_up_after_its_limit_of_cycles(monkeypatch):
    monkeypatch.setattr(forecasting, "MAX_CYCLES", 3)
    ahead = (pod(name, meta=lasting(duration="5s"), priority=9) for name in "abcd")
    assert outlook(*ahead, pod("p")) == "it does not start within 3 scheduling cycles"


def test_the_jobs_on_its_own_nodes_are_named_with_the_last_to_end_first():
    others = timed("a", 10, 4), timed("b", 30, 4), timed("elsewhere", 20, 4, "small")
    found = forecast(loaded(node("n"), node("small", 4), *others, pod("p")))
    assert (found.starts_in_seconds, found.after) == (30, ("pod/default/b", "pod/default/a"))


@pytest.mark.parametrize("first_on", ["small", "n"])
def test_the_jobs_that_free_a_quota_are_named_wherever_they_ran(first_on):
    others = timed("a", 10, 2, first_on), timed("b", 30, 2, "small")
    found = forecast(loaded(node("n"), node("small", 4), quota(8), *others, job("p", 1)))
    assert (found.starts_in_seconds, found.after) == (30, ("pod/default/b", "pod/default/a"))


@pytest.mark.parametrize(
    ("spec", "ends"), [({}, False), ({"activeDeadlineSeconds": 60}, True), ({"meta": lasting(time_limit="1h")}, True)]
)
def test_a_pod_that_always_restarts_is_waited_for_only_with_a_known_end(spec, ends):
    answer = loaded(node("n"), pod("old", nodeName="n", restartPolicy="Always", **spec), pod("p")).why("p")
    assert ("wait-for-jobs" in kinds(answer)) == ends


def test_a_second_dump_has_its_times_shifted_to_the_engines_clock():
    engine = loaded(node("n"), node("m"), NOON, pod("kept", meta=lasting(duration="1000s"), nodeName="m"))
    engine.advance(100)
    owner = dumped(plain("old", activeDeadlineSeconds=300), active=1, startTime=at("11:58:00"))
    engine.apply(owner, since("11:59:00", meta=OF_OLD), waiting())
    assert engine.why("p").forecast.starts_in_seconds == 80


def test_a_start_counts_from_the_engines_present():
    engine = loaded(node("n"), pod("old", meta=lasting(duration="50s")))
    engine.run_ready()
    engine.advance(20)
    engine.apply(pod("p"))
    assert repr(engine.why("p").forecast.starts_in_seconds) == "30"


# --- the place in line ----------------------------------------------------------------------------------------------


def place(engine, name):
    found = forecast(engine, name)
    return found.queue, found.position, found.waiting


def test_a_job_stands_in_line_only_with_those_of_its_scheduler_and_queue():
    groups = (volcano_group(name, 1, queue=to) for name, to in {"x": "a", "y": "a", "z": "b"}.items())
    pods = (each for name in "xyz" for each in volcano_pods(name, 8))
    kube = pod("k", meta={"annotations": {QUEUE_NAME: "a"}}), pod("l")
    engine = loaded(node("n"), pod("old", nodeName="n"), queue("a"), queue("b"), *groups, *pods, *kube, config=conf())
    assert [place(engine, name) for name in "yzl"] == [("a", 2, 2), ("b", 1, 1), ("", 2, 2)]


def test_the_queues_of_volcano_have_their_own_lines_even_without_limits():
    jobs = (each for name in "ab" for each in (volcano_group(f"j{name}", 1, queue=name), *volcano_pods(f"j{name}", 9)))
    assert place(loaded(node("n"), queue("a"), queue("b"), *jobs, config=conf(second="predicates")), "jb") == (
        "b",
        1,
        1,
    )


def test_a_higher_priority_stands_ahead_and_a_gang_counts_once():
    rivals = pod("p"), *gang(8, 8), pod("urgent", priority=9, preemptionPolicy="Never")
    assert place(loaded(node("n"), pod("old", nodeName="n"), *rivals), "urgent") == ("", 1, 3)


def test_a_kube_profile_with_limits_has_a_line_for_each_queue():
    fair = profile(plugins={"queueSort": {"enabled": [{"name": "DRF"}, {"name": "Proportion"}]}})
    pods = (pod(name, meta={"annotations": {QUEUE_NAME: name}}) for name in "ab")
    engine = loaded(node("n"), pod("old", nodeName="n"), queue("a"), queue("b"), *pods, config=fair)
    assert place(engine, "pod/b") == ("b", 1, 1)


@pytest.mark.parametrize(
    ("own", "reason"),
    [
        (pod("p", 1), "it does not wait"),
        (pod("p", schedulingGates=[{"name": "x"}]), "the model cannot tell when this cause ends"),
        (pod("p", 9), "it fits no node, whichever jobs end"),
    ],
)
def test_a_job_that_waits_for_no_room_has_no_start(own, reason):
    assert loaded(node("n"), timed("old", 10, 1), own).why("p").forecast.reason == reason
