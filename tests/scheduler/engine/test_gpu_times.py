"""The GPU time that a job has had, as a sort key, a plugin and a controller read it."""

from datetime import timedelta

import pytest

from gangsched import Engine, GangschedError
from gangsched.controllers import Controller
from gangsched_framework.api import unschedulable
from gangsched_framework.testing import make_pod
from tests.scheduler.why.manifests import job, node, template


class LeastAttained:
    def sort_key(self, job):
        return (job.gpu_seconds, job.arrival)


class LeastAttainedInQueue:
    def job_key(self, job):
        return (job.gpu_seconds,)


def attained(engine):
    return {name.rpartition("/")[2]: engine.cluster.gpu_seconds(each) for name, each in engine.cluster.jobs.items()}


def until(engine, seconds):
    engine.run_until(timedelta(seconds=seconds))


@pytest.mark.parametrize("gang", [{}, {"scheduling": None}])
def test_it_grows_while_a_job_runs_and_outlasts_an_eviction_and_a_checkpoint(tmp_path, gang):
    engine = Engine(policy="fifo")
    engine.apply(node("n"), job("a", 2, template(2), **gang), job("cpu", 1, template(0)))
    until(engine, 60)
    assert attained(engine) == {"a": 240, "cpu": 0}
    engine.drain("n")
    until(engine, 100)
    engine.save(tmp_path / "engine")
    engine = Engine.load(tmp_path / "engine")
    assert attained(engine)["a"] == 240
    engine.apply(node("n"))
    until(engine, 110)
    engine.evict("a")
    assert attained(engine)["a"] == 280


def test_a_later_job_of_the_same_name_starts_from_0():
    engine = Engine(policy="fifo")
    engine.apply(node("n"), job("a", 1))
    until(engine, 60)
    engine.delete("job/a")
    until(engine, 61)
    engine.apply(job("a", 1))
    assert attained(engine) == {"a": 0}


def test_the_records_of_ended_jobs_are_dropped(monkeypatch):
    monkeypatch.setattr("gangsched.engine.cluster.gpu_times._FEW_RECORDS", 2)
    engine = Engine(policy="fifo")
    engine.apply(node("n"), job("kept", 1, template(1)))
    until(engine, 10)
    engine.evict("kept")
    for second in range(11, 31):
        engine.apply(make_pod(f"p{second}").requests(gpu=1).obj())
        until(engine, second)
        engine.finish(f"p{second}")
    assert attained(engine) == {"kept": 30}
    assert len(engine.core.world.gpu_times.export_state()["records"]) <= 6


@pytest.mark.parametrize(("plugins", "first"), [([], "old"), ([LeastAttained], "new"), ([LeastAttainedInQueue], "new")])
def test_a_sort_key_lets_the_job_with_less_service_go_first(plugins, first):
    engine = Engine(policy="drf" if plugins == [LeastAttainedInQueue] else "fifo", plugins=plugins)
    engine.apply(node("n"), job("old", 1))
    until(engine, 60)
    engine.apply(job("new", 1))
    until(engine, 70)
    engine.evict("old")
    until(engine, 80)
    assert [pod.split("/")[1][:3] for pod in engine.bindings] == [first]


@pytest.mark.parametrize("retries", [True, False])
def test_a_controller_has_a_job_tried_again_when_only_time_has_passed(retries):
    class Embargo(Controller):
        def filter(self, state, pod, node):
            return None if self.is_over else unschedulable("not yet")

        def events_to_register(self):
            return ()

        def reconcile(self, client):
            self.is_over = client.now >= 60 * 10**9
            if not self.is_over:
                client.requeue_after(60)
            elif retries:
                client.retry(*client.cluster.pods.values())

    engine = Engine(policy="fifo", plugins=[Embargo])
    engine.apply(node("n"), job("a", 1))
    until(engine, 59)
    assert not engine.bindings
    until(engine, 60)
    assert len(engine.bindings) == retries


@pytest.mark.parametrize("given", ["job/default/train", None, make_pod("p").obj()])
def test_only_a_job_of_the_view_has_gpu_seconds(given):
    with pytest.raises(GangschedError, match=r"expected a job, such as cluster.jobs\[NAME\]"):
        Engine().cluster.gpu_seconds(given)


@pytest.mark.parametrize("gang", [{}, {"scheduling": None}])
def test_it_survives_a_suspension_and_goes_with_the_workload(tmp_path, gang):
    engine = Engine(policy="fifo")
    engine.apply(node("n"), job("a", 2, template(4), **gang))
    until(engine, 100)
    engine.apply(job("a", 2, template(4), suspend=True, **gang))
    until(engine, 150)
    engine.save(tmp_path / "engine")
    engine = Engine.load(tmp_path / "engine")
    assert attained(engine) == {"a": 800}
    engine.apply(job("a", 2, template(4), suspend=False, **gang))
    until(engine, 160)
    assert attained(engine) == {"a": 880}
    engine.delete("job/a")
    engine.apply(job("a", 2, template(4), **gang))
    assert attained(engine) == {"a": 0}


def test_it_includes_finished_completions():
    engine = Engine(policy="fifo")
    engine.apply(node("n"), job("a", 2, template(1), completions=5, scheduling=None))
    for second in (10, 20):
        until(engine, second)
        engine.finish(next(iter(engine.bindings)))
        assert attained(engine) == {"a": 2 * second}


def test_a_new_pod_inherits_nothing_from_a_namesake_that_ends_at_that_instant():
    engine, pod = Engine(), make_pod("p").requests(gpu=1).obj()
    engine.apply(node("n"), pod)
    until(engine, 10)
    engine.finish("p")
    engine.apply(pod)
    assert attained(engine) == {"p": 0}


def test_the_records_of_an_old_checkpoint_are_added_up_by_job():
    engine = Engine()
    engine.apply(job("a", 2, scheduling=None))
    records = {pod.entity_key: (7000 * 10**9, 0) for pod in engine.cluster.pods.values()}
    engine.core.world.gpu_times.restore_state({"records": records})
    assert attained(engine) == {"a": 14}
