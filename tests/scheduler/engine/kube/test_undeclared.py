"""Under ``retry: on-release``, a job that an undeclared plugin has refused is tried every five minutes."""

from collections import Counter

import pytest

from gangsched import Engine, make_node, make_pod, make_pod_group, make_pods, replay_trace
from gangsched_framework.api import LowerPriorityPreemption, Preemption, unresolvable, unschedulable
from gangsched_framework.durations import DURATION, SECOND

MINUTE = 60 * SECOND
OPENING = 58 * MINUTE
NODE = make_node("n").capacity(gpu=8).label("rack", "a").obj()


def is_of_night(pod):
    return pod.name.startswith(("night", "job-000001"))  # the latter is the first row of a job table


class Timed:
    def __init__(self, args, handle):
        self.clock = handle.clock

    def verdict(self, pod):
        return unschedulable("too early") if self.clock.time < OPENING and is_of_night(pod) else None


class Filter(Timed):
    def filter(self, state, pod, node):
        return self.verdict(pod)


class PreFilter(Timed):
    def pre_filter(self, state, pod, nodes):
        return None, self.verdict(pod)


class Reserve(Timed):
    def reserve(self, state, pod, node_name):
        return self.verdict(pod)

    def unreserve(self, state, pod, node_name): ...


class Permit(Timed):
    def permit(self, state, pod, node_name):
        return self.verdict(pod)


class Feasible(Timed):
    def placement_feasible(self, state, group, args):
        return unschedulable("too early") if self.clock.time < OPENING else None


class EvictsLater(LowerPriorityPreemption):
    def victims(self, preemptor, running):
        return running if self.handle.clock.time >= OPENING else ()


class EvictsAnyoneLater(Preemption):
    victims = EvictsLater.victims


class Never:
    def filter(self, state, pod, node):
        return unresolvable("never") if is_of_night(pod) else None


class ShortestFirst:
    def sort_key(self, job):
        return (job.duration,)


def lone(name, gpus=8, priority=0):
    return [make_pod(name).requests(gpu=gpus).priority(priority).annotation(DURATION, "9h").obj()]


