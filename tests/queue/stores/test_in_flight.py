"""Pods in flight and the events they miss."""

from __future__ import annotations

from hypothesis import given
from hypothesis import strategies as st

from gangsched_framework.infos import QueuedPodInfo
from gangsched_framework.objects import Pod
from gangsched_queue.stores.in_flight import InFlight
from tests.queue.cluster import key, pod
from tests.queue.fakes import NODE_ADD

STEPS = st.lists(st.tuples(st.sampled_from(["mark", "together", "done", "event", "own"]), st.sampled_from("abc")))


@given(STEPS)
def test_the_in_flight_list_agrees_with_a_plain_one(steps: list[tuple[str, str]]) -> None:
    in_flight = InFlight()
    log: list[tuple[str, str, str]] = []  # kind, pod, only
    for step, name in steps:
        uid = pod(name).uid
        marked = ("mark", uid, "") in log
        if step == "mark" and not marked:
            in_flight.mark(pod(name))
            log.append(("mark", uid, ""))
        elif step == "together":
            begun = in_flight.begin({key(each): [QueuedPodInfo(pod(each), 0)] for each in "abc"})
            free = [each for each in "abc" if ("mark", pod(each).uid, "") not in log]
            assert [(leaf, infos[0].pod.name, infos[0].attempts) for leaf, infos in begun.items()] == [
                (key(each), each, 1) for each in free
            ]
            log += [("mark", pod(each).uid, "") for each in free]
        elif step == "done":
            in_flight.done(uid)
            log = [entry for entry in log if entry != ("mark", uid, "")]
        elif step in ("event", "own"):
            only = uid if step == "own" else ""
            in_flight.record(NODE_ADD, None, pod(name), only)
            log.append(("event", uid, only))
        while log and log[0][0] == "event":
            log.pop(0)
        in_flight._check()
        for other in "abc":
            mark = ("mark", pod(other).uid, "")
            behind = log[log.index(mark) :] if mark in log else []
            expected = [entry[1] for entry in behind if entry[0] == "event" and entry[2] in ("", mark[1])]
            missed = in_flight.missed(mark[1])
            assert [each.new.uid for each in missed if isinstance(each.new, Pod)] == expected
            assert (mark[1] in in_flight) == (mark in log)
        assert len(in_flight._events) >= sum(entry[0] == "event" for entry in log)


def test_events_that_all_have_seen_go_once_as_many_attempts_have_ended_as_go_on() -> None:
    in_flight = InFlight()
    for name in "ab":
        in_flight.mark(pod(name))
    in_flight.record(NODE_ADD, None, None)
    for name in "cd":
        in_flight.mark(pod(name))
    in_flight.record(NODE_ADD, None, None)
    kept = []
    for name in "abcd":
        in_flight.done(pod(name).uid)
        kept.append(len(in_flight._events))
        in_flight._check()
    assert kept == [2, 1, 1, 0]


def test_a_copy_keeps_the_events_that_each_pod_has_missed():
    in_flight, copy = InFlight(), InFlight()
    for name in "ab":
        in_flight.mark(pod(name))
        in_flight.record(NODE_ADD, None, pod(f"after-{name}"))
    copy.restore_state(in_flight.export_state())
    missed = {name: [each.new.name for each in copy.missed(pod(name).uid)] for name in "ab"}
    assert missed == {"a": ["after-a", "after-b"], "b": ["after-b"]}
