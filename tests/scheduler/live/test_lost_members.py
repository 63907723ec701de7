"""No pod that will not run counts towards a minimum. A pod takes a whole node, and the gang needs two pods."""

import pytest

from gangsched import Engine
from gangsched.live.scheduling.writer import Lane
from tests.claim_manifests import manifest
from tests.scheduler.live.objects import COSCHEDULING, VOLCANO, gang, nodes, owned, pod
from tests.scheduler.live.scripted import SteppedHost

NATIVE = "scheduling.k8s.io/v1alpha3"
every_api = pytest.mark.parametrize("api", [COSCHEDULING, VOLCANO, NATIVE])
TERMINATING = {"metadata": {"deletionTimestamp": "2099-01-01T00:00:00Z"}}
UNREACHABLE = {"spec": {"taints": [{"key": "node.kubernetes.io/unreachable", "effect": "NoSchedule"}]}}


def at(hour):
    return f"2020-01-01T{hour:02}:00:00Z"


def group(api, name="g", minimum=2, hour=1, **spec):
    spec |= {"schedulingPolicy": {"gang": {"minCount": minimum}}} if api == NATIVE else {"minMember": minimum}
    made = manifest(api, "PodGroup", name, spec=spec)
    made["metadata"]["creationTimestamp"] = at(hour)
    return made


def member(api, name, of="g", hour=1, job=("train", "first"), **spec):
    if api == NATIVE:
        made = pod(name, cpu=4, schedulingGroup={"podGroupName": of}, **spec)
    else:
        _, made = gang(of, [pod(name, cpu=4, **spec)], api)
    made["metadata"]["creationTimestamp"] = at(hour)
    return owned(made, "Job", *job)


def old(api, **more):
    return [member(api, f"old-{index}", nodeName=f"n{index + 1}", **more) for index in range(2)]


def succeeded(hour):
    return {"phase": "Succeeded", "conditions": [{"type": "Ready", "status": "False", "lastTransitionTime": at(hour)}]}


def bound(live):
    return sorted(live.settle(24))


@every_api
@pytest.mark.parametrize("restarted", [False, True])
@pytest.mark.parametrize("how", ["terminating", "node deleted", "node unreachable", "job created again"])
def test_new_pods_wait_for_room_for_all_beside_lost_ones(api, how, restarted):
    live = SteppedHost(*nodes(3), group(api), *old(api))
    for index in range(2):
        if how == "terminating":
            live.put(live.get(f"old-{index}"), **TERMINATING)
        elif how == "node deleted":
            live.remove(f"n{index + 1}")
        elif how == "node unreachable":
            live.put(live.get(f"n{index + 1}"), **UNREACHABLE)
        job = ("train", "second" if how == "job created again" else "first")
        live.put(member(api, f"new-{index}", hour=3, job=job))
    if restarted:
        live = SteppedHost(*live.server.values())
    assert bound(live) == []
    live.put(nodes(4)[3])
    assert bound(live) == ["new-0", "new-1"]
    assert set(live.bound.values()) == {"n3", "n4"}  # the lost pods keep their room


@every_api
@pytest.mark.parametrize("phase", ["Failed", "Succeeded"])
def test_a_terminating_pod_does_not_count_once_it_has_exited(api, phase):
    live = SteppedHost(*nodes(2), group(api), *old(api))
    for name in ("old-0", "old-1"):
        live.put(live.get(name), **TERMINATING, status={"phase": phase})
    live.put(member(api, "new-0"))
    assert bound(live) == []
    live.put(member(api, "new-1"))
    assert bound(live) == ["new-0", "new-1"]


@every_api
def test_one_replacement_joins_the_members_that_still_run(api):
    live = SteppedHost(*nodes(3), group(api), *old(api))
    live.put(live.get("old-1"), **TERMINATING)
    live.put(pod("rival", cpu=4, priority=9))
    live.put(member(api, "new-0", hour=3))
    assert bound(live) == ["new-0"]


@every_api
def test_a_member_counts_again_when_its_node_is_back(api):
    live = SteppedHost(*nodes(2), group(api), old(api)[0])
    live.put(live.get("n1"), **UNREACHABLE)
    live.put(member(api, "new-0"))
    assert bound(live) == []
    live.put(live.get("n1"), spec={"taints": None})
    assert bound(live) == ["new-0"]


