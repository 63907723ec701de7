"""The heap of entities."""

from __future__ import annotations

from random import Random

import pytest
from hypothesis import given
from hypothesis import strategies as st

from gangsched_framework.infos import QueuedPodInfo
from gangsched_queue.stores.entity_heap import FEW, EntityHeap
from tests.budget import seeds
from tests.queue.cluster import pod


@given(st.lists(st.tuples(st.sampled_from("abcdefgh"), st.integers(0, 3), st.sampled_from(["add", "remove", "pop"]))))
def test_the_heap_agrees_with_a_sorted_list(steps: list[tuple[str, int, str]]) -> None:
    orders: dict[str, int] = {}
    heap = EntityHeap(lambda entity: (orders[entity.key],))
    model: dict[str, int] = {}
    for name, order, step in steps:
        info = QueuedPodInfo(pod(name), 0)
        if step == "add" and info.key not in heap:
            model[info.key] = orders[info.key] = order
            heap.enter(info)
        elif step == "remove":
            assert (heap.remove(info.key) is not None) == (model.pop(info.key, None) is not None)
        elif step == "pop":
            least = min(model, key=lambda key: (model[key], key), default=None)
            head, popped = heap.head(), heap.pop()
            assert (popped.key if popped else None) == least
            assert (head[1] if head else None) is popped
            model.pop(least or "", None)
        heap._check()
        assert [entity.key for entity in heap.in_order()] == sorted(model, key=lambda key: (model[key], key))
        assert len(heap) == len(model)


def test_many_removals_do_not_leave_the_heap_full_of_the_dead() -> None:
    heap = EntityHeap(lambda entity: (entity.timestamp,))
    for i in range(1000):
        heap.enter(QueuedPodInfo(pod(f"p{i}"), i * 37 % 1000))
    for i in range(990):
        heap.remove(pod(f"p{i}").entity_key)
        heap._check()


@pytest.mark.parametrize("seed", seeds(4, 100))
def test_batches_of_any_size_leave_the_smallest_first(seed):
    """A batch above ``FEW`` goes to the sorted list, and a smaller one to the heap, so the two interleave."""
    dice, order_of = Random(seed), {}
    infos = [QueuedPodInfo(pod(f"p{number}"), 0) for number in range(3 * FEW)]
    heap = EntityHeap(lambda entity: (order_of[entity],))

    def in_order():
        return sorted(order_of, key=lambda info: (order_of[info], info.key))

    for _ in range(60):
        step, count = dice.choice(["enter", "enter", "remove", "pop", "rekey"]), dice.choice([1, 2, 5, 2 * FEW])
        if step == "enter":
            for info in [each for each in infos if each not in order_of][:count]:
                order_of[info] = dice.randrange(20)
                heap.enter(info)
        elif step == "remove":
            for info in [*list(order_of)[-1:], *in_order()[: min(count, FEW) : 2]]:
                assert heap.remove(info.key) is (None if order_of.pop(info, None) is None else info)
        elif step == "pop":
            for info in in_order()[: min(count, FEW)]:
                assert heap.head() == ((order_of.pop(info),), info)
                assert heap.pop() is info
        elif count == 1:
            order_of.update((info, dice.randrange(20)) for info in order_of)
            heap.rekey()
        heap._check()
        assert heap.in_order() == in_order()
