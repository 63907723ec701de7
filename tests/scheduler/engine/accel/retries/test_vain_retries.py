"""A waiting job is retried only if its next step can fit: in one rack, as a whole child, and within its limit."""

import pytest

from gangsched import Engine, replay_trace
from gangsched.engine.kube.group_cycle import GroupCycle
from gangsched.engine.model.conditions import POD_SCHEDULED
from gangsched_framework.objects import Queue
from gangsched_framework.testing import (
    make_composite_pod_group,
    make_node,
    make_pod,
    make_pod_group,
    make_pods,
    make_queue,
)
from tests.call_counts import calls_of
from tests.properties.test_next_step import gang, job, node, trace, without_steps

QUEUE = "scheduling.volcano.sh/queue-name"


def cluster(*gpus, policy="fifo", **options):
    """Two nodes to a rack, and two racks to a block."""
    engine = Engine(policy=policy, **options)
    for at, count in enumerate(gpus):
        node = make_node(f"n{at}").capacity(gpu=count, pods=110)
        engine.apply(node.label("rack", f"r{at // 2}").label("block", f"b{at // 4}").obj())
    engine.apply(Queue("a"), Queue("b"))
    return engine


def pods(group, count, gpus):
    return make_pods(count, f"{group}-of-{gpus}").requests(gpu=gpus).in_group(group).obj()


def cycles_at_a_release(engine):
    """The jobs that are tried after a pod has gone that held no GPU."""
    engine.run_ready()
    pod = make_pod("brief").node("n0").obj()
    engine.apply(pod)
    engine.delete(pod)
    return [report.entity.name for report in engine.run_ready()]


def gang_that_fits_no_rack(**options):
    engine = cluster(4, 4, 4, 4, **options)
    engine.apply(make_pod_group("job").topology("rack").min_count(3).obj(), pods("job", 3, 4))
    return engine


def gang_whose_own_rack_is_full():
    engine = cluster(4, 4, 4, 4)
    engine.apply(make_pod_group("job").topology("rack").min_count(1).obj(), pods("job", 3, 4))
    return engine


def tree_without_room_for_a_whole_child():
    engine = cluster(4, 4, 4)
    engine.apply(make_composite_pod_group("job").min_group_count(1).obj())
    for child in "xy":
        engine.apply(make_pod_group(child).parent("job").min_count(2).obj(), pods(child, 2, 4))
    return engine


def tree_whose_children_need_the_same_rack():
    engine = cluster(4, 4, 4, 0, 4, 0)
    engine.apply(make_composite_pod_group("job").min_group_count(2).obj())
    for child in "xy":
        engine.apply(make_pod_group(child).parent("job").topology("rack").min_count(2).obj(), pods(child, 2, 4))
    return engine


def tree_that_fits_no_block():
    engine = cluster(4, 4, 0, 0, 4, 4)
    engine.apply(make_composite_pod_group("job").topology("block").min_group_count(2).obj())
    for child in "xy":
        engine.apply(make_pod_group(child).parent("job").topology("rack").min_count(2).obj(), pods(child, 2, 4))
    return engine


def gang_that_fits_only_on_nodes_without_a_rack():
    engine = cluster(4, 4)
    engine.apply(make_node("loose").capacity(gpu=16, pods=110).obj())
    engine.apply(make_pod_group("job").topology("rack").min_count(3).obj(), pods("job", 3, 4))
    return engine


RIVAL = make_pod("rival").requests(gpu=99).annotation(QUEUE, "b").obj()
RIVAL_IN_OWN_QUEUE = make_pod("rival").requests(gpu=99).annotation(QUEUE, "a").obj()
"""Applying this lets queue a deserve the whole cluster."""
NO_LOANS = (
    make_node("cpus").capacity(cpu=2, pods=110).obj(),
    make_pod("hog").requests(cpu=2).annotation(QUEUE, "c").node("cpus").obj(),
    make_pod("starved").requests(cpu=1).annotation(QUEUE, "b").obj(),
    Queue("c"),
)
"""Queue c holds the CPU that b deserves, so no loan may take the GPUs that b deserves."""


def tree_beyond_its_share():
    """Queue a deserves 8 of 16 GPUs. The smallest pods are within that, but each child needs 9."""
    engine = cluster(8, 8, policy="proportion")
    engine.apply(NO_LOANS)
    engine.apply(RIVAL, make_composite_pod_group("job").annotation(QUEUE, "a").min_group_count(1).obj())
    for child in "xy":
        engine.apply(make_pod_group(child).parent("job").min_count(2).obj(), pods(child, 1, 1), pods(child, 1, 8))
    return engine