@every_api
def test_running_members_still_count_when_only_their_group_is_created_again(api):
    live = SteppedHost(*nodes(2), group(api), old(api)[0])
    live.remove("g")
    live.put(group(api, hour=3))
    live.put(member(api, "new-0", hour=4))
    assert bound(live) == ["new-0"]


@every_api
@pytest.mark.parametrize("how", ["terminating", "gated", "another scheduler's", "of the deleted job"])
def test_a_waiting_pod_that_will_not_be_bound_completes_no_gang(api, how):
    spec = {"gated": {"schedulingGates": [{"name": "held"}]}, "another scheduler's": {"schedulerName": "other"}}
    live = SteppedHost(*nodes(2), group(api), member(api, "old-0", **spec.get(how, {})))
    if how == "terminating":
        live.put(live.get("old-0"), **TERMINATING)
    live.put(member(api, "new-0", hour=3, job=("train", "second" if how == "of the deleted job" else "first")))
    assert bound(live) == []


@pytest.mark.parametrize(
    "group_hour, job, expected",
    [
        (1, ("train", "first"), ["new-0"]),
        (3, ("train", "first"), []),
        (1, ("train", "second"), []),
        (1, ("b", "b"), []),
    ],
)
def test_under_volcano_only_the_succeeded_pods_of_this_run_count(group_hour, job, expected):
    done = old(VOLCANO)[0] | {"status": succeeded(hour=2)}
    live = SteppedHost(*nodes(2), group(VOLCANO, hour=group_hour), done)
    live.put(member(VOLCANO, "new-0", hour=4, job=job))
    assert bound(live) == expected


def test_under_volcano_a_succeeded_pod_counts_for_another_job_that_ran_beside_it():
    launcher = member(VOLCANO, "launcher", nodeName="n1", job=("launcher", "l")) | {"status": succeeded(hour=3)}
    live = SteppedHost(*nodes(2), group(VOLCANO, minimum=3), launcher, old(VOLCANO, hour=2)[1])
    live.put(member(VOLCANO, "new-0", hour=4))
    assert bound(live) == ["new-0"]


@every_api
def test_victims_do_not_count_before_the_watch_shows_their_deletion(api):
    small = nodes(3)[2]
    small["metadata"]["labels"]["small"] = "yes"
    avoids = {"matchExpressions": [{"key": "small", "operator": "DoesNotExist"}]}
    affinity = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [avoids]}}}
    urgent = gang("urgent", [pod(f"urgent-{index}", cpu=4, priority=9, affinity=affinity) for index in range(2)])
    live = SteppedHost(*nodes(2), small, group(api), *old(api), *urgent, member(api, "spare"), preempt=True)
    live.run(watch=False)
    assert (sorted(live.evicted), live.run(11, watch=False)) == (["old-0", "old-1"], {})


@every_api
@pytest.mark.parametrize("how", ["terminating", "node deleted", "job created again", "left the group"])
def test_a_binding_is_withdrawn_when_the_member_that_it_would_join_is_lost(api, how):
    live = SteppedHost(*nodes(2), group(api), old(api)[0], member(api, "new-0"))
    live.host.schedule()
    if how == "terminating":
        live.put(live.get("old-0"), **TERMINATING)
    elif how == "node deleted":
        live.remove("n1")
    elif how == "job created again":
        live.put(member(api, "next-0", hour=3, job=("train", "second")))
    else:
        live.put(live.get("old-0"), metadata={"labels": None, "annotations": None}, spec={"schedulingGroup": None})
    assert bound(live) == []


@every_api
@pytest.mark.parametrize("answer, expected", [(503, ["a", "b", "late"]), (403, [])])
def test_a_late_pod_is_not_bound_before_the_pods_whose_bindings_fail(api, answer, expected):
    live = SteppedHost(*nodes(3), group(api), member(api, "a"), member(api, "b"))
    live.fault = lambda request: answer if request.path.endswith(("/a/binding", "/b/binding")) else None
    live.run()
    live.put(member(api, "late"))
    live.run(1)
    assert live.bound == {}
    if answer == 403:
        live.remove("a")
        live.remove("b")
    live.fault = None
    assert bound(live) == expected


