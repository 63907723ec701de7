"""``Engine.api_server`` is a released name, so it keeps each member that it had in 0.2.0."""

from gangsched import Engine
from tests.scheduler.host.running import lasting
from tests.scheduler.why.manifests import job, node, obj, template

KEY = "Job/default/train"


def with_a_job(**options):
    engine = Engine(**options)
    engine.api_server.apply([node("n"), job("train", 2, template(1, meta=lasting(10)))])
    engine.run_ready()
    assert len(engine.bindings) == 2
    return engine


def test_apply_and_delete_change_the_workloads():
    engine = with_a_job()
    assert list(engine.api_server.workloads.applied) == [KEY]
    engine.api_server.delete(["job/train"])
    assert not engine.api_server.workloads.applied
    assert not engine.cluster.pods


def test_finish_ends_a_job():
    engine = with_a_job()
    engine.api_server.finish("job/train")
    assert not engine.bindings


def test_applying_puts_its_batch_when_the_block_ends():
    engine = Engine()
    with engine.api_server.applying() as batch:
        batch.add(engine.decoder.decode(node("n")))
        assert not engine.cluster.nodes
    assert list(engine.cluster.nodes) == ["n"]


def test_admission_has_the_pods_that_a_quota_holds():
    engine = Engine()
    engine.api_server.apply([obj("v1", "ResourceQuota", "few", spec={"hard": {"pods": 1}}), job("train", 2)])
    assert len(engine.api_server.admission.held) == 1


def test_record_edit_stores_the_manifest_of_a_workload():
    api = with_a_job().api_server
    edited = job("train", 2, template(1), backoffLimit=0)
    api.record_edit(edited, [])
    assert api.workloads.applied[KEY].manifest == edited


def test_end_due_work_ends_what_has_run_for_its_duration():
    engine = with_a_job(finish_by_duration=True)
    api = engine.api_server
    engine.core.advance(api.lifecycle.clock.next_due() - engine.now)
    api.end_due_work()
    assert not engine.bindings