@pytest.mark.quick(every=1)
@pytest.mark.parametrize(
    "build",
    [
        gang_that_fits_no_rack,
        gang_whose_own_rack_is_full,
        tree_without_room_for_a_whole_child,
        tree_whose_children_need_the_same_rack,
        tree_that_fits_no_block,
        gang_that_fits_only_on_nodes_without_a_rack,
        tree_beyond_its_share,
    ],
)
def test_a_vain_retry_is_skipped_and_a_useful_one_is_not(build, monkeypatch):
    engine = build()
    assert cycles_at_a_release(engine) == []
    assert cycles_at_a_release(engine.fork()) == []

    bound = len(engine.bindings)
    engine.apply(make_node("more").capacity(gpu=32, pods=110).label("rack", "r0").label("block", "b0").obj())
    engine.run_ready()
    assert len(engine.bindings) > bound

    without_steps(monkeypatch)
    assert cycles_at_a_release(build()) == ["job"]


class AnyNodes:
    def generate_placements(self, state, group, parent):
        return (parent,), None


@pytest.mark.parametrize("options", [{"plugins": [AnyNodes]}, {"policy": "easy"}, {"accelerators": False}], ids=str)
def test_other_rules_of_placement_backfill_and_the_oracle_get_every_attempt(options):
    assert cycles_at_a_release(gang_that_fits_no_rack(**options)) == ["job"]


@pytest.mark.parametrize("forks", [False, True])
def test_a_job_that_was_skipped_at_its_limit_starts_when_a_rival_leaves_its_queue(forks):
    engine = tree_beyond_its_share()
    assert cycles_at_a_release(engine) == []
    engine = engine.fork() if forks else engine

    assert engine.run_ready() == []

    engine.apply(RIVAL_IN_OWN_QUEUE)

    assert "job" in [report.entity.name for report in engine.run_ready()]
    assert engine.bindings


def test_a_job_that_was_skipped_at_its_limit_starts_when_it_gets_a_loan():
    engine = tree_beyond_its_share()
    assert cycles_at_a_release(engine) == []

    engine.delete("pod/starved")
    engine.run_ready()

    assert sorted(engine.bindings) == ["default/x-of-1-0", "default/x-of-8-0"]


def test_reading_the_queue_does_not_cost_a_job_its_turn():
    engine = tree_beyond_its_share()
    engine.run_ready()
    engine.apply(Queue("d"))  # a release
    assert "job" in [entity.key.name for entity in engine.queue_state().parked]

    engine.apply(RIVAL_IN_OWN_QUEUE)
    engine.run_ready()

    assert engine.bindings


def messages(engine):
    waiting = (pod for pod in engine.core.world.pods.values() if pod.group_key is not None and not pod.node_name)
    return " ".join(pod.condition(POD_SCHEDULED).message for pod in waiting)


def test_a_job_is_tried_when_the_other_obstacle_takes_over_so_that_its_reason_stays_true():
    engine = cluster(6, 0, 6, 0, 4, 0, policy="proportion")
    engine.apply(NO_LOANS)
    engine.apply(make_composite_pod_group("job").annotation(QUEUE, "a").min_group_count(1).obj())
    for child in "xy":
        group = make_pod_group(child).parent("job").topology("rack").min_count(2).obj()
        engine.apply(group, pods(child, 1, 1), pods(child, 1, 8))
    engine.run_ready()
    assert "Insufficient" in messages(engine)

    # The first rack gets room, but a rival leaves the queue only 8 GPUs.
    engine.apply(RIVAL, Queue("b", weight=2), make_node("n0").capacity(gpu=14, pods=110).label("rack", "r0").obj())
    engine.run_ready()
    assert "deserved" in messages(engine)
    assert "Insufficient" not in messages(engine)

    engine.delete(RIVAL)
    engine.apply(make_node("n0").capacity(gpu=8, pods=110).label("rack", "r0").obj())
    engine.run_ready()
    assert "Insufficient" in messages(engine)
    assert "deserved" not in messages(engine)


def service(name, *running_on):
    """One replica of two pods with 2 GPUs runs on these nodes, and a second one waits. Each needs one rack."""
    objects = [make_composite_pod_group(name).min_group_count(1).in_queue("a").obj()]
    objects += [make_pod_group(f"{name}-{at}").parent(name).topology("rack").min_count(2).obj() for at in range(2)]
    for at, node_name in enumerate(running_on):
        objects.append(make_pod(f"{name}-0-{at}").requests(gpu=2).in_group(f"{name}-0").node(node_name).obj())
    return [*objects, *pods(f"{name}-1", 2, 2)]


def filler(node_name, gpus):
    return make_pod(f"on-{node_name}").requests(gpu=gpus).in_queue("b").node(node_name).obj()


def tree_at_its_limit_beside_a_full_rack(*others, **options):
    engine = cluster(8, 0, 8, 8, policy="proportion", **options)
    engine.apply(make_queue("a").capability(gpu=6).obj(), filler("n0", 8), *others, service("job", "n2", "n2"))
    engine.run_ready()
    return engine


