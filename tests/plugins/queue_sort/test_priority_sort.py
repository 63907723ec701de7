"""PrioritySort."""

from __future__ import annotations

from types import SimpleNamespace

from gangsched_framework.infos import QueuedPodInfo
from gangsched_framework.testing import FakeHandle, make_pod
from gangsched_plugins.queue_sort.priority_sort import PrioritySort


def test_higher_priority_comes_first_and_then_who_waits_longer() -> None:
    plugin = PrioritySort({}, FakeHandle())
    waiting = [("late-high", 5, 20), ("early-low", -1, 1), ("early-high", 5, 10), ("middle", 0, 5)]
    entities = [QueuedPodInfo(make_pod(n).priority(p).obj(), t) for n, p, t in waiting]
    order = [entity.pod.name for entity in sorted(entities, key=plugin.sort_key)]
    assert order == ["early-high", "late-high", "middle", "early-low"]


def test_within_one_instant_a_new_pod_comes_before_one_that_has_failed() -> None:
    plugin = PrioritySort({}, FakeHandle())
    failed, new = (QueuedPodInfo(make_pod(name).obj(), 0) for name in ("failed", "new"))
    failed.stamp = 1
    assert plugin.sort_key(new) < plugin.sort_key(failed)


def test_a_subclass_without_the_constructor_and_a_users_own_entity_get_priority_and_timestamp() -> None:
    class Own(PrioritySort):
        def __init__(self) -> None:
            pass

    assert Own().sort_key(QueuedPodInfo(make_pod("p").priority(5).obj(), 20)) == (-5, 20)
    assert PrioritySort({}, FakeHandle()).sort_key(SimpleNamespace(priority=5, timestamp=20)) == (-5, 20)