def gang(name, gpus=8, priority=0, duration="9h", in_rack=False):
    group = make_pod_group(name).min_count(2).priority(priority).annotation(DURATION, duration)
    pods = make_pods(2, name).requests(gpu=gpus // 2).priority(priority).in_group(name)
    return [(group.topology("rack") if in_rack else group).obj(), *pods.obj()]


def gang_in_rack(name, **options):
    return gang(name, in_rack=True, **options)


def engine_with(plugins, *objects, **options):
    engine = Engine(plugins=plugins, retry="on-release", on_warning=lambda _: None, **options)
    engine.apply(NODE, *objects)
    return engine


def running(engine):
    return {key.removeprefix("default/").partition("-")[0] for key in engine.bindings}


def assert_starts_on_the_hour(engine):
    engine.run_until(60 * MINUTE - 1)
    assert "night" not in running(engine)
    engine.run_until(60 * MINUTE)
    assert running(engine) == {"night"}


def attempts_in_an_hour(engine):
    attempts = Counter()
    engine.on_report.append(lambda report: attempts.update([report.entity.name]))
    engine.run_until("1h")
    return attempts


@pytest.mark.parametrize("accelerators", [True, False])
@pytest.mark.parametrize("job", [lone, gang, gang_in_rack])
@pytest.mark.parametrize("plugin", [Filter, PreFilter, Reserve, Permit])
def test_a_refused_job_starts_at_the_first_retry_after_the_refusal_ends(plugin, job, accelerators):
    engine = engine_with([plugin], job("night"), accelerators=accelerators)
    if plugin is Permit and job is not lone:  # such a gang is also tried in the last instant of each call
        engine.run_until("2h")
        assert {pod.status.start_time for pod in engine.cluster.pods.values()} == {60 * MINUTE}
    else:
        assert_starts_on_the_hour(engine)


@pytest.mark.parametrize("finish_by_duration", [False, True])
def test_a_run_ends_although_permit_refuses_a_gang(finish_by_duration):
    engine = engine_with([Permit], gang("night"), finish_by_duration=finish_by_duration)
    engine.run()
    assert running(engine) == set()
    assert engine.now < OPENING


def test_a_refusal_of_the_placement_counts():
    assert_starts_on_the_hour(engine_with([Feasible], gang("night")))


@pytest.mark.parametrize("job", [lone, gang])
@pytest.mark.parametrize("plugin", [EvictsLater, EvictsAnyoneLater, Filter])
def test_a_refusal_counts_although_only_the_search_for_victims_meets_it(plugin, job):
    engine = engine_with([plugin], lone("low", priority=0 if plugin is not EvictsAnyoneLater else 5))
    engine.run_ready()
    engine.apply(job("night", priority=5))
    assert_starts_on_the_hour(engine)


def test_an_instance_that_reads_a_switch_of_the_program_is_asked_again():
    class Switch:
        is_open = False

        def filter(self, state, pod, node):
            return None if self.is_open else unresolvable("closed")

    engine = engine_with([switch := Switch()], lone("night"))
    engine.run_until(OPENING)
    switch.is_open = True
    assert_starts_on_the_hour(engine)


@pytest.mark.quick(only=["fifo"])
@pytest.mark.parametrize("policy", ["fifo", "drf", "strict-fifo", "easy", "conservative"])
def test_each_kind_of_preset_asks_again(policy):
    assert_starts_on_the_hour(engine_with([Filter], gang("night"), policy=policy))


def test_the_refused_jobs_return_together_so_that_the_sort_decides():
    engine = Engine(plugins=[ShortestFirst, Filter])
    engine.apply(NODE, gang("nightlong", duration="9h"))
    engine.run_until("2m")
    engine.apply(gang("nightshort", duration="1h"))
    engine.run_until("65m")
    assert running(engine) == {"nightshort"}
    assert engine.warnings == []


@pytest.mark.parametrize("accelerators", [True, False])
def test_a_job_that_only_lacks_room_is_not_tried_more_often(accelerators):
    others = lone("low", gpus=2), lone("wide", gpus=9, priority=1), gang("wider", gpus=10, priority=1)
    plugins = [Never]
    without = attempts_in_an_hour(engine_with(plugins, *others, accelerators=accelerators))
    beside = attempts_in_an_hour(engine_with(plugins, *others, lone("night", gpus=1), accelerators=accelerators))
    assert max(without.values()) == 1
    assert beside == {**without, "night": 13}


def test_a_preemption_plugin_is_not_asked_again_while_nobody_has_a_lower_priority():
    engine = engine_with([EvictsLater], lone("holder"), lone("equal"), accelerators=False)
    assert attempts_in_an_hour(engine) == {"holder": 1, "equal": 1}


@pytest.mark.parametrize("declaration", [{"stateless": True}, {"refusal_expires": lambda *_: None}])
def test_a_plugin_that_has_declared_itself_is_not_asked_again(declaration):
    engine = engine_with([type("Declared", (Never,), declaration)], lone("night"))
    assert attempts_in_an_hour(engine) == {"night": 1}
    assert engine.next_due() is None


def test_no_timer_outlives_the_job():
    engine = engine_with([Never], gang("night"))
    engine.run_ready()
    assert engine.next_due() == 5 * MINUTE
    engine.delete("podgroup/night", "pod/night-0", "pod/night-1")
    assert engine.next_due() is None


@pytest.mark.parametrize("finish_by_duration, end", [(False, 0), (True, 9 * 60 * MINUTE)])
def test_a_run_does_not_wait_for_these_retries(finish_by_duration, end):
    engine = engine_with([Never], gang("night", gpus=2), lone("day", gpus=2), finish_by_duration=finish_by_duration)
    engine.run()
    assert engine.now == end


@pytest.mark.parametrize("plugin, placed", [(Filter, 3600), (Never, None)])
def test_a_replay_retries_while_other_work_runs_and_then_ends(plugin, placed):
    jobs = [{"name": name, "submit": 0, "duration": "2h", "gpus": 4} for name in ("night", "day")]
    replay = replay_trace(jobs, "1x8gpu", policy="drf", plugins=[plugin])
    assert {job["name"]: job["placed"] for job in replay.whole_jobs} == {"day": 0, "night": placed}


@pytest.mark.parametrize("route", ["fork", "checkpoint"])
def test_a_copy_keeps_the_retry(route, tmp_path):
    engine = engine_with([Filter], gang("night"))
    engine.run_until("57m")
    engine.save(tmp_path / "saved")
    assert_starts_on_the_hour(engine.fork() if route == "fork" else Engine.load(tmp_path / "saved", plugins=[Filter]))


def test_a_fork_inside_the_instant_of_the_retry_keeps_it():
    engine, forks = engine_with([Filter], gang("night")), []
    engine.run_until("60m", lambda: forks.append(engine.fork()))
    forks[0].run_until("60m")
    assert running(forks[0]) == {"night"}


@pytest.mark.parametrize("finish_by_duration", [False, True])
def test_a_run_asks_again_if_time_has_passed_since_the_refusal(finish_by_duration):
    engine = engine_with([Filter], *lone("night"), finish_by_duration=finish_by_duration)
    engine.run_until(OPENING + SECOND)  # the last retry was at 55 minutes
    assert running(engine) == set()
    fork = engine.fork()
    fork.run(max_cycles=1)
    assert (fork.now, running(fork)) == (OPENING + SECOND, {"night"})


def test_a_second_run_at_the_same_time_asks_nothing():
    engine = engine_with([Never], *lone("night"))
    assert [len(engine.run()) for _ in range(2)] == [1, 0]
