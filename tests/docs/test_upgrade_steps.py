"""The steps of UPGRADING.md have the effect that they promise."""

from pathlib import Path

import pytest
import yaml
from attrs import evolve

from gangsched import Engine, GangschedError, InputError, engine_at, make_node, make_pod, make_pod_group, replay_trace
from gangsched_framework.api import unschedulable
from tests.kueue_manifests import template
from tests.rollout_manifests import counts, deployment, nodes
from tests.scheduler.host.running import ran, then
from tests.scheduler.why.manifests import node, priority_class, vcjob
from tests.scheduler.why.manifests import template as gpu_template
from tests.training_manifests import kubeflow, role

NODE = make_node("n1").capacity(gpu=8, pods=110).obj()
GANG = make_pod_group("gang").min_count(1).obj()
MEMBER = make_pod("member").in_group("gang").obj()


@pytest.mark.parametrize(
    "retry, call, starts",
    [("backoff", Engine.run_ready, False), ("backoff", Engine.run, True), ("on-release", Engine.run_ready, True)],
)
def test_an_approved_gang_needs_run_or_on_release(retry, call, starts):
    approved = set()

    class Approval:
        def permit(self, state, pod, node_name):
            return None if pod.name in approved else unschedulable("not approved")

    engine = Engine(plugins=[Approval], retry=retry)
    engine.apply(NODE, GANG, MEMBER)
    engine.run_ready()
    approved.add("member")
    call(engine)
    assert bool(engine.bindings) == starts


def test_a_renamed_member_keeps_your_own_uid():
    engine = Engine()
    engine.apply(NODE, GANG, evolve(MEMBER, name="renamed", uid="mine"))
    (job,) = engine.cluster.jobs.values()
    assert [pod.uid for pod in job.pods] == ["mine"]


def test_a_plugin_beside_gang_scheduling_needs_fewer_cycles_than_one_in_its_place():
    class Stricter:
        def placement_feasible(self, state, group, progress):
            if progress.scheduled + progress.remaining < group.group.required:
                return unschedulable("too few pods")
            return None

    def cycles(**options):
        jobs = [{"submit": second, "duration": 600, "gpus": 16} for second in range(10)]
        return replay_trace(jobs, "3x8gpu", policy="fifo", quiet=True, **options).summary["cycles"]

    replaced = {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "profiles": [{"plugins": {"placementFeasible": {"disabled": [{"name": "GangScheduling"}]}}}],
    }
    assert cycles() == cycles(plugins=[Stricter]) < cycles(plugins=[Stricter], config=replaced)


@pytest.mark.parametrize("restart_policy, survived", [("Never", 0), ("OnFailure", 5)])
def test_a_volcano_job_survives_each_failure_under_on_failure(restart_policy, survived):
    pods = template()
    pods["spec"]["restartPolicy"] = restart_policy
    spec = {"tasks": [{"name": "main", "replicas": 1, "template": pods}]}
    engine = Engine()
    engine.apply(
        NODE, {"apiVersion": "batch.volcano.sh/v1alpha1", "kind": "Job", "metadata": {"name": "j"}, "spec": spec}
    )
    engine.run()
    restarts = 0
    while engine.bindings and restarts < 5:
        engine.fail(*engine.bindings)
        engine.run()
        restarts += len(engine.bindings)
    assert restarts == survived


def job_whose_template_names_a_queue(labels, *, suspend, **pod_spec):
    pods = template(seconds=60)
    pods["metadata"]["labels"] = {"kueue.x-k8s.io/queue-name": "team"}
    pods["spec"].update(pod_spec)
    metadata = {"name": "j", "labels": labels}
    return {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": metadata,
        "spec": {"suspend": suspend, "template": pods},
    }


@pytest.mark.parametrize("labels, start", [({}, 0), ({"app": "mine"}, 600)])
def test_a_label_of_its_own_keeps_a_job_suspended(labels, start):
    events = [
        {"gangsched_trace": 1},
        {"t": 0, "add": job_whose_template_names_a_queue(labels, suspend=True)},
        {"t": 600, "update": job_whose_template_names_a_queue(labels, suspend=False)},
    ]
    assert [pod["bound"] for pod in replay_trace(events, "1x8gpu", quiet=True).pods] == [start]


def test_a_label_of_its_own_lets_the_priority_class_of_a_suspended_job_come_later():
    engine = Engine()
    with pytest.raises(InputError, match="high"):
        engine.apply(job_whose_template_names_a_queue({}, suspend=True, priorityClassName="high"))
    engine.apply(NODE, job_whose_template_names_a_queue({"app": "mine"}, suspend=True, priorityClassName="high"))
    engine.apply(
        {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "high"}, "value": 9}
    )
    engine.apply(job_whose_template_names_a_queue({"app": "mine"}, suspend=False, priorityClassName="high"))
    engine.run()
    assert len(engine.bindings) == 1


@pytest.mark.parametrize(
    "fields, replaced", [({}, False), ({"unavailable": 1}, True), ({"strategy": {"type": "Recreate"}}, True)]
)
def test_recreate_or_max_unavailable_lets_a_template_reach_a_full_cluster(fields, replaced):
    engine = ran(*nodes(3), deployment("v1"))
    assert (counts(then(engine, deployment("v2", **fields))) == {"v2": 3}) == replaced


