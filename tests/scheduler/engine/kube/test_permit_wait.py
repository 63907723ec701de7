"""A Permit that waits: upstream's rules, and how the host, copies, replays and `why` deal with a waiting pod."""

import pickle
from datetime import timedelta

import pytest
from attrs import evolve

from gangsched import Engine, GangschedError, PluginError, replay_trace
from gangsched_framework.api import (
    Action,
    ClusterEvent,
    ClusterEventWithHint,
    Code,
    Resource,
    Status,
    unschedulable,
    wait,
)
from gangsched_framework.testing import make_node, make_pod, make_pod_group, make_pods

SECOND = 10**9


class Hold:
    """Lets each pod with the label `hold` wait for that many seconds, and logs the calls that follow."""

    name, label = "Hold", "hold"

    def __init__(self, args, handle):
        self.handle, self.calls = handle, []

    def permit(self, state, pod, node_name):
        return wait(timedelta(seconds=int(pod.labels[self.label]))) if self.label in pod.labels else None

    def reserve(self, state, pod, node_name):
        state.write("Hold/note", f"of {pod.name}")
        self.calls.append(f"reserve {pod.name}")

    def unreserve(self, state, pod, node_name):
        self.calls.append(f"unreserve {state.read('Hold/note')}")

    def pre_bind(self, state, pod, node_name):
        self.calls.append(f"pre_bind {pod.name}")

    def post_bind(self, state, pod, node_name):
        self.calls.append(f"post_bind {state.read('Hold/note')}")

    def events_to_register(self):
        return [ClusterEventWithHint(ClusterEvent(Resource.NODE, Action.ADD))]

    def export_state(self):
        return self.calls

    def restore_state(self, state):
        self.calls = state


class Second(Hold):
    name, label = "Second", "second"


class HandleOnly:
    """Has a handle, and takes no part in finding a node."""

    name = "Hold"

    def __init__(self, args, handle):
        self.handle = handle

    def post_bind(self, pod, node_name): ...


def node(name="n", gpus=2):
    return make_node(name).capacity(gpu=gpus, pods=110).obj()


def held(name="p", seconds=20, gpus=2):
    return make_pod(name).label("hold", str(seconds)).requests(gpu=gpus)


def cluster(*objects, plugins=(Hold,), **options):
    engine = Engine(plugins=plugins, **options)
    engine.apply(node(), *objects)
    engine.run_ready()
    return engine


def plugin(engine):
    return engine.core.frameworks["default-scheduler"].plugins["Hold"]


def waiting(engine):
    return {each.pod.name: each for each in plugin(engine).handle.waiting_pods}


def condition(engine, name="p"):
    found = engine.cluster.pods[f"default/{name}"].condition("PodScheduled")
    return found and (found.reason, found.message, found.last_transition_time / SECOND)


# --- upstream's rules -------------------------------------------------------------------------------------------------


def test_a_waiting_pod_holds_its_node_and_is_bound_once_it_is_allowed():
    engine = cluster(held().obj())
    engine.apply(make_pod("other").requests(gpu=1).obj())
    engine.run_ready()
    assert engine.bindings == {}
    assert waiting(engine)["p"].node_name == "n"
    assert engine.queue_state().in_flight == ("default/p",)
    assert condition(engine) is None
    waiting(engine)["p"].allow("Hold")
    assert (waiting(engine), engine.bindings) == ({}, {})
    (report,) = engine.run_ready()
    assert (report.entity, report.ends_waits, engine.bindings) == ("pod/default/p", True, {"default/p": "n"})
    assert plugin(engine).calls == ["reserve p", "pre_bind p", "post_bind of p"]


def test_every_plugin_must_allow_the_pod_and_has_its_own_timer():
    engine = cluster(held(seconds=10).label("second", "30").obj(), plugins=(Hold, Second))
    waiting(engine)["p"].allow("Hold")
    waiting(engine)["p"].allow("Unknown")
    engine.run_until(timedelta(seconds=29))
    assert list(waiting(engine)) == ["p"]
    engine.run_until(timedelta(seconds=30))
    assert "after waiting 30s at plugin Second" in condition(engine)[1]


def test_a_later_plugins_rejection_wins_over_a_wait():
    class Refuse:
        def permit(self, state, pod, node_name):
            return unschedulable("no")

    engine = cluster(held().obj(), plugins=(Hold, Refuse))
    assert (waiting(engine), condition(engine)[1]) == ({}, "0/1 nodes are available: 1 no.")


