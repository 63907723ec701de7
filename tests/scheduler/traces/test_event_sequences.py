"""A program may keep the events of a trace in any sequence."""

from collections import UserList, deque

import pytest
from sortedcontainers import SortedKeyList

from gangsched import make_pod, replay_trace, to_manifest

CONTAINERS = {
    "deque": deque,
    "user-list": UserList,
    "sorted": lambda items: SortedKeyList(items, key=lambda item: item.get("t", -1)),
    "values": lambda items: dict(enumerate(items)).values(),
}
PODS = [make_pod(name).requests(gpu=8).annotation("gangsched.dev/duration", "60s").obj() for name in "ab"]
ITEMS = {
    "events": [{"gangsched_trace": 1}, {"t": 0, "add": PODS[0]}, {"t": 10, "add": PODS[1]}],
    "rows": [{"submit": time, "duration": 60, "gpus": 8} for time in (0, 10)],
}


@pytest.mark.parametrize("items", ITEMS)
@pytest.mark.parametrize("container", CONTAINERS)
def test_a_sequence_replays_as_a_list_does_and_keeps_its_items(container, items):
    given = CONTAINERS[container](ITEMS[items])
    replay = replay_trace(given, "1x8gpu", policy="fifo", quiet=True)
    assert [row["bound"] for row in replay.pods] == [0, 60]
    assert list(given) == ITEMS[items]


@pytest.mark.parametrize("items", [PODS, [PODS], list(map(to_manifest, PODS))])
@pytest.mark.parametrize("container", ["deque", "user-list", "values"])
def test_objects_and_manifests_may_be_in_any_sequence(container, items):
    replay = replay_trace(CONTAINERS[container](items), "1x8gpu", policy="fifo", quiet=True)
    assert [row["bound"] for row in replay.pods] == [0, 60]
