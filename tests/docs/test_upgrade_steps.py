"""The steps of UPGRADING.md have the effect that they promise."""

from pathlib import Path

import pytest
import yaml
from attrs import evolve

from gangsched import Engine, InputError, make_node, make_pod, make_pod_group, replay_trace
from gangsched_framework.api import unschedulable
from tests.kueue_manifests import template
from tests.rollout_manifests import counts, deployment, nodes
from tests.scheduler.host.running import ran, then
from tests.scheduler.why.manifests import priority_class, vcjob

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
    steps = (Path(__file__).parents[2] / "UPGRADING.md").read_text(encoding="utf-8")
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


def test_the_configuration_for_volcano_without_binpack_spreads_small_pods():
    steps = (Path(__file__).parents[2] / "UPGRADING.md").read_text(encoding="utf-8")
    section = steps.partition("### Volcano without binpack")[2]
    config = yaml.safe_load(section.split("```")[1].removeprefix("yaml"))
    jobs = [{"submit": 10 * at, "duration": 100, "gpus": 1, "cpu": 4} for at in range(3)]

    def nodes_used(**options):
        return len({pod["node"] for pod in replay_trace(jobs, "3x8gpu,cpu=32", quiet=True, **options).pods})

    assert nodes_used(config=config) == 3
    assert nodes_used(policy="volcano") == 1
