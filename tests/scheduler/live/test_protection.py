"""Whole gangs, evictions that serve a start, and no decision from a stale view."""

import gc

import pytest

from gangsched import Engine, GangschedError, default_config
from gangsched.live.client.resources import WATCHED
from gangsched.live.scheduling import cache, writer
from gangsched.live.scheduling.guard import MAX_PREEMPTIONS
from gangsched.live.scheduling.nodes import parse_selector
from gangsched.live.scheduling.writer import Lane
from gangsched_framework.pod_spec import PodSpec
from tests.claim_manifests import BASE, claim, gpus, manifest
from tests.scheduler.live.objects import VOLCANO, gang, job, nodes, pod
from tests.scheduler.live.scripted import SteppedHost

REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"


def failing(part, answer, method="POST"):
    return lambda request: answer if request.method == method and part in request.path else None


def running(count, **more):
    return [pod(f"low-{n}", cpu=4, nodeName=f"n{n}", **more) for n in range(1, count + 1)]


def preemptor(size):
    return job("g", size, cpu=4, priority=9) if size > 1 else [pod("g-0", cpu=4, priority=9)]


@pytest.mark.parametrize("answer", [403, 429, 500, TimeoutError()])
def test_a_partly_bound_gang_keeps_its_node_and_is_reported_while_a_binding_fails(answer):
    live = SteppedHost(*nodes(2), *job("g", 2, cpu=4))
    live.fault = failing("g-1/binding", answer)
    live.run()
    live.put(pod("rival", cpu=4, priority=9))
    assert live.settle(120) == {"g-0": "n1"}
    assert [each.regarding for each in live.events if each.reason == "GangIncomplete"] == ["default/g-1"]
    assert (
        live.metric("gangsched_incomplete_gangs") == live.metric("scheduler_pending_pods", queue="unschedulable") == 1
    )
    live.fault = None
    assert live.settle() == {"g-0": "n1", "g-1": "n2"}
    assert live.metric("gangsched_incomplete_gangs") == 0


@pytest.mark.quick(only=["deleted-kube", "cordoned-fifo", "filled-easy"])
@pytest.mark.parametrize("policy", ["kube", "fifo", "sjf", "easy", "drf"])
@pytest.mark.parametrize("loss", ["deleted", "cordoned", "tainted", "filled"])
def test_a_member_that_loses_its_node_gets_the_next_one_before_any_rival(policy, loss):
    live = SteppedHost(*nodes(2), *job("g", 2, cpu=4), config=Engine(policy=policy).config)
    live.fault = failing("g-1/binding", 503)
    live.run()
    live.put(pod("rival", cpu=4, priority=9))
    if loss == "deleted":
        live.remove("n2")
    elif loss == "filled":
        live.put(pod("theirs", nodeName="n2", schedulerName="other"))
    else:
        taints = [{"key": "broken", "effect": "NoSchedule"}]
        live.put(live.get("n2"), spec={"unschedulable": True} if loss == "cordoned" else {"taints": taints})
    live.fault = None
    assert live.settle() == {"g-0": "n1"}
    assert live.metric("gangsched_incomplete_gangs") == 1
    live.put(nodes(3)[2])
    assert live.settle() == {"g-0": "n1", "g-1": "n3"}


@pytest.mark.parametrize("lost", ["n2", "g-1"])
def test_a_gang_that_loses_a_node_or_a_pod_before_its_first_binding_binds_nothing(lost):
    live = SteppedHost(*nodes(2), *job("g", 2, cpu=4))
    live.host.schedule()
    live.remove(lost)
    assert live.settle() == {}


@pytest.mark.parametrize("readable, bound", [(True, {"b": "n1"}), (False, {})])
def test_a_loose_pod_gives_up_its_node_only_when_it_is_known_to_be_unbound(readable, bound):
    live = SteppedHost(*nodes(1), pod("a", cpu=4), pod("b", cpu=4))
    live.fault = lambda request: 503 if request.path.endswith(("a/binding", "pods/a")[: 2 - readable]) else None
    assert live.settle() == bound
    assert any("a binding failed" in line for line in live.warnings)


