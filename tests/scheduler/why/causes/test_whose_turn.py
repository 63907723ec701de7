"""An open step names who really must act next, and a step that nobody owes is not overdue. Model-labelled."""

import pytest

from gangsched import Engine
from tests.scheduler.why.answers.test_similar_names import beside
from tests.scheduler.why.answers.test_walk import RESERVED, steps
from tests.scheduler.why.loss_records import at, condition
from tests.scheduler.why.manifests import dumped
from tests.scheduler.why.readings import pod_group
from tests.scheduler.why.whole_jobs import WholeJob

pytestmark = pytest.mark.filterwarnings("ignore::gangsched_framework.errors.GangschedWarning")


def unbind(pod):
    del pod["spec"]["nodeName"]
    pod["status"] = {"phase": "Pending", "conditions": [condition("PodScheduled", "Unschedulable", status="False")]}


def test_a_gang_that_lacks_pods_does_not_wait_for_its_scheduler():
    job = WholeJob("Job")
    job.others.append(dumped(pod_group("g", 3)))
    for each in job.pods:
        unbind(each)
        each["spec"]["schedulingGroup"] = {"podGroupName": "g"}
    assert steps(job) == [("pod/j-worker-0", "waiting", "whoever creates those pods")]


def test_a_pod_without_a_node_comes_before_the_pods_that_are_created_after_it():
    job = WholeJob("StatefulSet")
    first = job.pods[0]
    job.pods, first["metadata"]["name"], first["spec"]["nodeSelector"] = [first], "j-0", {"pool": "absent"}
    unbind(first)
    assert steps(job) == [("pod/j-0", "waiting", "its scheduler (default-scheduler)")]


@pytest.mark.parametrize(("message", "state"), [("Waiting for resources", "waiting"), ("", "stuck")])
def test_an_admission_check_whose_controller_has_answered_may_take_any_time(message, state):
    job = WholeJob("Job")
    job.top["spec"]["suspend"], job.pods = True, []
    checks = [{"name": "nodes", "state": "Pending", "message": message}]
    job.queued["status"] = {"conditions": [RESERVED], "admissionChecks": checks}
    assert steps(job) == [("workload/w", state, "the controller of the admission check nodes")]


@pytest.mark.parametrize(("status", "count"), [({}, 1), ({"failedIndexes": "0"}, 0)])
def test_nobody_owes_a_pod_for_an_index_that_has_failed_for_good(status, count):
    job = WholeJob("Job")
    job.pods[0]["status"]["phase"], job.top["status"] = "Failed", status
    assert len(steps(job)) == count


def test_a_pod_that_is_not_initialized_waits_for_its_init_containers():
    job = WholeJob("Job")
    job.pods[0]["status"] |= {"phase": "Pending", "containerStatuses": []}
    job.pods[0]["status"]["conditions"][1] = condition("Initialized", "", status="False")
    assert steps(job) == [("pod/j-worker-0", "stuck", "its init containers and the kubelet of n")]


RUNS = {"state": {"running": {"startedAt": at("06:01:00")}}}


def initializing(job, status=RUNS, *, index=0, **spec):
    pod = job.pods[index]
    pod["spec"]["initContainers"] = [{"name": "fetch", "image": "app", **spec}]
    waits = {"name": "main", "state": {"waiting": {"reason": "PodInitializing"}}}
    statuses = {"initContainerStatuses": [{"name": "fetch", **status}], "containerStatuses": [waits]}
    pod["status"] |= {"phase": "Pending", **statuses}
    pod["status"]["conditions"][1] = condition("Initialized", "", status="False")
    return job


@pytest.mark.parametrize("is_filtered", [False, True])
def test_an_init_container_that_has_run_for_hours_is_named_and_not_called_stuck(is_filtered):
    job = initializing(WholeJob("Job"))
    engine = job.engine(is_filtered=is_filtered)
    answer, (listed,) = engine.why(job.name), engine.why()
    assert (answer.state, answer.cause) == ("partly running", "not-started")
    assert answer.summary.endswith(f"running its init container fetch since {at('06:01:00')}, which may be healthy.")
    assert [(each.state, each.since) for each in answer.steps] == [("waiting", at("06:01:00"))]
    assert "stuck" not in answer.text() + listed.brief