def test_the_first_verdict_stands():
    engine = cluster(held().obj())
    pod = waiting(engine)["p"]
    pod.reject("Hold", "first")
    pod.allow("Hold")
    pod.reject("Hold", "second")
    engine.run_ready()
    assert condition(engine)[:2] == ("Unschedulable", "0/1 nodes are available: 1 first.")
    assert engine.queue_state().parked[0].rejected_by == {"default/p": ("Hold",)}
    assert plugin(engine).calls == ["reserve p", "unreserve of p"]


@pytest.mark.parametrize(
    "seconds, ends, text", [(20, 20, "20s"), (90, 90, "1m30s"), (3600, 900, "15m0s"), (0, 0, "0s")]
)
def test_a_timeout_fires_on_time_even_if_the_clock_moves_past_it(seconds, ends, text):
    engine = cluster(held(seconds=seconds).obj())
    engine.advance(ends + 100)
    assert engine.cluster.nodes["n"].free.get("nvidia.com/gpu") == 2
    engine.run_ready()
    message = f"0/1 nodes are available: 1 rejected due to timeout after waiting {text} at plugin Hold."
    assert condition(engine) == ("Unschedulable", message, ends)


def test_an_event_during_the_wait_counts_when_the_pod_is_requeued():
    engine = cluster(held().obj())
    engine.apply(node("late", gpus=0))
    engine.advance(20)
    assert [each.key for each in engine.queue_state().backoff] == ["pod/default/p"]


def test_a_preempted_waiting_pod_returns_to_the_queue_and_is_not_deleted():
    engine = cluster(held().obj())
    engine.apply(make_pod("high").requests(gpu=2).priority(9).obj())
    notes = [getattr(each, "note", "") for report in engine.run_ready() for each in report.decisions]
    assert (engine.bindings, engine.evicted) == ({"default/high": "n"}, {})
    assert condition(engine)[:2] == ("SchedulerError", "waiting on permit for pod: preempted")
    assert engine.cluster.pods["default/p"].condition("DisruptionTarget") is None
    assert any(note.endswith("(in kube-scheduler memory).") for note in notes)


@pytest.mark.parametrize("is_allowed", [False, True])
def test_deleting_a_waiting_pod_unreserves_it_and_wakes_the_others(is_allowed):
    engine = cluster(held().obj())
    engine.apply(make_pod("other").requests(gpu=1).obj())
    engine.run_ready()
    if is_allowed:
        waiting(engine)["p"].allow("Hold")
    engine.delete("pod/p")
    engine.run_ready()
    assert engine.bindings == {"default/other": "n"}
    assert plugin(engine).calls[:2] == ["reserve p", "unreserve of p"]


def test_an_allowed_pod_is_not_bound_to_a_node_that_is_deleted_before_the_binding():
    engine = cluster(held().obj())
    waiting(engine)["p"].allow("Hold")
    engine.delete("node/n")
    engine.run_ready()
    assert (engine.bindings, plugin(engine).calls) == ({}, ["reserve p", "unreserve of p"])
    assert "the node was deleted" in condition(engine)[1]


def test_a_pod_is_not_bound_to_a_node_that_was_deleted_while_it_waited():
    engine = cluster(held().obj())
    pod = waiting(engine)["p"]
    engine.delete("node/n")
    pod.allow("Hold")
    engine.run_ready()
    assert engine.bindings == {}
    assert "the node was deleted" in condition(engine)[1]


@pytest.mark.parametrize(
    ("change", "is_bound"),
    [
        (lambda core, pod: core.update(evolve(pod, annotations={"a": "b"})), True),
        (lambda core, pod: core.update(evolve(pod, deletion_timestamp=1)), False),
        (lambda core, pod: core.update(pod.bound_to("n")), False),
        (lambda core, pod: core.update_status(pod, "n", pod.status), False),
    ],
    ids=["an edit", "it terminates", "another binds it", "its status shows a node"],
)
def test_an_allowed_pod_is_bound_only_if_it_still_needs_a_node(change, is_bound):
    engine = cluster(held().obj())
    waiting(engine)["p"].allow("Hold")
    change(engine.core, engine.core.pod("default/p"))
    assert (engine.step().pods["default/p"].node == "n") == is_bound
    assert ("unreserve of p" in plugin(engine).calls) != is_bound
    assert engine.queue_state().in_flight == ()