@pytest.mark.parametrize("size", [1, 2])
@pytest.mark.parametrize("method, code", [("DELETE", 403), ("DELETE", 404), ("DELETE", 409), ("PATCH", 403)])
@pytest.mark.parametrize("spare", [0, 1])
def test_a_refused_victim_is_planned_around_or_nobody_is_evicted(size, method, code, spare):
    live = SteppedHost(*nodes(size + spare), *running(size + spare), *preemptor(size), preempt=True)
    live.fault = failing(f"low-{size}", code, method)
    assert len(live.settle()) == len(live.evicted) == size * spare
    live.fault = None
    assert len(live.settle(60)) == len(live.evicted) == size


@pytest.mark.parametrize("size", [1, 2])
def test_nobody_is_evicted_for_a_pod_whose_binding_would_be_refused(size):
    live = SteppedHost(*nodes(2), *running(2), *preemptor(size), preempt=True)
    live.fault = failing("g-0/binding", 403)
    assert (live.settle(), live.evicted) == ({}, [])
    live.fault = None
    assert len(live.settle(60)) == size


@pytest.mark.parametrize("lost", ["n2", "g-1", "g"])
def test_a_preemption_that_can_no_longer_start_its_gang_is_cancelled(lost):
    live = SteppedHost(*nodes(2), *running(2), *preemptor(2), preempt=True)
    live.host.schedule()
    live.remove(lost)
    assert (live.settle(), live.evicted) == ({}, [])


@pytest.mark.parametrize("size, free, evicted", [(1, 0, ["low-3"]), (2, 0, ["low-3", "low-4"]), (2, 1, ["low-3"])])
def test_free_nodes_and_loose_pods_go_before_a_gang(size, free, evicted):
    low = running(4)
    live = SteppedHost(*nodes(4 + free), *gang("old", low[:2]), *low[2:], *preemptor(size), preempt=True)
    assert (len(live.settle()), live.evicted) == (size, evicted)


@pytest.mark.parametrize("size", [1, 2])
def test_a_preemptor_whose_room_is_always_taken_stops_at_the_limit(size):
    live = SteppedHost(*nodes(size), *running(size), *preemptor(size), preempt=True)
    for _ in range(10):
        before = len(live.evicted)
        live.run(11)
        for name in live.evicted[before:]:
            live.remove(name)
            live.put(pod(name, cpu=4, nodeName=f"n{name[-1]}"))
    assert len(live.evicted) == size * MAX_PREEMPTIONS
    assert live.metric("gangsched_preemption_limit_reached_total") == 1
    assert any("limit" in line for line in live.warnings)
    assert "nominatedNodeName" not in live.get("g-0")["status"]


def test_at_the_limit_a_terminating_victim_does_not_excuse_a_running_one():
    live = SteppedHost(*nodes(1), *running(1), *preemptor(1), preempt=True)
    for _ in range(MAX_PREEMPTIONS):
        live.run(11)
        live.remove("low-1")
        live.put(pod("low-1", nodeName="n1"))
    live.put(pod("leaving", nodeName="n1"), metadata={"deletionTimestamp": live.timestamp(3600 * 10**9)})
    live.settle()
    assert len(live.evicted) == MAX_PREEMPTIONS
    assert "nominatedNodeName" not in live.get("g-0")["status"]


def test_a_group_that_is_seen_before_its_priority_class_still_gets_that_priority():
    group, member = job("old", 1, VOLCANO, cpu=4, nodeName="n1")
    group["spec"]["priorityClassName"] = "late"
    late = manifest("scheduling.k8s.io/v1", "PriorityClass", "late", value=10)
    live = SteppedHost(*nodes(1), group, member, late, *preemptor(1), preempt=True)
    assert (live.settle(), live.evicted) == ({}, [])


def test_the_specs_of_deleted_pods_are_freed_while_bindings_and_refusals_are_open(monkeypatch, only_new_objects):
    monkeypatch.setattr(cache, "_COMPACT_AFTER", 30)
    live = SteppedHost(*nodes(4), *running(2), *job("open", 2, cpu=4, priority=9), preempt=True)
    live.fault = lambda request: ("open-1/binding" in request.path or "low-1" in request.path) and 403
    for number in range(65):
        live.put(pod("passing", cpu=0, tolerations=[{"key": "passing", "value": str(number)}]))
        live.run()
        live.remove("passing")
    specs = [each for each in gc.get_objects() if type(each) is PodSpec]
    assert sum(each.key == "passing" for spec in specs for each in spec.tolerations) <= 6
    live.put(*preemptor(1))
    assert (live.settle()["g-0"], live.evicted) == ("n2", ["low-2"])
    live.fault = None
    assert live.settle()["open-1"] == "n4"