def test_a_fork_and_a_checkpoint_know_the_running_init_container(tmp_path):
    job = initializing(WholeJob("Job"))
    engine = job.engine()
    engine.save(tmp_path / "engine.json")
    for copy in (engine.fork(), Engine.load(tmp_path / "engine.json")):
        assert f"running its init container fetch since {at('06:01:00')}" in copy.why(job.name).summary


@pytest.mark.parametrize(
    ("status", "spec"),
    [
        (RUNS | {"restartCount": 9}, {}),
        (RUNS, {"restartPolicy": "Always"}),
        ({"state": {"waiting": {"reason": "PodInitializing"}}}, {}),
    ],
    ids=["it has crashed before", "it is a sidecar", "it has not started"],
)
def test_any_other_init_container_is_stuck_after_hours(status, spec):
    assert [state for _, state, _ in steps(initializing(WholeJob("Job"), status, **spec))] == ["stuck"]


def test_an_earlier_init_container_that_restarted_and_completed_does_not_make_the_running_one_stuck():
    job = initializing(WholeJob("Job"))
    completed = {"name": "waitdb", "restartCount": 1, "state": {"terminated": {"exitCode": 0}}}
    job.pods[0]["status"]["initContainerStatuses"].insert(0, completed)
    assert [state for _, state, _ in steps(job)] == ["waiting"]


def test_an_init_container_on_an_unreachable_node_is_not_said_to_run():
    job = initializing(WholeJob("Job"))
    job.node["spec"] = {"taints": [{"key": "node.kubernetes.io/unreachable", "effect": "NoSchedule"}]}
    answer = job.engine().why(job.name)
    assert "healthy" not in answer.text()
    assert "its node is not ready or unreachable" in answer.steps[0].line()


def test_a_pod_that_cannot_start_is_named_before_one_that_runs_its_init_container():
    job = initializing(initializing(WholeJob("Job")), {"state": {"waiting": {"reason": "ErrImagePull"}}}, index=1)
    summary = job.engine().why(job.name).summary
    assert summary == "the kubelet has not started 1 pod on n, and the cluster reports ErrImagePull."


def test_a_child_of_another_job_is_not_walked_for_having_the_expected_name():
    job = beside("LeaderWorkerSet", "j-c")
    job.name = "leaderworkerset/j-c"
    assert [subject for subject, *_ in steps(job)] == [job.name]


def unready(job):
    job.pods[0]["status"]["conditions"][1] = condition("Ready", "ContainersNotReady", status="False")
    return job.pods[0]


@pytest.mark.parametrize("is_filtered", [False, True])
@pytest.mark.parametrize(
    ("field", "code", "policy", "cause"),
    [
        ("container", 0, "Never", None),
        ("container", 1, "Never", "stalled"),
        ("container", 0, "Always", "stalled"),
        ("initContainer", 0, "Never", "stalled"),
    ],
)
def test_a_pod_is_unready_by_design_once_one_of_its_containers_has_completed(field, code, policy, cause, is_filtered):
    job = WholeJob("Job")
    pod = unready(job)
    pod["spec"]["restartPolicy"] = policy
    pod["spec"].setdefault(f"{field}s", []).append({"name": "first", "image": "app"})
    ended = {"name": "first", "restartCount": 0, "state": {"terminated": {"exitCode": code}}}
    pod["status"].setdefault(f"{field}Statuses", []).append(ended)
    assert job.engine(is_filtered=is_filtered).why(job.name).cause == cause


@pytest.mark.parametrize(
    ("kind", "role", "cause"),
    [("RayService", "worker", None), ("RayService", "head", "stalled"), ("RayJob", "worker", "stalled")],
)
def test_only_the_workers_of_a_ray_service_may_stay_unready(kind, role, cause):
    job = WholeJob(kind)
    unready(job)["metadata"]["labels"]["ray.io/node-type"] = role
    assert job.engine().why(job.name).cause == cause
