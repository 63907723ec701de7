"""Random gangs and trees that come and go under Reclaim: every path decides alike, and every eviction has a use."""

from random import Random

import pytest
from attrs import evolve

from gangsched import Bind, Engine, Evict
from gangsched_framework.durations import DURATION
from gangsched_framework.objects import Pod
from tests.budget import seeds
from tests.plugins.queue_sort.elastic import node, queue, sorted_by
from tests.plugins.reclaim.borrowers import IN_HIERARCHY, RETRIES, owned
from tests.properties.test_turns import assert_sound, draw_group

SECOND = 10**9
SETUPS = (
    {"policy": "proportion"},
    {"policy": "drf"},
    {"policy": "hdrf"},
    {"config": IN_HIERARCHY, "retry": "on-release"},
    {"config": sorted_by("Priority", "Gang", "QueueDRF"), "retry": "on-release"},
    {"config": sorted_by("Gang", "DRF", "Proportion")},
    {"policy": "drf", "plugins": ["Reclaim", "EasyBackfill"]},
    {"policy": "drf", "plugins": ["Reclaim", "ConservativeBackfill"]},
)


def draw(seed):
    """A cluster, and jobs in the order of their arrival. Queue a comes first, and borrows."""
    rng = Random(seed)
    nodes = [node(f"n{n}", rng.choice((2, 4, 8)), f"r{n % 2}") for n in range(rng.randint(3, 5))]
    parents = {"a": "east", "b": "east", "c": ""}
    queues = [queue(name, rng.randint(1, 3), parent, deserved=rng.randint(2, 6)) for name, parent in parents.items()]
    queues += [queue("root"), queue("east", capability=rng.randint(10, 20), deserved=8)]
    jobs = []
    for number, tenant in enumerate(["a"] * 3 + rng.choices("abbcc", k=6)):
        priority = rng.choice((0, 0, 5))
        objects = owned(draw_group(rng, f"{tenant}{number}", tenant, rng.choice((0, 0, 1, 2)), racks=True))
        root, *rest = (evolve(each, priority=priority) for each in objects)
        jobs.append([evolve(root, annotations={**root.annotations, DURATION: f"{rng.randint(40, 200)}s"}), *rest])
    return nodes, queues, jobs


def start(seed, **options):
    nodes, queues, jobs = draw(seed)
    setup = {"plugins": ["Reclaim"], **SETUPS[seed % len(SETUPS)], **options}
    engine = Engine(on_warning=lambda _: None, finish_by_duration=True, **setup)
    engine.apply(nodes, queues)
    return engine, jobs


def play(engine, jobs, until=None):
    """Submit a job every ten seconds. Returns each binding and eviction with its time."""
    log = []

    def note(report):
        log.extend((report.time, each) for each in report.decisions if isinstance(each, Bind | Evict))

    engine.on_report.append(note)
    for job in jobs:
        engine.run_until(engine.now + 10 * SECOND, lambda job=job: engine.apply(job))
        engine.core._check()
    engine.run_until(until or engine.now)
    return log


def assert_all_decide_alike(seed, tmp_path, **options):
    (fast, jobs), (plain, _) = start(seed, idle=True, **options), start(seed, accelerators=False, **options)
    assert play(fast, jobs[:6]) == play(plain, jobs[:6])
    fast.save(tmp_path / "engine.json")
    engines = [plain, fast, fast.fork(), Engine.load(tmp_path / "engine.json")]
    expected, *others = (play(engine, jobs[6:], 200 * SECOND) for engine in engines)
    assert others == [expected] * 3


@pytest.mark.quick(only=["0"])
@pytest.mark.parametrize("seed", seeds(8, 80))
def test_skipping_a_fork_and_a_checkpoint_decide_as_a_run_that_tries_every_job(seed, tmp_path):
    assert_all_decide_alike(seed, tmp_path)


AGES = (
    {"Reclaim.minRuntime": "35s"},
    {"Reclaim.spareAfter": "35s"},
    {"Reclaim.minRuntime": "25s", "Reclaim.spareAfter": "55s"},
)


@pytest.mark.quick(only=["0-both-on-release"])
@pytest.mark.parametrize("retry", RETRIES)
@pytest.mark.parametrize("ages", AGES, ids=["minRuntime", "spareAfter", "both"])
@pytest.mark.parametrize("seed", seeds(3, 48))
def test_with_an_age_they_decide_alike_too(seed, ages, retry, tmp_path):
    has_backfill = len(SETUPS[seed % len(SETUPS)].get("plugins", ())) > 1  # which needs on-release
    assert_all_decide_alike(seed, tmp_path, plugin_args=ages, retry="on-release" if has_backfill else retry)


@pytest.mark.quick(only=["173"])
@pytest.mark.parametrize("seed", [45, 173])
def test_a_victim_gets_no_loan_for_the_share_that_it_has_freed(seed):
    engine, jobs = start(seed)
    play(engine, jobs)
    assert [text for text in engine.warnings if "eviction loop" in text] == []


@pytest.mark.parametrize("seed", [91, 178, 347])
def test_a_nomination_that_a_tree_cannot_use_causes_no_eviction_loop(seed):
    engine, jobs = start(seed)
    play(engine, jobs[:6])
    assert [text for text in engine.warnings if "eviction loop" in text] == []


@pytest.mark.quick(seeds=[2])
@pytest.mark.parametrize("seed", seeds(16, 400))
def test_each_reclaimer_starts_at_once_and_leaves_sound_groups(seed):
    engine, jobs = start(seed)
    for count, job in enumerate(jobs, 1):
        log = play(engine, [job])
        evictions = [(at, time, each) for at, (time, each) in enumerate(log) if isinstance(each, Evict)]
        for at, time, evict in evictions:
            bound = {
                each.pod.split("/")[1].split("-")[0]
                for when, each in log[at:]
                if isinstance(each, Bind) and when == time
            }
            assert evict.by.name in bound
        if all(each.reclaims_for for _, _, each in evictions):
            assert_sound(engine, draw(seed)[0], jobs[:count])
        else:
            break  # DefaultPreemption may break a gang
        assert len(evictions) < 2 * sum(isinstance(obj, Pod) for each in jobs[:count] for obj in each)
