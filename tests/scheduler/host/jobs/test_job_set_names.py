"""The replicated jobs ``a`` and ``a-0`` of a JobSet would give their pods equal names, yet each counts only its own."""

from pathlib import Path

import pytest

from gangsched import Engine, GangschedError, make_node, replay_trace
from tests.scheduler.why.manifests import obj, template

SECOND = 10**9


def replicated(name, mode, completions, seconds):
    pod = template(0, 1, {"annotations": {"gangsched.dev/duration": f"{seconds}s"}})
    spec = {"completionMode": mode, "parallelism": 1, "completions": completions, "template": pod}
    return {"name": name, "template": {"spec": spec}}


def job_set(*jobs, name="s", **spec):
    return obj("jobset.x-k8s.io/v1alpha2", "JobSet", name, spec={"replicatedJobs": list(jobs), **spec})


def started(manifest):
    engine = Engine(finish_by_duration=True)
    engine.apply(make_node("n").capacity(cpu=8).obj(), manifest)
    return engine


def state_after(engine, seconds):
    """Unlike ``run``, this returns even if the set never ends."""
    engine.run_until(f"{seconds}s")
    return engine.job_state("jobset/s")


@pytest.mark.parametrize("order", [1, -1])
@pytest.mark.parametrize("target", [None, "a", "a-0"])
@pytest.mark.parametrize(("indexed", "plain"), [(3, 1), (1, 3), (3, 3)])
def test_each_job_runs_its_own_completions(indexed, plain, target, order):
    jobs = [replicated("a", "Indexed", indexed, 10), replicated("a-0", "NonIndexed", plain, 7)][::order]
    policy = {"successPolicy": {"operator": "All", "targetReplicatedJobs": [target]}} if target else {}
    ends = {"a": 10 * indexed, "a-0": 7 * plain}
    end = ends[target] if target else max(ends.values())
    engine = started(job_set(*jobs, **policy))
    assert (state_after(engine, end - 1), state_after(engine, end)) == ("active", "complete")
    engine.run()


def test_a_third_job_may_have_the_later_completions():
    jobs = [replicated("a-0", "NonIndexed", 1, 25), replicated("a", "Indexed", 1, 5), replicated("b", "Indexed", 2, 10)]
    replay = replay_trace([job_set(*jobs)], "1x8gpu", until="1h", quiet=True)
    assert sorted(pod["finished"] for pod in replay.pods) == [5, 10, 20, 25]


def test_a_set_without_later_completions_has_the_names_of_a_cluster():
    engine = started(job_set(replicated("a", "Indexed", 1, 10), replicated("a-0", "NonIndexed", 1, 7)))
    assert sorted(engine.cluster.pods) == ["default/s-a-0-0-00000", "default/s-a-0-0-00001"]


def test_names_that_are_too_long_to_keep_apart_are_refused():
    def with_second(name):
        return job_set(replicated("a", "Indexed", 2, 10), replicated(name, "NonIndexed", 2, 7), name="s" * 51)

    with pytest.raises(GangschedError, match=r"replicatedJobs\[1\]\.name: its pods would have the names of those of a"):
        started(with_second("a-0"))
    engine = started(with_second("a-x"))
    engine.run()
    assert engine.now == 20 * SECOND


@pytest.mark.parametrize(("when", "new_pods", "end"), [("early", 0, 30), ("late", 8 - 5, 45 + 3 * 7)])
def test_an_old_checkpoint_keeps_the_completions_that_had_succeeded(when, new_pods, end):
    """2.0.0 saved these. Never write the files again. In both, ``a`` has 3 completions of 10 s.

    Early, at second 8, the only completion of ``a-0`` has succeeded, and index 0 of ``a`` still runs. Late, at second
    40, 5 of its 8 completions of 7 s have. A sixth runs until second 45, but does not count under its old name.
    """
    engine = Engine.load(Path(__file__).parent / "stored" / f"job-set-names-{when}-2.0.0.json.gz")
    names = set()
    engine.on_report.append(lambda _: names.update(engine.cluster.pods))
    assert (state_after(engine, end - 1), state_after(engine, end)) == ("active", "complete")
    assert sum(name.startswith("default/s-a-0-0--") for name in names) == new_pods
