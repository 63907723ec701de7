"""A plugin gets the calls that upstream's framework makes, and its answers have the effects that they have there."""

import pytest

from gangsched import Engine
from gangsched_framework.api import (
    Action,
    ClusterEvent,
    ClusterEventWithHint,
    Code,
    PodGroupPostFilterResult,
    PostFilterResult,
    Resource,
    Status,
    error,
    unresolvable,
    unschedulable,
)
from gangsched_framework.testing import make_node, make_pod, make_pod_group


def plugin_with(**methods):
    return type("Mine", (), methods)


def on(resource, action):
    return lambda self: [ClusterEventWithHint(ClusterEvent(resource, action))]


def node(name="n"):
    return make_node(name).capacity(cpu=4, pods=110).obj()


def cluster(plugin, *objects):
    engine = Engine(plugins=[plugin])
    engine.apply(node(), *objects)
    return engine


def recording(calls):
    def method(name):
        return lambda self, state, pod, node_name: calls.append(name)

    return plugin_with(**{name: method(name) for name in ("reserve", "unreserve", "permit", "pre_bind")})


@pytest.mark.parametrize("event_in_cycle", [False, True])
def test_a_pod_without_a_group_is_reserved_once(event_in_cycle):
    calls = []
    core = cluster(recording(calls), make_pod("p").obj()).core
    cycle = core.pop()
    cycle.decide()
    if event_in_cycle:
        core.add(node("late"))
    assert cycle.submit().pods["default/p"].node == "n"
    assert calls == ["reserve", "permit", "pre_bind"]


def test_a_reserved_pod_that_somebody_else_binds_is_unreserved():
    calls, pod = [], make_pod("p").obj()
    core = cluster(recording(calls), pod).core
    cycle = core.pop()
    cycle.decide()
    core.update(pod.bound_to("n"))
    cycle.submit()
    assert calls == ["reserve", "unreserve"]


def test_a_member_is_reserved_for_the_trial_and_again_for_its_binding():
    calls = []
    cluster(recording(calls), make_pod_group("g").min_count(1).obj(), make_pod("p").in_group("g").obj()).run()
    assert calls == ["reserve", "unreserve", "reserve", "permit", "pre_bind"]


def test_a_rejection_at_reserve_parks_the_pod_without_preemption():
    plugin = plugin_with(
        reserve=lambda self, state, pod, node_name: unschedulable("taken"),
        unreserve=lambda self, state, pod, node_name: None,
        post_filter=lambda self, state, pod, statuses: (None, error("must not be called")),
        events_to_register=on(Resource.NODE, Action.ADD),
    )
    engine = cluster(plugin, make_pod("p").obj())
    (report,) = engine.run_ready()
    assert report.pods["default/p"].status.message == "0/1 nodes are available: 1 taken."
    assert engine.queue_state().parked[0].rejected_by == {"default/p": ("Mine",)}
    assert "taken" in engine.why("p").summary


@pytest.mark.parametrize("refusal, nodes", [(unschedulable, ["n"]), (unresolvable, [])])
def test_post_filter_gets_every_node_after_pre_filter_answers_unschedulable(refusal, nodes):
    seen = []

    def post_filter(self, state, pod, statuses):
        seen.append(list(statuses))
        return None, unresolvable("no")

    plugin = plugin_with(
        pre_filter=lambda self, state, pod, nodes: (None, refusal("over quota")), post_filter=post_filter
    )
    cluster(plugin, make_pod("p").obj()).run_ready()
    assert seen == [nodes]


@pytest.mark.parametrize("answer", [None, unschedulable("no")])
def test_pre_filter_runs_once_in_an_attempt_that_preempts(answer):
    calls = []

    def pre_filter(self, state, pod, nodes):
        calls.append(pod.name)
        return None, answer

    low = make_pod("low").requests(cpu=4).node("n").obj()
    report = cluster(plugin_with(pre_filter=pre_filter), low, make_pod("p").requests(cpu=4).priority(9).obj()).step()
    assert (report.pods["default/p"].nominated, calls) == ("n", ["p"])


def test_a_plugin_with_only_pre_score_is_called():
    engine = cluster(
        plugin_with(pre_score=lambda self, state, pod, nodes: error("broken")), node("m"), make_pod("p").obj()
    )
    assert engine.step().pods["default/p"].status.message == 'running PreScore plugin "Mine": broken'


@pytest.mark.parametrize("code, store", [(Code.PENDING, "active"), (Code.UNSCHEDULABLE, "backoff")])
def test_a_pod_that_was_pending_skips_its_backoff(code, store):
    plugin = plugin_with(
        filter=lambda self, state, pod, node: Status(code, ("not yet",)),
        events_to_register=on(Resource.NODE, Action.ADD),
    )
    engine = cluster(plugin, make_pod("p").obj())
    engine.run_ready()
    engine.apply(node("m"))
    assert len(getattr(engine.queue_state(), store)) == 1


@pytest.mark.parametrize("method", ["pre_bind", "bind"])
def test_a_rejection_at_pre_bind_or_bind_is_no_error_and_backs_off(method):
    engine = cluster(
        plugin_with(**{method: lambda self, state, pod, node_name: unschedulable("no")}), make_pod("p").obj()
    )
    status = engine.step().pods["default/p"].status
    assert (status.code, status.message) == (Code.UNSCHEDULABLE, "no")
    assert len(engine.queue_state().backoff) == 1


def test_the_arrival_of_a_pod_without_a_group_is_an_event():
    plugin = plugin_with(
        filter=lambda self, state, pod, node: unresolvable("alone"),
        events_to_register=on(Resource.UNSCHEDULED_POD, Action.ADD),
    )
    engine = cluster(plugin, make_pod("p").obj())
    engine.run_ready()
    engine.apply(make_pod("q").obj())
    assert engine.queue_state().parked == ()


@pytest.mark.parametrize("group", ["", "g"])
def test_victims_that_come_with_a_rejection_are_not_evicted(group):
    low = make_pod("low").requests(cpu=4).node("n").obj()
    plugin = plugin_with(
        post_filter=lambda self, state, pod, statuses: (PostFilterResult("n", (low,)), unresolvable("no")),
        pod_group_post_filter=lambda self, state, root, schedule: (
            PodGroupPostFilterResult({}, (low,)),
            unresolvable("no"),
        ),
    )
    pod = make_pod("p").requests(cpu=4)
    engine = cluster(plugin, low, make_pod_group("g").min_count(1).obj(), (pod.in_group(group) if group else pod).obj())
    engine.run_ready()
    assert engine.evicted == {}
