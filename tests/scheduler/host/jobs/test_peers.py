"""The pods of a training job work only while the job has the pods that it needs, with or without a gang."""

import pytest

from gangsched import Engine, replay_trace
from gangsched_framework.durations import SECOND, TIME_LIMIT
from tests.call_counts import calls_of
from tests.scheduler.host.running import at, lasting, ran, started
from tests.scheduler.replay.noted import but_never_started
from tests.scheduler.why.manifests import dumped, loaded, node, obj, pod, template, with_meta
from tests.training_manifests import dumped_kubeflow, job_set, kubeflow, replicated, role

TIMED = template(8, meta=lasting(100))
RETRIES = {"backoffLimit": 10}


def nodes(count):
    made = [node(f"n{index}") for index in range(count)]
    for each in made:
        each["status"]["allocatable"]["memory"] = "64Gi"  # for Ray's autoscaler
    return made


def workers(count, each=TIMED, spec=None, **run_policy):
    roles = {"Worker": role(count, each, restartPolicy="OnFailure")}
    return kubeflow("PyTorchJob", roles, spec=spec, **RETRIES, **run_policy)


def elastic(least):
    return {"elasticPolicy": {"minReplicas": least, "maxReplicas": 8}}


def ray_job(**cluster):
    group = {"groupName": "gpu", "replicas": 4, "minReplicas": 2, "maxReplicas": 4, "template": template(8)}
    cluster = {"headGroupSpec": {"template": template(0)}, "workerGroupSpecs": [group], **cluster}
    spec = {"submissionMode": "HTTPMode", "shutdownAfterJobFinishes": True, "rayClusterSpec": cluster}
    return obj("ray.io/v1", "RayJob", "j", lasting(100), spec=spec)


def state(engine):
    (key,) = engine.api_server.workloads.applied
    return engine.job_state(f"{key.partition('/')[0].lower()}/j")


