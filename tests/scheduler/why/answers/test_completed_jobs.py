"""``why`` still knows an applied job after its pods have succeeded, so that a test can tell success from failure."""

import pytest

from gangsched import Engine, GangschedError
from tests.scheduler.why.manifests import job, node, template


@pytest.fixture
def engine():
    engine = Engine()
    engine.apply(node("a"), job("train", 2, template(4), scheduling=None))
    engine.run()
    return engine


def test_a_job_that_was_finished_has_succeeded(engine):
    engine.finish("train")
    answer = engine.why("job/train")
    assert (answer.state, answer.summary, answer.happened) == ("finished", "It has succeeded.", None)
    assert engine.why() == []


def test_a_job_whose_pods_were_finished_counts_them(engine):
    for name in engine.bindings:
        engine.finish(name)
    answer = engine.why("train")
    assert (answer.state, answer.summary) == ("finished", "It has no pod left, and 2 pods of it succeeded.")


def test_a_deleted_job_is_not_known(engine):
    engine.finish("train")
    engine.delete("job/train")
    with pytest.raises(GangschedError, match="not known"):
        engine.why("train")