def test_a_pod_that_is_deleted_during_its_cycle_does_not_wait():
    engine = cluster()
    engine.apply(held().obj())
    cycle = engine.core.pop()
    cycle.decide()
    engine.core.delete(held().obj())
    cycle.submit()
    engine.run_ready()
    assert (waiting(engine), plugin(engine).calls[-1]) == ({}, "unreserve of p")


def test_ended_waits_are_reported_in_the_order_of_their_ends():
    group, members = make_pod_group("g").min_count(2), make_pods(2, "g").label("hold", "10").in_group("g")
    engine = cluster(held("late", seconds=20).obj(), group.obj(), members.obj())
    engine.advance(20)
    for entity, first_pod in (("podgroup/default/g", "g-0"), ("pod/default/late", "late")):
        assert engine.core.peek() == entity
        cycle = engine.core.pop()
        cycle.decide()
        assert (cycle.entity.pod.name, cycle.submit().entity) == (first_pod, entity)


def test_a_drain_does_not_see_a_waiting_pod():
    engine = cluster(held().obj())
    assert engine.api_server.drain(engine.core.node("n")) == []


def test_activate_moves_a_parked_pod_to_the_active_queue():
    engine = cluster(make_pod("large").requests(gpu=4).obj())
    assert engine.run_ready() == []
    plugin(engine).handle.activate([engine.cluster.pods["default/large"]])
    assert [report.entity for report in engine.run_ready()] == ["pod/default/large"]


def test_a_pod_that_is_activated_during_its_cycle_backs_off_if_it_fails():
    engine = cluster()
    engine.apply(make_pod("large").requests(gpu=4).obj())
    cycle = engine.core.pop()
    plugin(engine).handle.activate([cycle.entity.pod])
    cycle.decide()
    cycle.submit()
    assert [each.key for each in engine.queue_state().backoff] == ["pod/default/large"]


@pytest.mark.parametrize("index", [0, 1])
def test_activate_retries_one_of_several_equal_pods_although_their_failure_is_known(index):
    engine, pods = cluster(plugins=(HandleOnly,), idle=True), make_pods(3, "large").requests(gpu=4).obj()
    engine.apply(pods)
    engine.run_until("20m")
    plugin(engine).handle.activate([pods[index]])
    assert engine.core.peek() == pods[index].entity_key


def test_activate_retries_a_gang_whose_retries_are_being_skipped():
    large = make_pod("large").requests(gpu=4).in_group("g").obj()
    engine = cluster(make_pod_group("g").min_count(1).obj(), large, plugins=(HandleOnly,), idle=True)
    engine.run_until("20s")
    plugin(engine).handle.activate([large])
    assert engine.core.peek() == "podgroup/default/g"


@pytest.mark.parametrize(
    "answer, words", [(lambda: wait(20), "expected a timedelta"), (lambda: wait("a text"), "reason=")]
)
def test_a_bad_timeout_is_refused(answer, words):
    with pytest.raises(GangschedError, match=words):
        answer()


def test_a_wait_without_a_timeout_stops_the_run_and_says_what_to_return():
    class Bare:
        def permit(self, state, pod, node_name):
            return Status(Code.WAIT)

    with pytest.raises(PluginError, match=r"plugin Bare: .* return wait\(timedelta"):
        cluster(make_pod("p").obj(), plugins=(Bare,))


def test_a_host_that_cannot_wait_gets_an_error_also_in_a_fork():
    engine = cluster()
    engine.core.waiting_pods.refusal = "this host cannot wait"
    fork = engine.fork()
    fork.apply(held().obj())
    fork.run_ready()
    assert condition(fork)[:2] == ("SchedulerError", 'running Permit plugin "Hold": this host cannot wait')


def test_a_host_that_pops_its_own_cycles_gets_the_end_of_a_wait():
    engine = cluster(held().obj())
    waiting(engine)["p"].allow("Hold")
    cycle = engine.core.pop()
    assert cycle.decide() is False
    assert cycle.submit().pods["default/p"].node == "n"


# --- native groups ----------------------------------------------------------------------------------------------------


def group_condition(engine):
    return [each.status for each in engine.cluster.groups["podgroup/default/g"].conditions]


def gang():
    return make_pod_group("g").min_count(2).obj(), *make_pods(2, "g").label("hold", "20").in_group("g").obj()