def test_bindings_go_on_while_no_event_or_condition_is_answered():
    live = SteppedHost(*nodes(1), *job("waits", 9))
    live.lanes = [Lane.BINDING]
    live.run()
    live.put(pod("a"))
    assert live.settle() == {"a": "n1"}


@pytest.mark.parametrize("kind, bound", [("Node", []), ("ResourceClaim", ["plain"])])
def test_nothing_is_bound_from_a_stale_view(kind, bound):
    live = SteppedHost(*BASE, gpus("n1", 0), claim("x"), pod("a", claims=["x"]), pod("plain"))
    live.stale = [each for each in WATCHED if each.kind == kind]
    assert list(live.settle()) == bound
    live.stale = []
    assert len(live.settle()) == 2


@pytest.mark.parametrize(
    "selector, used",
    [("p=a", "1"), ("p == b", "2"), ("p!=a", "23"), ("p", "12"), ("!p", "3"), ("p in (a, b),p notin (a)", "2")],
)
def test_the_node_selector_limits_bindings_and_the_warning_about_shared_nodes(selector, used):
    pool = nodes(3)
    for node, label in zip(pool, "ab", strict=False):
        node["metadata"]["labels"]["p"] = label
    pool[1]["spec"] = {"taints": [{"key": "dedicated", "effect": "NoSchedule"}]}
    pods = [pod(name, cpu=4, tolerations=[{"operator": "Exists"}]) for name in "abc"]
    live = SteppedHost(*pool, *pods, selector=parse_selector(selector))
    assert sorted(live.settle().values()) == [f"n{n}" for n in used]
    assert bool(live.first_warnings) == (used != "2")


@pytest.mark.parametrize("selector", ["", "a=b,", "a: b", "a in ()", "a=b=c", "-a=b"])
def test_a_bad_node_selector_is_refused(selector):
    with pytest.raises(GangschedError, match="--node-selector"):
        parse_selector(selector)


@pytest.mark.parametrize("policy", [None, "drf", "proportion", "hdrf", "easy"])
@pytest.mark.parametrize("rule", [{"status": {"state": "Closed"}}, {"spec": {"capability": {"cpu": "1"}}}])
def test_a_queue_is_heeded_or_warned_about(policy, rule):
    objects = job("g", 2, VOLCANO)
    objects[0]["spec"]["queue"] = "team"
    config = Engine(policy=policy).config if policy else default_config()
    live = SteppedHost(*nodes(1), manifest(VOLCANO, "Queue", "team", **rule), *objects, config=config)
    assert bool(live.settle()) == any("Queue/team" in line for line in live.warnings)
    assert live.events


@pytest.mark.parametrize("size", [1, 2])
def test_a_preemptor_keeps_the_room_of_its_victims_while_its_bindings_fail(size):
    live = SteppedHost(*nodes(size), *running(size), *preemptor(size), preempt=True)
    live.settle(2)
    live.fault = failing("pods/g-", 503)
    live.put(pod("replacement", cpu=4))
    assert live.settle(90) == {}
    live.fault = None
    assert len(live.settle()) == len(live.evicted) == size


@pytest.mark.parametrize("lost", ["g-1", "g"])
def test_a_gang_that_loses_a_pod_or_its_group_for_good_gives_up_its_nominations(lost):
    live = SteppedHost(*nodes(2), *running(2), *preemptor(2), preempt=True)
    live.run()
    live.remove(lost)
    live.run(2)  # its backoff ends, and it gets no further cycle
    for name in live.evicted:
        live.remove(name)
    for each in job("next", 2, cpu=4):
        live.put(each)
    assert live.settle(12) == {}
    assert live.settle() == {"next-0": "n1", "next-1": "n2"}
    assert "nominatedNodeName" not in live.get("g-0")["status"]


@pytest.mark.parametrize("size", [1, 2])
def test_a_victim_that_never_ends_is_named_to_its_preemptor(size):
    live = SteppedHost(*nodes(size), *running(size), *preemptor(size), preempt=True)
    live.run()
    for name, grace in zip(live.evicted, (30, 3600), strict=False):
        live.put(live.get(name), metadata={"deletionTimestamp": live.timestamp(grace * 10**9)})
    live.settle(120)
    notes = [each.note for each in live.events if each.reason == "PreemptionStalled"]
    cause = "pod default/low-1 on the nominated node n1 is still terminating long after its grace period"
    assert [note.partition("changes its plan: ")[2] for note in notes] == [f"{cause}; it avoids node n1 for 10 s"]


