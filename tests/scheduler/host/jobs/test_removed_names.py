"""A program may name what a rule has removed, but a name that only begins like it is an error."""

import pytest

from gangsched import Engine, GangschedError
from tests.scheduler.host.running import at, places, ran
from tests.scheduler.replay.noted import replayed
from tests.scheduler.why.manifests import dumped, job, node, owned_by, pod, template
from tests.scheduler.why.situations import plain

SMALL = template(1)
RULES = {"activeDeadlineSeconds": 50, "ttlSecondsAfterFinished": 5}


@pytest.mark.parametrize("name", ["j", "j-2", "j" * 61])
@pytest.mark.parametrize("mode", ["Indexed", "NonIndexed"])
def test_only_the_jobs_own_pods_are_recognised_until_it_is_deleted(name, mode, tmp_path):
    engine = ran(node("n"), job(name, 2, SMALL, completionMode=mode, **RULES))
    _, last = places(engine)
    at(engine, 100).save(tmp_path / "saved")
    for each in (engine.fork(), Engine.load(tmp_path / "saved"), engine):
        each.finish(last)
        assert each.why(last).summary.startswith("It has failed (activeDeadlineSeconds)")
        for other in ("eval", "7", "eval-00000", "eval-0-00000"):
            with pytest.raises(GangschedError, match="no pod or job"):
                each.finish(f"{name}-{other}")
        each.delete(f"job/{name}")
        with pytest.raises(GangschedError, match="no pod or job"):
            each.finish(last)


@pytest.mark.parametrize("parallelism", [0, 8])
@pytest.mark.parametrize(("mode", "later"), [("Indexed", "j-20-00000"), ("NonIndexed", "j-00020")])
def test_one_pattern_covers_all_completions(parallelism, mode, later):
    engine = at(ran(node("n"), plain("j", parallelism, SMALL, completions=30, completionMode=mode, **RULES)), 100)
    engine.finish(later)
    assert len(engine.api_server.workloads.ends["Job/default/j"].removed.names) == 1


def test_a_dumped_pod_is_recognised_by_its_whole_name():
    member = pod("j-x7k2p", meta=owned_by("batch/v1", "Job", "j"), nodeName="n")
    engine = at(ran(node("n"), dumped(plain(**RULES), active=1), dumped(member, phase="Running")), 100)
    assert not places(engine)
    engine.finish("j-x7k2p")
    with pytest.raises(GangschedError):
        engine.finish("j-other")


def test_a_trace_still_refuses_an_unknown_pod(tmp_path):
    events = [{"t": 0, "add": node("n")}, {"t": 0, "add": plain(**RULES)}, {"t": 60, "delete": pod("j-other")}]
    with pytest.raises(GangschedError, match="j-other"):
        replayed(tmp_path, events)


@pytest.mark.parametrize("call", ["fail", "evict"])
@pytest.mark.parametrize(("name", "second"), [("j-00000", 52), ("job/j", 52), ("job/j", 100), ("bare", 52)])
def test_a_fault_in_what_a_rule_has_removed_is_only_a_warning(call, name, second):
    engine = ran(node("a"), node("b"), plain("j", 1, SMALL, **RULES), pod("bare", activeDeadlineSeconds=50))
    getattr(at(engine, second), call)(name)
    assert any(f"{call} has no effect on" in each for each in engine.warnings)
    assert (engine.job_state("j"), places(engine)) == ("failed", {})


def test_a_job_that_has_simply_finished_cannot_fail():
    engine = ran(node("n"), plain("j", 1, SMALL))
    engine.finish("j-00000")
    with pytest.raises(GangschedError, match="has ended"):
        engine.fail("job/j")