@pytest.mark.parametrize("plugins", [[], ["Priority", "DefaultPreemption"]], ids=str)
def test_a_tree_whose_first_rack_is_full_is_left_alone_until_its_limit_rises(plugins):
    engine = tree_at_its_limit_beside_a_full_rack(plugins=plugins)
    assert "Insufficient" in messages(engine)
    assert cycles_at_a_release(engine) == []
    assert cycles_at_a_release(engine.fork()) == []
    assert "capability" in str(engine.why("job"))

    engine.apply(make_queue("a").capability(gpu=8).obj())
    engine.run_ready()

    assert len(engine.bindings) == 2


def test_a_tree_that_a_full_cluster_rejected_names_its_limit_once_there_is_room():
    fillers = [filler("n2", 4), filler("n3", 8)]
    engine = tree_at_its_limit_beside_a_full_rack(*fillers)
    engine.delete(filler("n0", 8), *fillers)
    engine.run_ready()

    assert "deserved" in messages(engine)
    assert "Insufficient" not in messages(engine)


def test_a_release_costs_the_same_beside_more_equal_trees_that_partly_run():
    def calls_for_a_release(trees):
        engine = cluster(*[4] * 64, policy="drf")
        for at in range(64):
            engine.apply(service(f"job-{at}", f"n{at}", f"n{at}") if at < trees else filler(f"n{at}", 4))
        engine.apply(make_node("spare").capacity(gpu=3, pods=110).label("rack", "r0").obj())
        engine.apply(make_node("apart").capacity(gpu=3, pods=110).label("rack", "r1").obj())
        cycles_at_a_release(engine)
        return calls_of(lambda: cycles_at_a_release(engine))

    assert calls_for_a_release(64) < 1.2 * calls_for_a_release(4)


def test_a_new_label_splits_only_one_of_two_equal_trees():
    engine = cluster(6, 0, 3, 2, policy="drf")
    engine.apply(service("whole", "n0", "n0"), service("apart", "n2", "n3"))
    cycles_at_a_release(engine)
    assert cycles_at_a_release(engine) == []

    engine.apply(make_node("n3").capacity(gpu=2, pods=110).label("rack", "r9").obj())

    [report] = engine.run_ready()
    assert report.entity.name == "apart"
    assert "more than 1 domain" in report.root.message


def tree_with_a_waiting_child(**options):
    """The child x runs in one rack. The larger pod of y fits no node, and under proportion not the queue's 10 GPUs."""
    engine = cluster(4, 4, 3, 3, 3, 3, **options)
    engine.apply(RIVAL, make_composite_pod_group("job").annotation(QUEUE, "a").min_group_count(1).obj())
    engine.apply(make_pod_group("x").parent("job").topology("rack").min_count(2).obj(), pods("x", 2, 4))
    engine.apply(make_pod_group("y").parent("job").min_count(2).obj(), pods("y", 1, 1), pods("y", 1, 4))
    cycles_at_a_release(engine)
    assert ("job" in cycles_at_a_release(engine)) == ("accelerators" in options)
    return engine


WAYS_TO_SKIP = pytest.mark.parametrize(
    "options",
    [{}, {"policy": "proportion"}, {"policy": "drf", "plugins": ["Reclaim"]}, {"accelerators": False}],
    ids=str,
)


@WAYS_TO_SKIP
@pytest.mark.parametrize(
    "change",
    [make_node("n1").capacity(gpu=4, pods=110).label("rack", "r9"), make_pod("late").in_group("x").node("n3")],
    ids=["a node changes its rack", "a pod joins in another rack"],
)
def test_a_tree_with_a_child_in_two_racks_gets_its_error_although_its_next_step_cannot_fit(change, options):
    engine = tree_with_a_waiting_child(**options)
    engine.apply(change.obj())
    assert any("more than 1 domain" in report.root.message for report in engine.run_ready() if report.root)


@WAYS_TO_SKIP
@pytest.mark.parametrize(
    "change",
    [make_pod_group("y").parent("job").min_count(1), make_pod("late").in_group("y").node("n3")],
    ids=["a lower minimum", "a bound pod joins"],
)
def test_a_started_tree_is_tried_at_once_when_its_child_lacks_less(change, options):
    engine = tree_with_a_waiting_child(**options)
    engine.apply(change.obj())
    engine.run_ready()
    assert "default/y-of-1-0" in engine.bindings


def test_under_backoff_a_replay_runs_fewer_retries_and_counts_them_all(monkeypatch):
    nodes = [node(f"n{at}", 8, rack=f"r{at // 2}") for at in range(4)]
    events = job(0, gang("large", [8, 8, 8], key="rack"), 10)
    for at in range(6):  # each leaves the racks in another state, so no cached failure applies
        events += job(1 + 40 * at, gang(f"small-{at}", [1 + at]), 20)
    decide, ran = GroupCycle.decide, []
    monkeypatch.setattr(GroupCycle, "decide", lambda cycle: ran.append(cycle) or decide(cycle))

    fast, few = replay_trace(trace(nodes, events), quiet=True).summary, len(ran)
    without_steps(monkeypatch)

    assert fast == replay_trace(trace(nodes, events), quiet=True).summary
    assert few < len(ran) - few