@pytest.mark.parametrize("gate", [False, True])
@pytest.mark.parametrize("never", ["class", "pods", "neither"])
def test_a_volcano_group_evicts_nobody_if_its_class_or_its_pods_say_never(never, gate):
    policy = {"class": "PreemptLowerPriority", "pods": "PreemptLowerPriority", never: "Never"}
    objects = job("g", 1, VOLCANO, cpu=4, preemptionPolicy=policy["pods"])
    objects[0]["spec"]["priorityClassName"] = "high"
    high = manifest("scheduling.k8s.io/v1", "PriorityClass", "high", value=9, preemptionPolicy=policy["class"])
    config = Engine(feature_gates={"PodGroupPreemptionPolicy": gate}).config
    live = SteppedHost(*nodes(1), *running(1), *objects, high, preempt=True, config=config)
    assert len(live.settle()) == len(live.evicted) == (never == "neither")


@pytest.mark.parametrize("size", [1, 2])
def test_the_mirror_of_a_static_pod_is_no_victim(size):
    low = running(size + 1)
    low[0]["metadata"]["annotations"] = {"kubernetes.io/config.mirror": "hash"}
    live = SteppedHost(*nodes(size + 1), *low, *preemptor(size), preempt=True)
    assert (len(live.settle()), live.evicted) == (size, ["low-2", "low-3"][:size])


@pytest.mark.parametrize("resource, amount", [("memory", "8E"), ("memory", "10E"), ("cpu", "9P")])
def test_bound_pods_whose_requests_overflow_fill_their_node_and_stop_nothing(resource, amount):
    def asking(name, amount, **more):
        return pod(name, containers=[{"name": "c", "resources": {"requests": {resource: amount}}}], **more)

    live = SteppedHost(*nodes(2), *(asking(name, amount, nodeName="n1") for name in "ab"), asking("mine", "1"))
    assert live.settle(2) == {"mine": "n2"}


@pytest.mark.parametrize("change", ["member deleted", "minimum raised", "group deleted"])
def test_open_bindings_do_not_start_a_gang_that_can_no_longer_reach_its_minimum(change):
    objects = job("g", 3, cpu=4)
    objects[1]["spec"]["nodeName"] = "n1" if change == "member deleted" else ""
    live = SteppedHost(*nodes(3), *objects)
    live.fault = failing("binding", 503)
    live.run()
    if change == "minimum raised":
        live.put(live.get("g"), spec={"minMember": 4})
    else:
        live.remove("g-0" if change == "member deleted" else "g")
    live.fault = None
    assert live.settle() == {}


def test_a_partly_bound_gang_is_reported_although_its_waiting_pod_is_deleted():
    live = SteppedHost(*nodes(2), *job("g", 2, cpu=4))
    live.fault = failing("g-1/binding", 503)
    live.run()
    live.remove("g-1")
    live.settle()
    assert [each.regarding for each in live.events if each.reason == "GangIncomplete"] == ["default/g-0"]
    assert live.metric("gangsched_incomplete_gangs") == 1
    live.remove("g-0")
    live.settle()
    assert live.metric("gangsched_incomplete_gangs") == 0


def test_a_preemption_that_has_begun_outlasts_an_outage(monkeypatch):
    monkeypatch.setattr(writer, "backoff", lambda _: 0)
    live, outage = SteppedHost(*nodes(3), *running(3), *preemptor(2), preempt=True), [503] * 10
    live.fault = lambda request: request.method == "DELETE" and live.evicted and outage and outage.pop()
    live.run()
    assert (live.evicted, outage) == (["low-1", "low-2"], [])


def test_a_nomination_reaches_the_server_after_an_outage(monkeypatch):
    monkeypatch.setattr(writer, "backoff", lambda _: 0)
    live = SteppedHost(*nodes(1), *running(1), *preemptor(1), preempt=True)
    live.fault = failing("g-0/status", 503, "PATCH")
    live.run()
    live.fault = None
    live.run(6)
    assert live.get("g-0")["status"]["nominatedNodeName"] == "n1"