def test_a_group_is_marked_as_scheduled_only_when_its_pods_are_bound():
    engine = cluster(*gang())
    waiting(engine)["g-0"].allow("Hold")
    engine.run_ready()
    assert (list(engine.bindings), group_condition(engine)) == (["default/g-0"], [])
    waiting(engine)["g-1"].allow("Hold")
    engine.run_ready()
    assert group_condition(engine) == ["True"]


def test_a_group_is_marked_at_once_although_a_stranger_waits():
    engine = cluster(held().obj())
    engine.apply(make_pod_group("g").min_count(1).obj(), make_pod("g-0").in_group("g").obj())
    engine.run_ready()
    assert group_condition(engine) == ["True"]


def test_the_end_of_a_groups_waits_has_the_attempt_of_its_first_pod():
    engine = cluster(make_pod_group("g").min_count(1).obj(), held("retried", gpus=4).in_group("g").obj())
    engine.apply(node("large", gpus=4), held("late").in_group("g").obj())
    engine.run_until("10s")
    for name in ("retried", "late"):
        waiting(engine)[name].allow("Hold")
    assert engine.step().attempt == 2


def test_a_group_whose_pods_time_out_is_not_marked():
    engine = cluster(*gang())
    engine.run()
    assert (engine.bindings, group_condition(engine)) == ({}, [])


# --- the end of a run -------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("options", [{}, {"idle": True}, {"retry": "on-release"}, {"finish_by_duration": True}])
def test_a_run_awaits_the_timeout_and_gives_the_freed_node_to_another_pod(options):
    engine = cluster(held().obj(), **options)
    engine.apply(make_pod("other").requests(gpu=1).obj())
    engine.run()
    if options.get("retry"):  # the first in the queue gets the freed node again
        assert engine.bindings == {}
    else:
        assert engine.bindings == {"default/other": "n"}
    assert engine.now >= 20 * SECOND


@pytest.mark.parametrize("seconds", [0, 20])
def test_a_run_ends_although_pods_wake_each_other_for_ever(seconds):
    class Restless(Hold):
        def events_to_register(self):
            return [ClusterEventWithHint(ClusterEvent(Resource.ASSIGNED_POD, Action.DELETE))]

    engine = Engine(plugins=[Restless])
    engine.apply(node(), *(held(name, seconds, gpus=1).obj() for name in "abc"))
    assert len(engine.run(max_cycles=500)) < 50
    engine.run_until(engine.now + 60 * SECOND)
    assert engine.bindings == {}


# --- copies and questions ---------------------------------------------------------------------------------------------


def loaded(engine, folder):
    engine.save(folder / "saved")
    return Engine.load(folder / "saved", plugins=[Hold])


@pytest.mark.parametrize(
    "copy_of", [lambda engine, _: engine.fork(), lambda engine, _: pickle.loads(pickle.dumps(engine)), loaded]
)
def test_a_copy_keeps_the_wait_its_timer_its_state_and_its_missed_events(copy_of, tmp_path):
    engine = cluster(held().obj())
    engine.advance(5)
    engine.apply(node("late", gpus=0))
    copy = copy_of(engine, tmp_path)
    copy.advance(15)
    assert [each.key for each in copy.queue_state().backoff] == ["pod/default/p"]
    assert plugin(copy).calls == ["reserve p", "unreserve of p"]
    assert copy_of(copy, tmp_path).step().pods["default/p"].plugins == ("Hold",)
    assert list(waiting(engine)) == ["p"]


@pytest.mark.parametrize(
    ("request_of", "entity", "node_name"),
    [
        (lambda engine: waiting(engine)["p"].allow("Hold"), "p", "n"),
        (lambda engine: waiting(engine)["p"].reject("Hold", "no"), "p", None),
        (lambda engine: plugin(engine).handle.activate([engine.core.pod("default/large")]), "large", None),
    ],
    ids=["allow", "reject", "activate"],
)
def test_a_copy_carries_out_what_a_plugin_has_just_asked_for(request_of, entity, node_name):
    engine = cluster(held().obj(), make_pod("large").requests(gpu=4).obj())
    request_of(engine)
    assert engine.fork().step().pods[f"default/{entity}"].node == node_name


def test_a_copy_reports_a_timeout_that_the_original_has_not_reported_yet():
    engine = cluster(held().obj())
    engine.advance(20)
    report = engine.fork().step()
    assert (report.entity, report.ends_waits) == ("pod/default/p", True)


