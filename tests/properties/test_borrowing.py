"""Random gangs and trees under ``Proportion.borrow``: none is stranded, the limits hold, and Reclaim ends."""

from collections import Counter
from random import Random

import pytest
from attrs import evolve

from gangsched import Bind, Engine, Evict
from gangsched_framework.durations import DURATION
from tests.budget import seeds
from tests.plugins.queue_sort.elastic import GPU, composite, gang, node, queue
from tests.plugins.reclaim.borrowers import owned
from tests.properties.test_reclaim import SECOND, play

GPUS = 8
SETUPS = (
    {"plugins": ["Reclaim"]},
    {},
    {"plugins": ["EasyBackfill"]},
    {"plugins": ["Reclaim"], "retry": "backoff"},
    {"plugins": ["Reclaim", "ConservativeBackfill"]},
    {"retry": "backoff"},
)


def draw_job(rng, name, tenant):
    """An elastic gang or a tree with optional children, and the GPUs of its minimum."""
    requests = {"gpu": 1, "cpu": rng.choice((1, 4, 16))}
    if rng.random() < 0.5:
        least = rng.randint(1, GPUS)
        return gang(name, tenant, least + rng.choice((0, 0, 2)), least, **requests), least
    size, needed = rng.randint(1, 3), rng.randint(1, 2)
    objects = composite(name, tenant, needed)
    for child in range(needed + rng.randint(0, 2)):
        objects += gang(f"{name}-r{child}", tenant, size, size, **requests)
    return objects, size * needed


def start(seed, *, jobs_end=True, **options):
    """An engine that checks the limits after each cycle, its jobs, and the names of those within their limits."""
    rng = Random(seed)
    guarantee = rng.choice((0, 0, 2))
    queues, limits = [queue("idle", guarantee=guarantee)], {}
    for name in "abc":
        stated = {"capability": rng.randint(3, 7)} if rng.random() < 0.4 else {}
        queues.append(evolve(queue(name, rng.randint(1, 3), **stated), priority=rng.choice((0, 0, 0, 1))))
        limits[name] = min(GPUS - guarantee, stated.get("capability", GPUS))
    jobs, possible = [], set()
    for number, tenant in enumerate(rng.choices("abc", k=7)):
        objects, least = draw_job(rng, f"{tenant}{number}", tenant)
        root, *rest = owned(objects)
        jobs.append([evolve(root, annotations={**root.annotations, DURATION: f"{rng.randint(15, 60)}s"}), *rest])
        if least <= limits[tenant]:
            possible.add(root.name)

    options = {"policy": "proportion", "plugin_args": "Proportion.borrow=true", **SETUPS[seed % len(SETUPS)], **options}
    engine = Engine(on_warning=lambda _: None, finish_by_duration=jobs_end, **options)
    engine.apply(node("n0", GPUS // 2), node("n1", GPUS // 2), queues)

    def check_limits(_):
        tenants = engine.core.world.accounts.tenants
        assert all(tenants[name].holds(GPU) <= limit for name, limit in limits.items())

    engine.on_report.append(check_limits)
    return engine, jobs, possible


def job_of(decision):
    return decision.pod.split("/")[1].split("-")[0]


@pytest.mark.quick(only=["0"])
@pytest.mark.parametrize("seed", seeds(12, 240))
def test_each_job_within_its_queues_limit_starts_and_ends(seed):
    engine, jobs, possible = start(seed, idle=True)
    log = play(engine, jobs, 1200 * SECOND)
    assert {job_of(each) for _, each in log if isinstance(each, Bind)} == possible
    assert not any(each.allocated for each in engine.shares().queues)


@pytest.mark.parametrize("seed", seeds(8, 160))
def test_reclaim_comes_to_an_end_although_no_job_does(seed):
    engine, jobs, _ = start(seed, jobs_end=False, plugins=["Reclaim"], idle=True)
    evictions = Counter(time for time, each in play(engine, jobs, 600 * SECOND) if isinstance(each, Evict))
    assert max(evictions, default=0) < 300 * SECOND
    assert evictions.total() <= GPUS * len(jobs)


@pytest.mark.parametrize("seed", seeds(4, 60))
def test_a_fork_and_a_checkpoint_decide_as_a_run_without_accelerators(seed, tmp_path):
    (fast, jobs, _), (plain, _, _) = start(seed, idle=True), start(seed, accelerators=False)
    assert play(fast, jobs[:4]) == play(plain, jobs[:4])
    fast.save(tmp_path / "engine.json")
    engines = [plain, fast, fast.fork(), Engine.load(tmp_path / "engine.json")]
    expected, *others = (play(engine, jobs[4:], 150 * SECOND) for engine in engines)
    assert others == [expected] * 3
