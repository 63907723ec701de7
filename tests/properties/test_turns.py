"""Random elastic gangs and trees in racks and weighted queues: turns are fair, and the same by every path."""

from random import Random

import pytest

from gangsched import Engine
from gangsched_framework.objects import Pod
from tests.budget import seeds
from tests.plugins.queue_sort.elastic import by_job, composite, gang, node, queue
from tests.properties.same import assert_same_report

POLICIES = ("drf", "proportion", "hdrf", "fairshare")


def draw_group(rng, name, tenant, depth, racks):
    in_rack = racks and rng.random() < 0.4
    if depth == 0:
        pods = rng.randint(1, 5)
        return gang(name, tenant, pods, rng.randint(1, pods), in_rack, gpu=rng.choice((1, 1, 2)))
    count = rng.randint(2, 3)
    children = [draw_group(rng, f"{name}-c{n}", tenant, rng.randrange(depth), racks) for n in range(count)]
    return [*composite(name, tenant, rng.randint(1, count), in_rack), *(obj for child in children for obj in child)]


def draw(seed, racks=True):
    rng = Random(seed)
    nodes = [node(f"n{n}", rng.choice((2, 4, 8)), f"r{n % 3}") for n in range(rng.randint(3, 6))]
    weights = {name: rng.randint(1, 3) for name in "abc"}
    jobs = [draw_group(rng, f"{name}{n}", name, rng.randrange(3), racks) for name in weights for n in range(2)]
    return nodes, weights, jobs


def engine_with(nodes, weights, jobs, **options):
    engine = Engine(on_warning=lambda _: None, **options)
    engine.apply(nodes, [queue(name, weight) for name, weight in weights.items()], *jobs)
    return engine


def assert_sound(engine, nodes, jobs):
    """Each group that runs has its minimum, and stays in one rack if it must."""
    rack_of = {each.name: each.labels["rack"] for each in nodes}
    groups = [obj for job in jobs for obj in job if not isinstance(obj, Pod)]
    racks = {
        group.name: [rack_of[on] for pod, on in engine.bindings.items() if pod.startswith(f"default/{group.name}-")]
        for group in groups
    }
    for group in (each for each in groups if racks[each.name]):
        children = [each for each in groups if each.parent_key == group.key]
        assert (sum(bool(racks[each.name]) for each in children) or len(racks[group.name])) >= group.required
        assert not group.topology_key or len(set(racks[group.name])) == 1


@pytest.mark.quick(only=["1"])
@pytest.mark.parametrize("seed", seeds(24, 400))
def test_the_plain_engine_a_fork_and_a_checkpoint_take_the_same_turns(seed, tmp_path):
    nodes, weights, jobs = draw(seed)
    options = dict(policy=POLICIES[seed % 4], retry="backoff" if seed % 3 == 0 else "on-release")
    fast, plain = (engine_with(nodes, weights, jobs, accelerators=on, **options) for on in (True, False))
    for _ in range(3):
        if (report := fast.step()) is not None:
            assert_same_report(report, plain.step())
    fast.save(tmp_path / "engine.json")
    engines = [fast, plain, fast.fork(), Engine.load(tmp_path / "engine.json")]
    for engine in engines:
        engine.run()
        for pod in [pod for pod in engine.bindings if pod.startswith("default/a")]:
            engine.delete(f"pod/{pod}")
        engine.run()
    assert [list(engine.bindings.items()) for engine in engines[1:]] == [list(fast.bindings.items())] * 3
    fresh = engine_with(nodes, weights, jobs, **options)
    fresh.run()
    assert_sound(fresh, nodes, jobs)


@pytest.mark.quick(seeds=[0, 1])
@pytest.mark.parametrize("seed", seeds(24, 400))
def test_a_running_job_grows_by_one_pod_or_by_one_child_at_its_minimum_while_another_waits(seed):
    nodes, weights, jobs = draw(seed, racks=False)
    never_fits = gang("rival", "a", 1, 1, gpu=99)
    engine = engine_with(nodes, weights, [*jobs, never_fits], policy="drf")
    groups = {obj.name: obj for job in jobs for obj in job if not isinstance(obj, Pod)}
    running, turns = set(), 0
    reports = engine.run()
    engine.apply(node("late", 8))  # one job's minimum may have filled the cluster
    for report in (*reports, *engine.run()):
        bound = [pod.removeprefix("default/") for pod, verdict in report.pods.items() if verdict.node]
        leaves = by_job(bound, depth=-1)
        if any(name in running for name in leaves) and sum(pod.startswith(report.entity.name) for pod in running) < 16:
            assert len(bound) == 1
        for name, count in leaves.items():
            assert name in running or count == groups[name].required
        running.update(leaves, bound)
        turns += bool(bound)
    assert turns > 1


@pytest.mark.quick(seeds=[1])
@pytest.mark.parametrize("seed", seeds(8, 100))
def test_elastic_gangs_in_racks_end_near_their_weighted_shares(seed):
    rng = Random(seed)
    nodes = [node(f"n{n}", 8) for n in range(rng.randint(2, 4))]
    weights = {name: rng.randint(1, 4) for name in "abc"}
    jobs = [gang(name, name, 32, rng.randint(1, 2), in_rack=rng.random() < 0.5) for name in weights]
    engine = engine_with(nodes, weights, jobs, policy="drf")
    engine.run()
    shares = {name: 8 * len(nodes) * weight / sum(weights.values()) for name, weight in weights.items()}
    assert by_job(engine.bindings) == pytest.approx(shares, abs=2)