def test_two_preemptors_do_not_use_the_same_allowance_of_a_budget():
    low = running(3)
    low[0]["metadata"]["labels"] = low[1]["metadata"]["labels"] = {"app": "web"}
    low[2]["spec"]["priority"] = 1
    spec, status = {"selector": {"matchLabels": {"app": "web"}}}, {"disruptionsAllowed": 1}
    budget = manifest("policy/v1", "PodDisruptionBudget", "web", spec=spec, status=status)
    live = SteppedHost(*nodes(3), budget, *low, *(pod(name, cpu=4, priority=9) for name in "ab"), preempt=True)
    assert (len(live.settle()), live.evicted) == (2, ["low-1", "low-3"])


def test_a_surplus_member_goes_before_a_gang_is_broken():
    low = running(5)
    elastic = gang("elastic", low[2:])
    elastic[0]["spec"]["minMember"] = 2
    live = SteppedHost(*nodes(5), *gang("exact", low[:2]), *elastic, *preemptor(1), preempt=True)
    assert (len(live.settle()), live.evicted) == (1, ["low-3"])


def native(name, minimum, mode="single", parent=None, kind="PodGroup"):
    policy = {"gang": {"minCount" if kind == "PodGroup" else "minGroupCount": minimum}}
    spec = {"schedulingPolicy": policy, "disruptionMode": {mode: {}}, "parentCompositePodGroupName": parent}
    return manifest("scheduling.k8s.io/v1alpha3", kind, name, spec=spec)


def tree(mode="single", **minimums):
    leaves = [native(name, minimum, parent="tree") for name, minimum in minimums.items()]
    return [native("tree", len(leaves), mode, kind="CompositePodGroup"), *leaves]


def on(node, *groups):
    """A running pod for each of these groups, named n1-0, n1-1 and so on. '' is no group."""
    return [pod(f"{node}-{index}", nodeName=node, group=group) for index, group in enumerate(groups)]


def nominated_node(objects, as_gang, overdue=None):
    """The node that a preemptor empties, n1 or n2. ``overdue`` has the seconds since each pod's grace period ended."""
    live = SteppedHost(*nodes(3), pod("top", nodeName="n3", priority=99), *objects, preempt=True)
    live.run(1000)
    for name, seconds in (overdue or {}).items():
        live.put(live.get(name), metadata={"deletionTimestamp": live.timestamp((1000 - seconds) * 10**9)})
    for each in job("g", 1, cpu=4, priority=9) if as_gang else preemptor(1):
        live.put(each)
    live.run()
    return live.get("g-0")["status"]["nominatedNodeName"]


# Of two equal nodes, a preemptor takes n1.
BROKEN_GANGS = {
    "a group of one is no gang": ([native("a", 1), *on("n1", "a"), *on("n2", "")], "n1"),
    "unless it is in a tree": ([*tree(a=1), *on("n1", "a"), *on("n2", "")], "n2"),
    "a lone pod before a surplus member": ([native("a", 2), *on("n1", "a"), *on("n2", ""), *on("n3", *"aa")], "n2"),
    "a group that spans nodes is no cheaper than a lone pod": (
        [native("a", 1, "all"), *on("n1", ""), *on("n2", "a"), *on("n3", "a")],
        "n1",
    ),
    "a tree that goes whole counts as its largest gang": (
        [*tree("all", a=1, b=3), native("c", 2), *on("n1", "a"), *on("n2", "c"), *on("n3", *"bbbc")],
        "n2",
    ),
    "two gangs of one tree count once": (
        [*tree(a=2, b=2), native("c", 3), *on("n1", *"cc"), *on("n2", *"ab"), *on("n3", *"abc")],
        "n2",
    ),
    "a lone pod does not make a gang cheaper": (
        [native("a", 2), native("b", 2), *on("n1", "a"), *on("n2", "b", ""), *on("n3", *"ab")],
        "n1",
    ),
}


@pytest.mark.parametrize(("objects", "node"), BROKEN_GANGS.values(), ids=BROKEN_GANGS)
def test_a_preemptor_breaks_as_little_of_gangs_as_it_can(objects, node):
    assert [nominated_node(objects, as_gang) for as_gang in (False, True)] == [node, node]