def tree(minimum):
    spec = {"schedulingPolicy": {"gang": {"minGroupCount": minimum}}}
    leaves = [group(NATIVE, name, parentCompositePodGroupName="root") for name in "gh"]
    return [manifest(NATIVE, "CompositePodGroup", "root", spec=spec), *leaves]


def test_a_child_group_of_terminating_pods_does_not_count_for_its_parent():
    live = SteppedHost(*nodes(4), *tree(2), *old(NATIVE))
    for index in range(2):
        live.put(live.get(f"old-{index}"), **TERMINATING)
        live.put(member(NATIVE, f"h-{index}", of="h"))
    assert bound(live) == []
    for index in range(2):
        live.remove(f"old-{index}")
        live.put(member(NATIVE, f"g-{index}"))
    assert bound(live) == ["g-0", "g-1", "h-0", "h-1"]


def test_a_child_group_is_not_started_in_part_beside_a_sibling_that_runs():
    pair = [member(NATIVE, "h-0", of="h", nodeName="n3"), member(NATIVE, "h-1", of="h")]
    live = SteppedHost(*nodes(4), *tree(1), *old(NATIVE), *pair)
    live.lanes = [lane for lane in Lane if lane is not Lane.BINDING]
    live.run()
    live.put(live.get("h-0"), **TERMINATING)
    live.lanes = list(Lane)
    assert bound(live) == []


def test_terminating_pods_do_not_tie_their_successors_to_their_rack():
    racked = nodes(4)
    for node, rack in zip(racked, "aabb", strict=True):
        node["metadata"]["labels"]["rack"] = rack
    live = SteppedHost(*racked, group(NATIVE, schedulingConstraints={"topology": [{"key": "rack"}]}), *old(NATIVE))
    for index in range(2):
        live.put(live.get(f"old-{index}"), **TERMINATING)
        live.put(member(NATIVE, f"new-{index}"))
    assert sorted(live.settle().values()) == ["n3", "n4"]


def test_a_lost_member_keeps_the_priority_of_its_group():
    high = manifest("scheduling.k8s.io/v1", "PriorityClass", "high", value=10)
    live = SteppedHost(*nodes(2), high, group(VOLCANO, priorityClassName="high"), *old(VOLCANO), preempt=True)
    live.put(member(VOLCANO, "new-0", hour=3, job=("train", "second")))
    live.put(pod("rival", cpu=4, priority=9))
    assert (bound(live), live.evicted) == ([], [])


def test_a_lost_member_stays_in_the_queue_of_its_group():
    team = manifest(VOLCANO, "Queue", "team", spec={"capability": {"cpu": "8"}})
    objects = [team, group(VOLCANO, queue="team"), *old(VOLCANO)]
    live = SteppedHost(*nodes(4), *objects, config=Engine(policy="proportion").config)
    for index in range(2):
        live.put(member(VOLCANO, f"new-{index}", hour=3, job=("train", "second")))
    assert bound(live) == []
    live.remove("old-0")
    live.remove("old-1")
    assert bound(live) == ["new-0", "new-1"]


@pytest.mark.parametrize("api", [COSCHEDULING, VOLCANO])
@pytest.mark.parametrize("end", ["terminating", "succeeded", "deleted"])
def test_a_gang_does_not_evict_with_the_priority_of_a_former_member(api, end):
    former = member(api, "old", nodeName="n1", priority=100)
    rivals = [pod(f"web-{index}", cpu=4, nodeName=f"n{index}", priority=50) for index in (2, 3)]
    live = SteppedHost(*nodes(3), group(api, minimum=3), former, *rivals, preempt=True)
    live.put(member(api, "new-0"))
    if end == "deleted":
        live.remove("old")
    else:
        live.put(live.get("old"), **(TERMINATING if end == "terminating" else {"status": succeeded(2)}))
    live.put(member(api, "new-1"))
    live.put(member(api, "new-2"))
    assert (bound(live), live.evicted) == ([], [])
