"""A table's jobs behave like others, in a change of ``at`` and in the engine of ``engine_at``."""

import pytest

from gangsched import Engine, GangschedError, engine_at, replay_trace
from gangsched_framework.objects import QUEUE_NAME
from gangsched_framework.testing import make_pod


def row(name, submit=0, gpus=8, **cells):
    return {"name": name, "submit": submit, "duration": 3600, "gpus": gpus, **cells}


def test_why_takes_the_name_in_the_table():
    rows = [row("job-000002"), row("Tune a/b #1"), row("twin"), row("twin")]
    engine = engine_at(rows, "1m", "4x8gpu", policy="fifo")
    assert engine.why("Tune a/b #1").job == engine.why("job-000002").job == "podgroup/default/job-000002"
    with pytest.raises(GangschedError, match=r"twin is ambiguous; name one of .*job-000003.*job-000004"):
        engine.why("twin")
    with pytest.raises(GangschedError, match="not known in namespace other"):
        engine.why("twin", namespace="other")


@pytest.mark.quick(only=["drf"])
@pytest.mark.parametrize("policy", ["drf", "volcano", "kueue"])
def test_an_added_job_may_name_a_new_queue(policy, tmp_path):
    rows, added = [row("a", queue="vision")], make_pod("p").requests(gpu=8).annotation(QUEUE_NAME, "speech").obj()
    late = replay_trace(rows, "2x8gpu", policy=policy, at={"1m": added}).whole_jobs[1]
    assert (late["queue"], late["placed"]) == ("speech", pytest.approx(60, abs=2))
    engine_at(rows, "1m", "2x8gpu", policy=policy).save(tmp_path / "saved")
    engine = Engine.load(tmp_path / "saved")
    engine.apply(added)
    engine.run()
    assert "default/p" in engine.bindings


@pytest.mark.quick(only=["job-000001-volcano", "job-000001-0-fifo"])
@pytest.mark.parametrize("policy", ["volcano", "fifo"])
@pytest.mark.parametrize("target", ["job-000001", "job-000001-0"])
def test_a_failed_job_keeps_nothing(policy, target):
    rows = [row("a", gpus=16), row("b", 30, gpus=16)]
    run = replay_trace(rows, "2x8gpu", policy=policy, at={"1m": lambda engine: engine.fail(target)})
    assert [job["outcome"] for job in run.whole_jobs] == ["failed", "succeeded"]
    engine = engine_at(rows, "1m", "2x8gpu", policy=policy)
    engine.fail(target)
    engine.run()
    assert engine.now / 1e9 == pytest.approx(60 + 3600, abs=2)


def test_an_elastic_job_outlives_a_failed_pod():
    at = {"30m": lambda engine: engine.fail("job-000001-1")}
    (job,) = replay_trace([row("a", gpus=16, minimum=1)], "2x8gpu", policy="fifo", at=at).whole_jobs
    assert (job["outcome"], job["finished"]) == ("succeeded", 1800 + 3600)
