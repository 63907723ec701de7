"""A job whose pods wait at Permit in vain holds up no other job, and skipped retries do not reorder its pods."""

from datetime import timedelta

from gangsched import Engine
from gangsched_framework.api import wait
from tests.plugins.queue_sort.elastic import gang, node, queue, sorted_by

SECOND = 10**9


class NeverAllows:
    def permit(self, state, pod, node_name):
        return wait(timedelta(seconds=40)) if pod.name.startswith("waits") else None


def engine_with(*objects, **options):
    engine = Engine(policy="fifo", plugins=[NeverAllows], on_warning=lambda _: None, **options)
    engine.run_until(0, lambda: engine.apply(*objects))
    return engine


def test_a_preemptor_binds_although_its_victim_at_permit_is_first_in_the_queue():
    engine = Engine(sorted_by("QueueDRF"), retry="on-release", plugins=[NeverAllows])
    engine.run_until(0, lambda: engine.apply(node("n0", 4), queue("a"), gang("waits", "a", 2, 1, gpu=4)))
    engine.run_until(40 * SECOND, lambda: engine.apply(gang("urgent", "a", 1, 1, priority=5, gpu=2)))
    assert engine.bindings == {"default/urgent-0": "n0"}


def test_the_pods_that_return_from_permit_have_one_order_whatever_was_skipped():
    def waiting_pods(**options):
        engine = engine_with(node("empty", 0), gang("waits", "default", 1, 1), **options)
        engine.run_until(1 * SECOND, lambda: engine.apply(node("n0", 1)))
        engine.run_until(2 * SECOND, lambda: engine.apply(gang("waits", "default", 2, 1)[2:]))
        seen = []
        for second in range(3, 90, 4):
            engine.run_until(second * SECOND, lambda second=second: engine.apply(node("empty", 0, f"r{second}")))
            seen.append(sorted(each.pod.name for each in engine.core.waiting_pods))
        return seen

    assert waiting_pods() == waiting_pods(accelerators=False)