def end_of(engine):
    """The second at which the job is complete, or None."""
    for second in range(engine.now // SECOND // 10 * 10 + 10, 1000, 10):
        if state(at(engine, second)) == "complete":
            return second
    return None


def replayed(*added, **options):
    return replay_trace([{"gangsched_trace": 1}, {"t": 0, "add": list(added)}], quiet=True, **options)


# --- who is needed ----------------------------------------------------------------------------------------------------

EVALUATED = {"Worker": role(2, TIMED), "Evaluator": role(1, template(8, nodeSelector={"no": "node"}))}
NEEDS = {
    "all pods": (workers(4), 4),
    "a duration on the job": (with_meta(workers(4, template(8)), **lasting(100)), 4),
    "minReplicas": (workers(4, spec=elastic(2)), 2),
    "minAvailable": (workers(4, schedulingPolicy={"minAvailable": 3}), 3),
    "no evaluator": (kubeflow("TFJob", EVALUATED, cleanPodPolicy="All"), 2),
    "dynamic workers": (kubeflow("TFJob", {"Worker": role(3, TIMED)}, spec={"enableDynamicWorker": True}), 1),
    "a launcher": (
        kubeflow("MPIJob", {"Launcher": role(1, template(0, meta=lasting(100))), "Worker": role(2, template(8))}),
        2,
    ),
    "all steps": (job_set(replicated("a", 1, TIMED), replicated("b", 2, TIMED)), 3),
    "NonIndexed": (job_set(replicated("a", 3, TIMED, {"completionMode": "NonIndexed"})), 1),
    "backoffLimitPerIndex": (job_set(replicated("a", 3, TIMED, {"backoffLimitPerIndex": 1})), 1),
    "waves": (job_set(replicated("a", 2, TIMED, {"completions": 3})), 1),
    "RayJob": (ray_job(), 4),
    "RayJob with autoscaling": (ray_job(enableInTreeAutoscaling=True), 2),
}


@pytest.mark.parametrize(("job", "needs"), NEEDS.values(), ids=NEEDS)
def test_a_job_ends_only_on_the_nodes_that_it_needs(job, needs):
    assert end_of(started(nodes(needs), job)) is not None
    assert end_of(started(nodes(needs - 1), job)) is None


def test_the_duration_counts_from_the_last_pod():
    engine = at(started(nodes(3), workers(4)), 50)
    engine.apply(node("late"))
    assert end_of(engine) == 150


def test_an_elastic_job_works_at_the_rate_of_its_running_pods():
    assert end_of(started(nodes(2), workers(4, spec=elastic(2)))) == 200


# --- losses and edits -------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("options", "end"), [({}, 160), ({"resumes": True}, 100)])
def test_an_eviction_costs_the_progress_of_all_pods(options, end):
    engine = at(started(nodes(2), workers(2), **options), 60)
    engine.evict("j-worker-1")
    assert end_of(engine) == end


def test_a_spare_pod_costs_no_progress():
    engine = at(started(nodes(3), workers(3, spec=elastic(2))), 60)
    engine.evict("j-worker-1")
    assert end_of(engine) == 100


def test_a_lower_minimum_lets_a_waiting_job_work():
    engine = at(started(nodes(2), workers(4, spec=elastic(3))), 50)
    engine.apply(workers(4, spec=elastic(2)))
    assert end_of(engine) == 250


def test_a_higher_minimum_only_pauses_the_job():
    engine = at(started(nodes(2), workers(4, spec=elastic(2))), 100)
    engine.apply(workers(4, spec=elastic(4)))
    at(engine, 300).apply(node("a"), node("b"))
    assert end_of(engine) == 350


def test_a_job_that_drops_its_waiting_pods_begins_to_work():
    engine = at(started(nodes(2), workers(3)), 50)
    engine.apply(workers(2))
    assert end_of(engine) == 150


def test_a_job_that_drops_a_running_pod_keeps_its_progress():
    engine = at(started(nodes(3), workers(3)), 50)
    engine.apply(workers(2))
    assert end_of(engine) == 100


def test_a_pod_that_has_succeeded_still_counts():
    short = template(8, meta=lasting(30))
    engine = at(started(nodes(2), job_set(replicated("a", 1, short), replicated("b", 1, TIMED))), 50)
    assert [end_of(each) for each in (engine.fork(), engine)] == [100, 100]


def test_a_waiting_job_takes_a_new_duration():
    engine = started(with_meta(workers(2, template(8)), **lasting(100)))
    engine.apply(with_meta(workers(2, template(8)), **lasting(200)), nodes(2))
    assert end_of(engine) == 200
    assert not any("new template" in warning for warning in engine.warnings)


def test_a_running_job_keeps_its_duration_and_a_warning_says_so():
    engine = at(started(nodes(2), with_meta(workers(2, template(8)), **lasting(100))), 50)
    engine.apply(with_meta(workers(2, template(8)), **lasting(200)))
    assert end_of(engine) == 100
    assert any("duration" in warning for warning in engine.warnings)


def test_a_new_duration_beside_a_new_template_leaves_the_pods_their_template():
    engine = started(with_meta(workers(2, template(8)), **lasting(100)))
    engine.apply(with_meta(workers(2, template(16)), **lasting(200)), nodes(2))
    assert end_of(engine) == 200
    assert any("new template" in warning for warning in engine.warnings)


# --- warnings ---------------------------------------------------------------------------------------------------------


def warnings_of(route, *added):
    if route == "replay":
        return but_never_started(replayed(*added, operator_gangs="never").summary.get("warnings", []))
    return ran(*added, finish_by_duration=True, operator_gangs="never").warnings


@pytest.mark.parametrize("route", ["replay", "engine"])
def test_the_deadlock_of_a_job_set_names_the_way_out(route):
    def trials(**job):
        return job_set(replicated("trial", 1, TIMED, job, replicas=3))

    (warning,) = warnings_of(route, *nodes(2), trials())
    assert "completionMode: NonIndexed" in warning
    assert warnings_of(route, *nodes(2), trials(completionMode="NonIndexed")) == []
    assert end_of(started(nodes(2), trials(completionMode="NonIndexed"))) == 200


@pytest.mark.parametrize("route", ["replay", "engine"])
def test_the_deadlock_of_another_kind_has_no_such_advice(route):
    (warning,) = warnings_of(route, *nodes(2), workers(3))
    assert "holds" in warning
    assert "NonIndexed" not in warning


def test_a_job_whose_pods_have_yet_to_be_tried_is_not_stuck():
    engine = Engine(finish_by_duration=True, operator_gangs="never")
    engine.apply(nodes(2), workers(2))
    engine.step()
    assert (len(engine.bindings), engine.warnings) == (1, [])


# --- why --------------------------------------------------------------------------------------------------------------


def dump_with(job, *places):
    return dumped_kubeflow(job, [("Worker", index, place) for index, place in enumerate(places)])


def start_of_next(*objects):
    engine = loaded(*objects)
    engine.run()
    engine.apply(pod("next"))
    return engine.why("next").forecast.starts_in_seconds


def with_annotations(objects, annotations):
    return [with_meta(each, annotations=annotations) if each["kind"] == "Pod" else each for each in objects]


ENDS = pytest.mark.parametrize("end", [lasting(100)["annotations"], {TIME_LIMIT: "100s"}], ids=["duration", "limit"])


@ENDS
@pytest.mark.parametrize(("places", "start"), [(("n0", "n1"), 100), (("n0", "n1", ""), None)])
def test_a_forecast_ends_a_dumped_job_only_if_it_has_its_pods(end, places, start):
    job = with_annotations(dump_with(workers(len(places)), *places), end)
    assert start_of_next(*nodes(2), *job) == pytest.approx(start, abs=11)


@ENDS
def test_a_forecast_counts_from_the_last_pod_of_a_dumped_job(end):
    job = with_annotations(dump_with(workers(2), "n0", ""), end)
    short = dumped(pod("short", meta=lasting(500), nodeName="n1"), phase="Running")
    assert start_of_next(*nodes(2), short, *job) == pytest.approx(600, abs=21)


def test_a_forecast_lets_a_dumped_elastic_job_work():
    job = with_annotations(dump_with(workers(4, spec=elastic(2)), "n0", "n1", "", ""), lasting(100)["annotations"])
    assert start_of_next(*nodes(2), *job) == pytest.approx(200, abs=11)


def test_a_forecast_does_not_end_an_idle_job_at_its_time_limit():
    limited = template(8, meta={"annotations": {TIME_LIMIT: "100s"}})
    assert start_of_next(*nodes(2), workers(3, limited)) is None


@pytest.mark.parametrize(("spec", "is_idle"), [(None, True), (elastic(2), False)])
def test_why_calls_a_job_idle_by_the_same_rule(spec, is_idle):
    engine = ran(*nodes(2), workers(3, template(8), spec))
    engine.apply(pod("next"))
    assert ("may be a deadlock" in str(engine.why("next"))) == is_idle


# --- cost -------------------------------------------------------------------------------------------------------------


@pytest.mark.quick(only=["one Job-never"])
@pytest.mark.parametrize("gangs", ["never", "always"])
@pytest.mark.parametrize("shape", ["one Job", "many Jobs"])
def test_the_cost_grows_in_proportion_to_the_pods(shape, gangs):
    def calls(pods):
        each = template(0, meta=lasting(100))
        step = replicated("a", pods, each) if shape == "one Job" else replicated("a", 2, each, replicas=pods // 2)
        host = node("n")
        host["status"]["allocatable"] |= {"cpu": pods, "pods": pods}
        return calls_of(lambda: replayed(host, job_set(step), operator_gangs=gangs))

    calls(2)
    assert calls(200) < 4.1 * calls(50)
