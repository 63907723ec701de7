"""A pod that moves to another scheduler, or that is submitted again with its uid while it holds a node."""

from datetime import timedelta
from itertools import permutations

import pytest

from gangsched import Engine
from gangsched_framework.api import wait
from gangsched_framework.testing import make_node, make_pod_group, make_pods


def job(kind, scheduler="default-scheduler", approved="no"):
    pods = make_pods(2, "p").requests(cpu=2).scheduler(scheduler).label("approved", approved)
    return list(pods.obj()) if kind == "pods" else [make_pod_group("g").min_count(2).obj(), *pods.in_group("g").obj()]


def node(cpu):
    return make_node("n").capacity(cpu=cpu, pods=9).obj()


def bound_after_run(engine):
    engine.run()
    engine.core._check()
    return len(engine.bindings)


class Approval:
    def permit(self, state, pod, node_name):
        return None if pod.labels["approved"] == "yes" else wait(timedelta(minutes=5))


@pytest.mark.parametrize("policy", ["kube", "drf"])
@pytest.mark.parametrize("kind", ["pods", "gang"])
@pytest.mark.parametrize("old, new", list(permutations(["default-scheduler", "volcano", "foreign"], 2)))
def test_a_waiting_pod_follows_its_new_scheduler_name(policy, kind, old, new):
    engine = Engine(policy=policy)
    engine.apply(node(1), job(kind, old))
    engine.run()
    engine.apply(job(kind, new))
    assert bound_after_run(engine) == 0
    engine.apply(node(4))
    assert bound_after_run(engine) == (0 if new == "foreign" else 2)


@pytest.mark.parametrize("kind", ["pods", "gang"])
@pytest.mark.parametrize("new, bound", [("volcano", 2), ("foreign", 0)])
def test_a_pod_at_permit_follows_its_new_scheduler_name(kind, new, bound):
    engine = Engine(plugins=[Approval])
    engine.apply(node(4), job(kind))
    engine.run_ready()
    engine.apply(job(kind, new))
    assert bound_after_run(engine) == bound


@pytest.mark.quick(only=["pods-kube"])
@pytest.mark.parametrize("policy", ["kube", "drf"])
@pytest.mark.parametrize("kind", ["pods", "gang"])
def test_a_pod_at_permit_is_submitted_again(policy, kind):
    engine = Engine(policy=policy, plugins=[Approval])
    engine.apply(node(4), job(kind))
    engine.run_ready()
    engine.delete(job(kind))
    engine.apply(job(kind, approved="yes"))
    assert bound_after_run(engine) == 2


@pytest.mark.parametrize("kind", ["pods", "gang"])
def test_bind_call_submits_its_pod_again_and_fails(kind):
    engine, fresh = Engine(), {each.key: each for each in job(kind)}

    def bind(decision):
        if pod := fresh.pop(decision.pod, None):
            engine.delete(pod)
            engine.apply(pod)
            return "gone"

    engine.host.bind_call = bind
    engine.apply(node(4), job(kind))
    assert bound_after_run(engine) == 2
