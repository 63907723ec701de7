"""The changelog's steps for an upgrade have the effect that they promise."""

import pytest
from attrs import evolve

from gangsched import Engine, make_node, make_pod, make_pod_group, replay_trace
from gangsched_framework.api import unschedulable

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