def test_a_copy_takes_the_answer_to_an_open_binding_with_the_pods_state():
    engine = cluster()
    engine.apply(make_pod("p").obj())
    engine.core.step()
    copy = engine.fork()
    assert copy.core.bound("default/p").note == "Successfully assigned default/p to n"
    assert plugin(copy).calls[-1] == "post_bind of p"


def test_views_do_not_call_a_waiting_pod_running():
    engine = cluster(held().obj())
    assert engine.cluster.jobs["pod/default/p"].state == "waiting"
    assert engine.cluster.nodes["n"].free.get("nvidia.com/gpu") == 0
    explanation = engine.explain("p")
    assert (explanation.node, explanation.waiting.container) == ("", "in flight")
    assert "for the plugin Hold" in explanation.waiting.reason


def test_why_names_the_plugin_that_the_pod_waits_for():
    engine = cluster(held().obj())
    answer = engine.why("p")
    assert (answer.state, answer.cause, answer.bound) == ("waiting", "gated", 0)
    assert "the plugin Hold stops it at Permit: rejected due to timeout" in answer.summary
    assert "Pod p waits at Permit on node n for the plugin Hold (timeout 20s)" in str(answer).replace("\n  ", " ")
    assert [each.cause for each in engine.why()] == ["gated"]
    assert list(waiting(engine)) == ["p"]


@pytest.mark.parametrize("method", ["permit", "pre_bind", "bind"])
def test_why_quotes_a_plugin_that_refuses_the_binding(method):
    refusing = type("Approval", (), {method: lambda self, state, pod, node_name: unschedulable("not approved")})
    answer = cluster(make_pod("p").obj(), plugins=(refusing,)).why("p")
    assert "not approved" in answer.summary


def test_a_dry_run_ignores_what_plugins_say_about_waiting_pods():
    class AllOrNothing(Hold):
        def unreserve(self, state, pod, node_name):
            for each in self.handle.waiting_pods:
                each.reject(self.name, "a sibling has failed")

    engine = cluster(held(gpus=1).obj(), plugins=(AllOrNothing,))
    engine.apply(held("q", gpus=1).obj())
    engine.explain("q")
    engine.core.evaluate("pod/default/q")
    assert list(waiting(engine)) == ["p"]


# --- replays ----------------------------------------------------------------------------------------------------------


class GangByPermit:
    def __init__(self, args, handle):
        self.handle = handle

    def permit(self, state, pod, node_name):
        forest = self.handle.forest
        if len(forest.scheduled_pods(pod.group_key)) < forest.group(pod.group_key).job_minimum:
            return wait(timedelta(seconds=60))
        for each in self.handle.waiting_pods:
            if each.pod.group_key == pod.group_key:
                each.allow("GangByPermit")


def job(name, submit, duration, pods):
    return {"name": name, "submit": submit, "duration": duration, "pods": pods, "gpus": 8 * pods}


@pytest.mark.quick(only=["options1"])
@pytest.mark.parametrize(
    "options",
    [{}, {"retry": "backoff"}, {"policy": "fifo"}, {"policy": "easy"}, {"policy": "drf"}, {"policy": "kueue"}],
)
def test_a_replay_binds_a_gang_when_it_is_whole(options):
    jobs = [job("first", 0, 100, 1), job("wide", 10, 50, 2)]
    replay = replay_trace(jobs, "2x8gpu", gangs="none", plugins=[GangByPermit], check=True, causes=True, **options)
    assert len({pod["bound"] for pod in replay.pods if pod["bound"]}) == 1
    assert 100 <= replay.jobs[1]["placed"] <= 115


def test_a_replay_counts_the_gpus_of_waiting_pods_as_held():
    jobs = [job("first", 0, 100, 1), job("wide", 10, 50, 2)]
    by_use = replay_trace(jobs, "2x8gpu", gangs="none", plugins=[GangByPermit]).summary["gpu_seconds"]
    assert by_use == {"capacity": 16 * 150, "useful": 8 * 100 + 16 * 50, "held": 8 * 90, "idle": 8 * 10, "lost": 0}


def test_a_replay_ends_if_a_gang_is_never_whole_and_says_why():
    replay = replay_trace([job("wide", 0, 50, 3)], "2x8gpu", gangs="none", plugins=[GangByPermit])
    assert replay.bindings == {}
    assert not any("never tried" in pod["why"] or not pod["why"] for pod in replay.pods)
