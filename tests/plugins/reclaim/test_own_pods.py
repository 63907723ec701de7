"""A job does not reclaim while pods of its own are terminating, as their room may be all that it needs."""

from attrs import evolve

from gangsched import Engine
from tests.plugins.queue_sort.elastic import gang
from tests.plugins.reclaim.borrowers import TWO_QUEUES, evicted, running


def test_a_job_with_a_terminating_pod_evicts_nobody():
    group, leaving, waiting = running(gang("a", "a", 2, 1), "n0")
    large = evolve(waiting, spec=gang("a", "a", 1, 1, gpu=2)[1].spec)
    engine = Engine(policy="proportion", plugins=["Reclaim"])
    engine.apply(
        TWO_QUEUES, running(gang("b", "b", 7, 1), *["n0"] * 7), group, evolve(leaving, deletion_timestamp=0), large
    )
    reports = engine.run_ready()
    assert evicted(reports) == []
    assert "pods of its own job are terminating" in reports[0].groups["podgroup/default/a"].status.message