TERMINATING = {
    "within its grace period": (on("n1", "") + on("n2", ""), {"n2-0": -10}, "n2"),
    "a minute late": (on("n1", "") + on("n2", ""), {"n2-0": 60}, "n2"),
    "stuck": (on("n1", "") + on("n2", ""), {"n1-0": 61}, "n2"),
    "beside a running victim": (on("n1", "") + on("n2", "", ""), {"n2-0": -10}, "n1"),
}


@pytest.mark.parametrize(("objects", "overdue", "node"), TERMINATING.values(), ids=TERMINATING)
def test_a_terminating_pod_is_the_best_victim_until_it_is_stuck(objects, overdue, node):
    assert [nominated_node(objects, as_gang, overdue) for as_gang in (False, True)] == [node, node]


@pytest.mark.parametrize(("size", "is_blamed"), [(2, True), (3, False)])
def test_a_protected_pod_is_blamed_only_if_the_gang_would_fit_without_it(size, is_blamed):
    low = running(2)
    low[0]["metadata"]["annotations"] = {"kubernetes.io/config.mirror": "hash"}
    group, members = native("g", size), [pod(f"g-{index}", cpu=4, priority=9, group="g") for index in range(size)]
    group["spec"]["priority"] = 9
    live = SteppedHost(*nodes(2), *low, group, *members, preempt=True)
    assert (live.settle(2), live.evicted) == ({}, [])
    assert ("it needs a victim that cannot be evicted" in str(live.client.sent("/podgroups/g/status"))) == is_blamed


def test_a_gang_empties_the_nodes_with_the_fewest_victims():
    small = [pod(f"small-{index}", nodeName="n1") for index in range(4)]
    live = SteppedHost(*nodes(3), *small, *running(3)[1:], *preemptor(2), preempt=True)
    assert (len(live.settle()), live.evicted) == (2, ["low-2", "low-3"])


@pytest.mark.parametrize("owner, warned", [("ReplicaSet", True), ("DaemonSet", False)])
def test_a_tainted_node_is_shared_if_another_schedulers_pod_runs_there(owner, warned):
    node, theirs = nodes(1)[0], pod("theirs", nodeName="n1", schedulerName="default-scheduler")
    node["spec"] = {"taints": [{"key": "nvidia.com/gpu", "effect": "NoSchedule"}]}
    reference = {"apiVersion": "apps/v1", "kind": owner, "name": "o", "uid": "o", "controller": True}
    theirs["metadata"]["ownerReferences"] = [reference]
    assert any("default/theirs" in line for line in SteppedHost(node, theirs).first_warnings) == warned


@pytest.mark.parametrize(
    "group, queue, parent, warning",
    [
        ({}, {}, {}, None),
        ({"queue": "typo"}, {}, {}, "Queue/typo: the queue is absent"),
        ({"minResources": {"cpu": "100"}}, {}, {}, "minResources"),
        ({"networkTopology": {"mode": "hard", "highestTierAllowed": 1}}, {}, {}, "networkTopology"),
        ({}, {"affinity": {"nodeGroupAffinity": {REQUIRED: ["a"]}}}, {}, "spec.affinity"),
        ({}, {}, {"spec": {"capability": {"cpu": "1"}}}, "capability of its parent"),
        ({}, {}, {"status": {"state": "Closed"}}, "parent above is Closed"),
    ],
)
def test_what_a_bound_gang_asked_for_in_vain_is_named_once(group, queue, parent, warning):
    objects = [*job("g", 2, VOLCANO), *job("h", 2, VOLCANO)]
    for each in objects[::3]:
        each["spec"] |= {"queue": "team", **group}
    team = manifest(VOLCANO, "Queue", "team", spec={"parent": "above", **queue})
    live = SteppedHost(*nodes(1), manifest(VOLCANO, "Queue", "above", **parent), team, *objects)
    assert len(live.settle(2)) == 4
    assert [warning in line for line in live.warnings] == ([True] if warning else [])


@pytest.mark.parametrize("cause", ["cannot be read", "scheduling gates"])
def test_a_pod_hears_that_its_group_is_unreadable_or_that_another_member_is_gated(cause):
    group, first, second = job("g", 2)
    second["spec"]["schedulingGates"] = [{"name": "hold"}]
    group["spec"]["minMember"] = "two" if cause == "cannot be read" else 2
    live = SteppedHost(*nodes(1), group, first, second)
    assert live.settle(12) == {}
    assert [cause in each.note for each in live.events if each.regarding == "default/g-0"] == [True]


