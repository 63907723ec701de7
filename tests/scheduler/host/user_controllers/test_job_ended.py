"""``Controller.job_ended`` tells of each job's end once, with its outcome."""

import pytest

from gangsched import Engine, replay_trace
from gangsched.controllers import Controller
from gangsched_framework.api import unresolvable
from gangsched_framework.durations import SECOND
from gangsched_framework.testing import make_node, make_pod, make_pod_group, make_pods
from tests.kueue_manifests import node
from tests.pool_manifests import job
from tests.scheduler.host.running import app
from tests.scheduler.host.user_controllers.test_user_controllers import FIRST_JOBS, RUN_AFTER, chain, timed


class Ends(Controller):
    def __init__(self):
        self.news, self.told = [], []

    def job_ended(self, job, outcome):
        self.news.append((job, outcome))

    def reconcile(self, client):
        self.told += [(*each, client.now // SECOND) for each in self.news]
        self.news = []


def watched(*objects, **options):
    ends = Ends()
    engine = Engine(plugins=[ends], **options)
    engine.apply(node(), *objects)
    return engine, ends.told


def gang():
    return [make_pod_group("a").min_count(2).obj(), *make_pods(2, "a").in_group("a").obj()]


def two_completions(**spec):
    first = job("a", seconds=100)
    first["spec"] |= {"completions": 2, **spec}
    return first


@pytest.mark.quick(every=1)
@pytest.mark.parametrize("name", FIRST_JOBS)
def test_a_pod_a_gang_and_a_tree_succeed_with_their_last_pod(name):
    engine, told = watched(FIRST_JOBS[name], finish_by_duration=True)
    engine.run()
    assert told == [(name, "succeeded", 100)]


@pytest.mark.parametrize("spec", [{}, {"ttlSecondsAfterFinished": 0}])
def test_a_job_succeeds_with_its_last_completion_also_in_a_fork(spec):
    engine, told = watched(two_completions(**spec), finish_by_duration=True)
    engine.run_until("150s")
    fork = engine.fork()
    for each in (engine, fork):
        each.run()
    assert told == fork.supplied_plugins[0].told == [("job/default/a", "succeeded", 200)]


@pytest.mark.parametrize("spec", [{}, {"ttlSecondsAfterFinished": 0}])
def test_a_job_fails_at_its_deadline_although_a_pod_has_succeeded(spec):
    engine, told = watched(two_completions(activeDeadlineSeconds=150, **spec), finish_by_duration=True)
    engine.run()
    assert told == [("job/default/a", "failed", 150)]


@pytest.mark.quick(every=1)
@pytest.mark.parametrize(
    ("objects", "name"),
    [
        (make_pod("a").obj(), "pod/default/a"),
        (gang(), "podgroup/default/a"),
        (job("a"), "job/default/a"),
        (app("Deployment", "a"), "deployment/default/a"),
    ],
)
def test_a_job_that_is_deleted(objects, name):
    engine, told = watched(objects)
    engine.run()
    engine.delete(name)
    assert told == [(name, "deleted", 0)]


@pytest.mark.parametrize(("objects", "name"), [(gang(), "podgroup/default/a"), (job("a"), "job/default/a")])
def test_the_deletion_of_a_finished_job_is_no_second_end(objects, name):
    engine, told = watched(objects)
    engine.run()
    engine.finish(name)
    engine.delete(objects)
    engine.run()
    assert told == [(name, "succeeded", 0)]


def test_an_eviction_ends_no_job_whose_pod_returns():
    engine, told = watched(job("a"))
    engine.run()
    engine.evict("pod/a-00000")
    engine.run()
    assert told == []


def test_the_end_of_a_gang_that_kueue_deletes_is_told_at_once():
    class NoNode:
        def filter(self, state, pod, node):
            return unresolvable("no node suits it")

    ends = Ends()
    engine = Engine(policy="kueue", plugins=[ends, NoNode])
    engine.apply(make_node("n").capacity(cpu=8).obj(), gang())
    engine.run_until("2h")
    assert ends.told == [("podgroup/default/a", "deleted", 1800)]


def test_a_replay_tells_it_too():
    ends = Ends()
    replay_trace([{"name": "a", "submit": 0, "duration": 100, "gpus": 8}], "1x8gpu", plugins=[ends], quiet=True)
    ((name, outcome, time),) = ends.told
    assert (name.partition("/")[0], outcome, time) == ("podgroup", "succeeded", 100)


def test_run_after_starts_no_job_whose_predecessor_has_failed():
    second, first = chain()
    first["spec"]["backoffLimit"] = 0
    engine = Engine(plugins=[RUN_AFTER], finish_by_duration=True)
    engine.apply(node(), first, second)
    engine.run_until("150s")
    engine.evict("job/a")
    engine.run_until("160s")
    assert (engine.job_state("job/a"), engine.bindings) == ("failed", {})


def test_a_copy_of_the_former_recipe_may_keep_its_method_ended():
    class Old(Controller):
        def ended(self, job, client):
            raise AssertionError

    engine = Engine(plugins=[Old], finish_by_duration=True)
    engine.apply(node(), timed(make_pod("a"), 100))
    engine.run()
    assert engine.now == 100 * SECOND