@pytest.mark.parametrize("delete, runs_on", [([], True), (["vcjob/old"], False)])
def test_deleting_and_adding_a_volcano_job_asks_about_its_next_run(delete, runs_on):
    def job(name, priority):
        return vcjob(name, 1, priorityClassName=priority)

    classes = [priority_class(name, value) for value, name in enumerate(("low", "middle", "high"))]
    engine = then(ran(*nodes(1), *classes, job("old", "high")), job("rival", "middle"))
    started = engine.whatif(add=[job("old", "low")], delete=delete).document()["starts"]
    assert ["rival" in each["job"] for each in started] == ([] if runs_on else [True])


def test_the_configuration_for_drf_without_priorities_serves_a_queue_by_arrival():
    steps = (Path(__file__).parents[2] / "docs/upgrading-from-1.md").read_text(encoding="utf-8")
    section = steps.partition("### DRF without priorities")[2]
    config = yaml.safe_load(section.split("```")[1].removeprefix("yaml"))
    priorities = {"running": 0, "ordinary": 0, "urgent": 9}
    jobs = [
        {"name": name, "submit": submit, "duration": 100, "gpus": 8, "queue": "team", "priority": priority}
        for submit, (name, priority) in enumerate(priorities.items())
    ]

    def starts(**options):
        return [pod["bound"] for pod in replay_trace(jobs, "1x8gpu", quiet=True, **options).pods]

    assert starts(policy="drf") == [0, 200, 100]
    assert starts(config=config) == [0, 100, 200]


def without_binpack():
    steps = (Path(__file__).parents[2] / "UPGRADING.md").read_text(encoding="utf-8")
    section = steps.partition("### Volcano without binpack")[2]
    return yaml.safe_load(section.split("```")[1].removeprefix("yaml"))


def test_the_configuration_for_volcano_without_binpack_spreads_small_pods():
    config = without_binpack()
    jobs = [{"submit": 10 * at, "duration": 100, "gpus": 1, "cpu": 4} for at in range(3)]

    def nodes_used(**options):
        return len({pod["node"] for pod in replay_trace(jobs, "3x8gpu,cpu=32", quiet=True, **options).pods})

    assert nodes_used(config=config) == 3
    assert nodes_used(config=config, policy="volcano") == 3
    assert nodes_used(policy="volcano") == 1


@pytest.mark.parametrize("policy, bound", [("volcano", 1), (None, 0)])
def test_that_configuration_needs_the_preset_for_the_pods_of_an_unknown_scheduler(policy, bound):
    events = [{"gangsched_trace": 1}, {"t": 0, "add": make_pod("p").requests(gpu=1).scheduler("other").obj()}]
    replay = replay_trace(events, "1x8gpu", config=without_binpack(), policy=policy, quiet=True)
    assert len(replay.bindings) == bound


@pytest.mark.parametrize("spec, bound", [({}, 0), ({"schedulerName": "default-scheduler"}, 2)])
def test_naming_the_default_scheduler_keeps_a_kubeflow_job_from_being_a_gang(spec, bound):
    """Two of the job's three pods fit."""
    training = kubeflow("PyTorchJob", {"Worker": role(3, gpu_template(**spec))})
    assert len(ran(*nodes(2), training, config=without_binpack()).bindings) == bound


def test_str_gives_a_cells_text_except_for_a_flag_and_beside_a_fraction(tmp_path):
    table = tmp_path / "jobs.csv"
    table.write_text("submit,duration,gpus,uid,urgent,cost\n0,5,1,1001,true,1\n1,5,1,1002,false,2.5\n")
    first, _ = replay_trace(table, "1x8gpu", quiet=True).whole_jobs
    assert [str(first[column]) for column in ("uid", "urgent", "cost")] == ["1001", "True", "1.0"]


@pytest.mark.parametrize("key, finished", [("node.kubernetes.io/not-ready", 200), ("example.com/lost", None)])
def test_only_a_tolerated_taint_lets_a_pod_work_on(key, finished):
    pod = make_pod("p").requests(gpu=1).annotation("gangsched.dev/duration", "200s").obj()
    tainted = node("a", taints=[{"key": key, "effect": "NoExecute"}])
    events = [{"gangsched_trace": 1}, {"t": 0, "add": [node("a"), pod]}, {"t": 170, "update": tainted}]
    assert [job["finished"] for job in replay_trace(events, quiet=True).jobs] == [finished]


def test_recreate_replaces_all_pods_of_a_paused_rollout_on_a_full_cluster():
    engine = then(ran(*nodes(3), deployment("v1")), deployment("v2"))
    assert counts(then(engine, deployment("v2", paused=True))) == {"v1": 3, "v2 waits": 1}
    assert counts(then(engine, deployment("v2", strategy={"type": "Recreate"}))) == {"v2": 3}


@pytest.mark.parametrize("ask", [Engine.why, Engine.explain])
def test_a_job_whose_duration_is_an_estimate_is_still_known_after_that_time(ask):
    def after_two_hours(**options):
        engine = Engine(**options)
        engine.apply(NODE, make_pod("p").annotation("gangsched.dev/duration", "1h").obj())
        engine.run_until("2h")
        return engine

    with pytest.raises(GangschedError, match="not known"):
        ask(after_two_hours(), "p")
    assert "n1" in str(ask(after_two_hours(finish_by_duration=False), "p"))


@pytest.mark.parametrize("steps, bound", [(False, ["default/job-000002-0"]), (True, [])])
def test_one_step_keeps_advance_from_starting_jobs_in_an_engine_from_a_replay(steps, bound):
    """The first job ends at 90 s, and makes room for the second."""
    jobs = [{"submit": second, "duration": 90, "gpus": 8} for second in range(2)]
    engine = engine_at(jobs, "10s", "1x8gpu", policy="fifo", quiet=True)
    if steps:
        engine.step()
    engine.advance("100s")
    assert list(engine.bindings) == bound
