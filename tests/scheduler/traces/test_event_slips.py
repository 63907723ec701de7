"""Unix times, updates with a new uid, and durations as numbers in an event trace."""

import pytest

from gangsched import InputError, replay_trace, to_manifest
from gangsched_framework.testing import make_node, make_pod, make_pod_group

DURATION = "gangsched.dev/duration"
POD = make_pod("web").requests(cpu=1).annotation(DURATION, "100s")
UNIX = 1_787_000_000


def replay(*events, nodes="1xcpu=4"):
    notes = []
    lines = [{"gangsched_trace": 1}, *({"t": time, verb: body} for time, verb, body in events)]
    return replay_trace(lines, nodes, on_note=notes.append, check=True), notes


def stays(result):
    return [(pod["bound"], pod["finished"]) for pod in result.pods]


def in_list(obj):
    return {"apiVersion": "v1", "kind": "List", "items": [to_manifest(obj)]}


FORMS = pytest.mark.parametrize("form", [lambda obj: obj, to_manifest, in_list])


@pytest.mark.parametrize("node_time", [0, UNIX])
def test_unix_times_get_one_warning_with_the_fix(node_time):
    node = make_node("n").capacity(cpu=4, pods=9).obj()
    _, notes = replay((node_time, "add", node), (UNIX, "add", POD.obj()), (UNIX + 9, "delete", "web"), nodes=None)
    (note,) = notes
    assert "Unix time" in note
    assert f"subtract {UNIX}" in note


def test_a_trace_of_many_years_gets_no_warning():
    assert replay(*((at * 10**8, "add", make_pod(f"p{at}").obj()) for at in range(5)))[1] == []


@FORMS
@pytest.mark.parametrize("first", [POD, POD.uid("one")])
@pytest.mark.parametrize(("time", "expected"), [(50, [(0, None), (50, 150)]), (200, [(0, 100), (200, 300)])])
def test_an_update_with_a_new_uid_is_a_new_pod(form, first, time, expected):
    result, notes = replay((0, "add", form(first.obj())), (time, "update", form(POD.uid("two").obj())))
    assert (stays(result), notes) == (expected, [])


@FORMS
def test_an_update_with_the_same_uid_or_none_keeps_the_pod(form):
    pod = form(POD.uid("one").obj())
    assert stays(replay((0, "add", pod), (10, "update", form(POD.obj())), (20, "update", pod))[0]) == [(0, 100)]


@FORMS
def test_the_new_pod_queues_behind_older_ones(form):
    large = POD.requests(cpu=4)
    waiting = make_pod("z").requests(cpu=4).annotation(DURATION, "100s").obj()
    result, _ = replay(
        (0, "add", form(large.uid("one").obj())), (10, "add", waiting), (50, "update", form(large.uid("two").obj()))
    )
    assert [(pod["created"], pod["bound"]) for pod in result.pods] == [(0, 0), (10, 50), (50, 150)]


@FORMS
def test_a_group_with_a_new_uid_may_change_what_an_update_may_not(form):
    def gang(uid, priority):
        builders = make_pod_group("g").min_count(1), POD.in_group("g")
        return [form(each.uid(f"{uid}-{at}").priority(priority).obj()) for at, each in enumerate(builders)]

    result, notes = replay((0, "add", gang("one", 1)), (50, "update", gang("two", 2)))
    assert (stays(result), notes) == ([(0, None), (50, 150)], [])
    assert [job["created"] for job in result.whole_jobs] == [0, 50]


def test_pods_keep_running_on_a_node_with_a_new_uid():
    node = make_node("n").capacity(cpu=1, pods=9)
    later = make_pod("later").requests(cpu=1).annotation(DURATION, "100s").obj()
    events = (0, "add", [node.uid("one").obj(), POD.obj()]), (50, "update", node.uid("two").obj()), (60, "add", later)
    assert stays(replay(*events, nodes=None)[0]) == [(0, 100), (100, 200)]


@pytest.mark.parametrize("key", [DURATION, "gangsched.dev/time-limit"])
@pytest.mark.parametrize("number", [300, 1.5])
def test_the_advice_for_a_duration_as_a_number_works(key, number):
    pod = to_manifest(POD.obj())
    pod["metadata"]["annotations"][key] = number
    with pytest.raises(InputError, match=f'did you mean "{number}s"'):
        replay((0, "add", pod))
    pod["metadata"]["annotations"][key] = f"{number}s"
    assert replay((0, "add", pod))[0].bindings


def test_the_fix_for_unix_times_keeps_the_events_in_order():
    (note,) = replay((50, "add", POD.obj()), (UNIX, "delete", "web"))[1]
    assert f"subtract {UNIX - 50} " in note


def test_a_new_uid_gets_no_warning_if_the_replay_has_deleted_the_old_object():
    def gang(uid):
        group = make_pod_group("g").min_count(1).annotation("gangsched.dev/delete-when-finished", "true")
        return [group.uid(f"group-{uid}").obj(), POD.in_group("g").uid(uid).obj()]

    result, notes = replay((0, "add", gang("one")), (150, "update", gang("two")))
    assert (stays(result), notes) == ([(0, 100), (150, 250)], [])


def test_a_new_uid_gets_no_warning_if_a_deadline_has_ended_the_old_pod():
    first = to_manifest(POD.uid("one").obj())
    first["spec"]["activeDeadlineSeconds"] = 10
    result, notes = replay((0, "add", first), (50, "update", POD.uid("two").obj()))
    assert stays(result)[-1] == (50, 150)
    assert not [note for note in notes if "skipped" in note]
