"""What the queue tells its backlog under ``retry: on-release``."""

import pytest

from gangsched import Engine
from gangsched_framework.durations import SECOND
from gangsched_queue.settings import QueueSettings
from tests.plugins.queue_sort.elastic import gang, node
from tests.queue.cluster import BINDING, Cluster, group, key, pod, rejected
from tests.queue.fakes import ASSIGNED_ADD, FIT


def rejected_gang(policy="fifo"):
    """The core and the members of a gang of two, which has found no room."""
    engine = Engine(policy=policy, accelerators=False, on_warning=lambda _: None)
    engine.apply([node("n", 1), *gang("g", "default", pods=2, minimum=2)])
    engine.run_ready()
    assert engine.core.peek() is None
    return engine.core, list(engine.core.world.pods.values())


def test_activating_a_rejected_job_retries_it_without_a_release():
    core, members = rejected_gang()
    core.activate(members[:1])
    assert core.peek().name == "g"


@pytest.mark.parametrize(("node_name", "is_retried"), [("n", True), ("", False)])
def test_a_new_nomination_of_one_member_retries_a_job_that_has_no_victims(node_name, is_retried):
    core, members = rejected_gang()
    core.queue.nominated_without_victims(members[0].group_key, {members[0].key: node_name})
    assert (core.peek() is not None) == is_retried


CHANGES = {
    "a change without an event": lambda queue, members: queue.unpause(),
    "an activation": lambda queue, members: queue.activate(members),
    "an event that frees nothing": lambda queue, members: queue.move_all(ASSIGNED_ADD, None, pod("other", node="n")),
}


@pytest.mark.parametrize("change", CHANGES)
def test_a_backfill_that_has_run_out_of_jobs_looks_again_after_any_change(change):
    core, members = rejected_gang(policy="easy")
    backlog, later = core.queue.waiting.backlog, core.now + SECOND
    assert backlog.backfill.is_paused_at(later)
    CHANGES[change](core.queue, members)
    assert not backlog.backfill.is_paused_at(later)


def test_a_member_whose_binding_has_failed_counts_as_new():
    cluster = Cluster(QueueSettings(on_release=True))
    cluster.add_group(group("g", 1))
    cluster.add_pod(pod("g0", "g"))
    cluster.pop()
    cluster.finish(BINDING)
    cluster.refuse("g0")
    (member,) = cluster.queue.rehearsed(key("g")).members()
    assert member.attempts == 0


def test_a_flush_before_a_pods_attempt_does_not_put_off_the_one_after_it():
    """A rejected pod keeps its timestamp, so it is overdue as soon as it is gated again."""
    cluster, flush_period = Cluster(QueueSettings(on_release=True)), 30 * SECOND
    cluster.add_pod(pod("p", gates=1))
    cluster.advance(11 * flush_period)
    cluster.update_pod(pod("p"))
    cluster.framework.preemption.held.add(cluster.pop().key)
    cluster.finish(rejected(FIT))
    assert cluster.queue.next_due() == 12 * flush_period
