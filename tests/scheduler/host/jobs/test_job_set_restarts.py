"""A JobSet's restart repeats its finished Jobs, and its TTL frees its name."""

import pytest

from tests.scheduler.host.running import at, created, lasting, ran, started, then
from tests.scheduler.why.manifests import node, template
from tests.training_manifests import after, job_set, replicated, train_job

NODE = node("n")
FRAGILE = {"backoffLimit": 0}
RESTARTING = {"maxRestarts": 3}


def two_jobs(**spec):
    return job_set(replicated("a", job=FRAGILE), replicated("b", job=FRAGILE), **spec)


def steps(engine):
    return "".join(name.split("-")[1] for name in created(engine))


def pod_of(engine, step):
    return next(name for name in created(engine) if name.startswith(f"j-{step}"))


def doubts_restart(engine):
    return any("a real restart may repeat them" in warning for warning in engine.warnings)


@pytest.mark.parametrize("kind", ["jobset", "trainjob"])
def test_a_restart_repeats_a_finished_job(kind):
    manifest = two_jobs(failurePolicy=RESTARTING)
    engine = ran(NODE, *(train_job(manifest) if kind == "trainjob" else [manifest]))
    engine.finish(pod_of(engine, "a"))
    engine.evict(pod_of(engine, "b"))
    engine.run()
    assert (steps(engine), len(engine.bindings), doubts_restart(engine)) == ("ab", 2, False)
    for step in "ba":
        assert engine.job_state(f"{kind}/j") == "active"
        engine.finish(pod_of(engine, step))
    assert engine.job_state(f"{kind}/j") == "complete"


def test_a_success_from_before_the_restart_does_not_count_for_the_success_policy():
    jobs = (replicated(name, job=FRAGILE) for name in "abc")
    policy = {"operator": "All", "targetReplicatedJobs": ["a", "b"]}
    engine = ran(NODE, job_set(*jobs, failurePolicy=RESTARTING, successPolicy=policy))
    engine.finish(pod_of(engine, "a"))
    engine.evict(pod_of(engine, "c"))
    engine.run()
    engine.finish(pod_of(engine, "b"))
    assert engine.job_state("jobset/j") == "active"


def test_the_restart_of_one_job_repeats_no_other():
    engine = ran(NODE, two_jobs(failurePolicy={**RESTARTING, "rules": [{"name": "one", "action": "RestartJob"}]}))
    engine.finish(pod_of(engine, "a"))
    engine.evict(pod_of(engine, "b"))
    assert steps(engine) == "b"


def test_a_step_waits_again_for_the_end_of_a_step_that_is_repeated():
    first = replicated("a", 1, template(1, meta=lasting(100)), FRAGILE)
    second = replicated("b", 1, template(1, meta=lasting(100)), FRAGILE, dependsOn=after("a", "Complete"))
    engine = at(started(NODE, job_set(first, second, failurePolicy=RESTARTING)), 150)
    engine.evict(pod_of(engine, "b"))
    for each in (engine.fork(), engine):
        assert [steps(at(each, second)) for second in (249, 250, 349, 350)] == ["a", "b", "b", ""]
        assert each.job_state("jobset/j") == "complete"


def test_a_set_with_more_completions_than_pods_warns_that_it_repeats_none():
    in_waves = replicated("a", job={**FRAGILE, "completions": 3})
    engine = ran(NODE, job_set(in_waves, replicated("b", job=FRAGILE), failurePolicy=RESTARTING))
    engine.finish(pod_of(engine, "a"))
    engine.run()
    engine.evict(pod_of(engine, "b"))
    assert doubts_restart(engine)


def test_a_set_completes_only_with_the_last_completion():
    engine = ran(NODE, job_set(replicated("a", job={"completions": 3}), ttlSecondsAfterFinished=0))
    for _ in range(3):
        assert engine.job_state("jobset/j") == "active"
        engine.finish(pod_of(engine, "a"))
        engine.run()
    assert engine.job_state("jobset/j") == "complete"


@pytest.mark.parametrize("call", ["finish", "fail"])
@pytest.mark.parametrize(("second", "pods"), [(59, ""), (60, "a")])
def test_the_ttl_frees_the_name_of_an_ended_set(call, second, pods):
    manifest = job_set(replicated("a", job=FRAGILE), ttlSecondsAfterFinished=60)
    engine = ran(NODE, manifest)
    getattr(engine, call)(pod_of(engine, "a"))
    assert steps(then(at(engine, second), manifest)) == pods
