"""The accelerated engine equals the plain one with users' plugins at the group points, and when nodes go."""

from random import Random
from zlib import crc32

import pytest

from gangsched import Engine
from gangsched_framework.api import GPU, Placement, Preemption, skip, unschedulable, wait
from gangsched_framework.testing import make_composite_pod_group, make_node, make_pod_group, make_pods
from tests.budget import seeds

SECOND = 10**9


class Base:
    def __init__(self, args, handle):
        self.handle = handle


class Windows(Base):
    def generate_placements(self, state, group, parent):
        if crc32(group.key.encode()) % 2:
            return (), skip()
        nodes = self.handle.snapshot.nodes
        return [Placement(str(at), nodes[at : at + 3]) for at in range(len(nodes))], None


class Halves(Base):
    keeps_to_placement = True

    def generate_placements(self, state, group, parent):
        if group.group.topology_key:
            return (parent,), None
        return [Placement(str(at), self.handle.snapshot.nodes[at::2]) for at in (0, 1)], None


class Even:
    keeps_to_placement = True

    def placement_feasible(self, state, group, progress):
        return wait(reason="odd") if group.is_leaf and progress.scheduled % 2 else None


class OpeningHours(Base):
    def placement_feasible(self, state, group, progress):
        return unschedulable("closed") if self.handle.clock.time // (20 * SECOND) % 3 == 1 else None


class ByName:
    def score_placement(self, state, group, placement, assignments):
        return crc32(f"{group.key}{[each.node_name for each in assignments]}".encode()) % 101


class Emptiest(Base):
    keeps_to_placement = True

    def score_pods(self, group, placement, pods):
        return sum(self.handle.snapshot.all_nodes[row].free(GPU) for row in placement.rows)

    def score_placement(self, state, group, placement, assignments):
        return self.score_pods(group, placement, ())


class SmallVictims(Preemption):
    def victims(self, preemptor, running):
        return [each for each in super().victims(preemptor, running) if each.pods[0].usage.requested.get(GPU) < 8]


class FewestGpus:
    def tenant_key(self, tenant):
        return (tenant.holds(GPU),)


PLUGINS = [Windows, Halves, Even, OpeningHours, ByName, Emptiest, SmallVictims, FewestGpus]


def node(number):
    return make_node(f"n{number}").capacity(gpu=8, pods=110).label("rack", str(number // 2)).obj()


def job(draw, name):
    priority, width, duration = draw.choice((0, 0, 5)), draw.choice((1, 1, 2, 3)), f"{draw.choice((20, 60, 500))}s"

    def finished(group):
        return (group.topology("rack") if draw.random() < 0.3 else group).priority(priority).obj()

    if width > 1:
        yield finished(make_composite_pod_group(name).min_group_count(draw.randint(1, width)))
    for leaf in (f"{name}-{at}" for at in range(width)):
        size = draw.choice((1, 2, 2, 4))
        group = make_pod_group(leaf).min_count(draw.choice((size, size, 1)))
        yield finished(group.parent(name) if width > 1 else group)
        pods = make_pods(size, leaf).in_group(leaf).priority(priority).requests(gpu=draw.choice((4, 8)))
        yield from pods.annotation("gangsched.dev/duration", duration).obj()


def history(seed, nodes, **options):
    """The time of each binding and the victims, while jobs arrive and nodes come and go."""
    draw, bindings = Random(seed), []
    engine = Engine(finish_by_duration=True, on_warning=lambda _: None, **options)
    engine.on_report.append(
        lambda report: bindings.extend((report.time, pod, each.node) for pod, each in report.pods.items() if each.node)
    )
    engine.apply(map(node, range(nodes)))
    for step in range(12):
        number = draw.randrange(nodes)
        if draw.random() < 0.55:
            engine.apply(job(draw, f"job{step}"))
        else:
            (engine.delete if f"n{number}" in engine.cluster.nodes else engine.apply)(node(number))
        engine.run_until(engine.now + draw.choice((0, 1, 3, 25)) * SECOND)
    return bindings, engine.evicted


@pytest.mark.quick(seeds=[1])
@pytest.mark.parametrize("seed", seeds(12, 150))
def test_users_plugins_at_the_group_points(seed):
    draw = Random(f"options {seed}")
    options = {"plugins": draw.sample(PLUGINS, draw.randint(1, 3)), "policy": draw.choice((None, None, "drf", "easy"))}
    assert history(seed, 6, idle=True, **options) == history(seed, 6, accelerators=False, **options)


@pytest.mark.quick(seeds=[0])
@pytest.mark.parametrize("seed", seeds(12, 150))
def test_nodes_are_deleted_under_backfill(seed):
    draw = Random(f"options {seed}")
    nodes, policy = draw.choice((1, 2, 3)), draw.choice(("easy", "conservative", "fifo"))
    assert history(seed, nodes, policy=policy) == history(seed, nodes, policy=policy, accelerators=False)


@pytest.mark.quick(only=["False-easy", "True-conservative"])
@pytest.mark.parametrize("policy", ["easy", "conservative"])
@pytest.mark.parametrize("has_running_member", [False, True])
def test_a_retry_that_ends_in_an_error_for_a_deleted_node_is_not_skipped(has_running_member, policy):
    def start(accelerators):
        engine, pods = Engine(policy=policy, accelerators=accelerators), make_pods(2, "p").requests(gpu=16)
        if has_running_member:
            engine.apply(node(2), make_pod_group("g").topology("rack").obj())
            engine.apply(make_pods(1, "running").in_group("g").node("n0").obj())
            pods = pods.in_group("g")
        engine.apply(node(0), pods.obj())
        engine.run_until(SECOND)
        engine.delete(node(0))
        engine.run_until(20 * SECOND)
        engine.apply(make_node("n0").capacity(gpu=32, pods=110).label("rack", "0").obj())
        engine.run()
        return engine.cluster.pods["default/p-0"].status.start_time

    started = start(accelerators=True)
    assert started == start(accelerators=False)
    if has_running_member:
        assert started > 20 * SECOND
    else:  # a lone pod waits for a node, and not for a timer
        assert started == 20 * SECOND