def budget(selector, allowed):
    spec, status = {"selector": selector}, {"disruptionsAllowed": allowed}
    return manifest("policy/v1", "PodDisruptionBudget", "web", spec=spec, status=status)


@pytest.mark.parametrize("size", [1, 2])
@pytest.mark.parametrize("labels", [{}, {"app": "web"}])
@pytest.mark.parametrize(
    "selector, covered",
    [({}, True), ({"matchExpressions": [{"key": "batch", "operator": "DoesNotExist"}]}, True), (None, False)],
)
def test_a_budget_covers_the_pods_that_the_eviction_api_would_protect(size, labels, selector, covered):
    low = running(2 * size)
    for each in low[:size]:
        each["metadata"]["labels"] = labels
    for each in low[size:]:
        each["metadata"]["namespace"], each["spec"]["priority"] = "other", 1
    live = SteppedHost(*nodes(2 * size), budget(selector, 0), *low, *preemptor(size), preempt=True)
    assert len(live.settle()) == size
    assert sorted(live.evicted) == [each["metadata"]["name"] for each in (low[size:] if covered else low[:size])]


def test_a_gang_spares_the_pod_that_an_empty_selector_covers_if_a_more_important_one_makes_room():
    covered, other = pod("covered", nodeName="n1"), pod("other", nodeName="n1", priority=1)
    other["metadata"]["namespace"] = "other"
    large = pod("large", cpu=2, nodeName="n1", priority=2)
    live = SteppedHost(*nodes(1), budget({}, 0), covered, other, large, *job("g", 1, cpu=3, priority=9), preempt=True)
    live.run()
    assert sorted(live.evicted) == ["large", "other"]


def test_a_gang_avoids_the_node_whose_pod_an_empty_selector_covers():
    (other,) = on("n2", "")
    other["metadata"]["namespace"] = "other"
    assert nominated_node([budget({}, 0), *on("n1", ""), other], as_gang=True) == "n2"


def test_a_budgets_new_status_does_not_free_the_allowance_of_a_victim_that_still_runs():
    low = running(3)
    low[0]["metadata"]["labels"] = low[1]["metadata"]["labels"] = {"app": "web"}
    low[2]["spec"]["priority"] = 1
    web = budget({"matchLabels": {"app": "web"}}, 1)
    live = SteppedHost(*nodes(3), web, *low, pod("a", cpu=4, priority=9), preempt=True)
    live.lanes.remove(writer.Lane.EVICTION)
    live.run()
    live.put(live.get("web"), status={"expectedPods": 2})
    live.put(pod("b", cpu=4, priority=9))
    live.run()
    live.lanes.append(writer.Lane.EVICTION)
    assert (len(live.settle()), live.evicted) == (2, ["low-1", "low-3"])


@pytest.mark.parametrize("one_node", [False, True])
def test_a_gang_has_only_as_many_surplus_members_as_exceed_its_minimum(one_node):
    places = ["n1", "n1", "n2", "n2", "n3", "n3"] if one_node else [f"n{index + 1}" for index in range(6)]
    low = [pod(f"low-{index}", cpu=2 if one_node else 4, nodeName=node) for index, node in enumerate(places)]
    large = gang("large", low[:4])
    large[0]["spec"]["minMember"] = 3
    cluster = [*nodes(len(set(places))), *large, *gang("small", low[4:])]
    live = SteppedHost(*cluster, *preemptor(1 if one_node else 2), preempt=True)
    assert live.settle()
    assert sum(name < "low-4" for name in live.evicted) <= 1


def test_a_preemption_evicts_nobody_if_it_relies_on_a_victim_of_another_that_cannot_be_evicted():
    # The node has 4 CPUs. The first preemptor evicts "large", and the second needs "small" to go as well.
    on_the_node = pod("large", cpu=3, nodeName="n1"), pod("small", cpu=1, nodeName="n1")
    preemptors = pod("first", cpu=2, priority=9), pod("second", cpu=2, priority=9)
    live = SteppedHost(*nodes(1), *on_the_node, *preemptors, preempt=True)
    live.fault = failing("pods/large", 403, "DELETE")
    live.run()
    assert any(each.dry_run and each.path.endswith("pods/small") for each in live.client.requests)
    assert live.evicted == []
