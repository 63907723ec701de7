"""The rules of Kueue 0.20 that get a warning, and the rule of Volcano 1.16 that is followed."""

import pytest

from gangsched import Engine
from tests import kueue_manifests as k
from tests.scheduler.why import manifests as m


def cluster(*jobs):
    engine = Engine(finish_by_duration=True)
    k.places(engine, k.host("b-r-0"), k.host("b-r-1"), k.topology(), k.placing_flavor(), k.queue("x", 64), *jobs)
    return engine


def job_set(*templates):
    roles = [{"name": f"r{at}", "template": {"spec": {"template": each}}} for at, each in enumerate(templates)]
    return k.queued("jobset.x-k8s.io/v1alpha2", "JobSet", "set", "x", replicatedJobs=roles)


def warned(engine, job, text):
    return [text in " ".join(texts) for texts in (engine.warnings, engine.why(job).not_modelled)]


@pytest.mark.parametrize("value", ["false", "true"])
def test_a_job_that_is_not_unconstrained_meets_the_same_rule_in_both_releases(value):
    engine = cluster(k.asking(k.job("j", "x"), unconstrained_topology=value))
    assert warned(engine, "j", "Kueue 0.20") == [False] * 2
    assert bool(engine.bindings) == (value == "true")


@pytest.mark.parametrize("selector", [{}, {"disk": "ssd"}])
def test_a_leader_with_its_own_selector(selector):
    leader, worker = (k.asking(k.template(), required_topology=k.RACK, group_name="g") for _ in range(2))
    leader["spec"]["nodeSelector"] = selector
    assert warned(cluster(job_set(leader, worker)), "set", "the leader's own") == [bool(selector)] * 2


@pytest.mark.quick(only=["5-False", "500-True"])
@pytest.mark.parametrize("waits_first", [False, True])
@pytest.mark.parametrize("seconds", [5, 500])
def test_a_job_that_waits_beside_a_finished_pod_set(seconds, waits_first):
    waiting = [k.job("j", "x", gpus=4)]
    engine = cluster(job_set(k.template(4, seconds), k.template(4, 900)), *waiting * waits_first)
    if not waits_first:
        assert "finished pod set" not in str(engine.warnings)
        k.places(engine, waiting)
    assert warned(engine, "j", "a finished pod set keeps") == [seconds == 5] * 2


@pytest.mark.parametrize(
    ("phase", "succeeded", "starts"), [("Completed", 0, True), ("Completed", 1, True), ("Inqueue", 0, False)]
)
def test_a_completed_group_holds_no_quota(phase, succeeded, starts):
    spec = {"minMember": 2, "queue": "q", "minResources": {m.GPU: 8}}
    group = m.dumped(m.obj(m.VOLCANO, "PodGroup", "done", spec=spec), phase=phase)
    member = m.pod("done-0", 4, meta={"annotations": {"scheduling.k8s.io/group-name": "done"}}, schedulerName="volcano")
    pods = [m.dumped(member, phase="Succeeded")] * succeeded
    engine = m.loaded(m.node("a"), m.queue("q", capability={m.GPU: 8}), group, *pods, config=m.conf())
    engine.run()
    engine.apply(m.vcjob("j", 1, queue="q"))
    engine.run()
    assert bool(engine.bindings) == starts
