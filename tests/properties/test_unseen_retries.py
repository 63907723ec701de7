"""An engine that nobody watches skips retries, and is after each call as if it had run them."""

import random
from datetime import timedelta

import pytest
from attrs import evolve

from gangsched import Engine
from gangsched.engine.inspection import Inspector
from gangsched_framework.api import unschedulable, wait
from gangsched_framework.durations import SECOND
from gangsched_framework.testing import make_composite_pod_group, make_node, make_pod_group, make_pods
from tests import kueue_manifests
from tests.budget import seeds
from tests.pool_manifests import pool
from tests.properties.routes.story import VOLCANO_API, manifest

DURATION, QUEUE = "gangsched.dev/duration", "scheduling.volcano.sh/queue-name"


class AvoidsN0:
    stateless = True

    def filter(self, state, pod, node):
        return unschedulable("not here") if node.name == "n0" and pod.priority else None


class GatesOneJob:
    pre_enqueue_scope = "pod"

    def pre_enqueue(self, pod):
        return unschedulable("held") if pod.name.startswith("j21") else None


class CountsCalls:
    calls = 0

    def filter(self, state, pod, node):
        self.calls += 1
        return unschedulable("unlucky") if self.calls % 7 == 0 else None

    def export_state(self):
        return self.calls

    def restore_state(self, calls):
        self.calls = calls


class WaitsAtFirst:
    def __init__(self, args, handle):
        self.clock = handle.clock

    def permit(self, state, pod, node_name):
        return wait(timedelta(seconds=40)) if self.clock.time < 100 * SECOND else None


def enabling(plugin):
    profile = {"plugins": {"multiPoint": {"enabled": [{"name": plugin}]}}}
    return {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration", "profiles": [profile]}


OPTIONS = {
    "kube": {},
    "pools": {},
    "jobs": {},
    "volcano": {},
    "kueue": {"config": kueue_manifests.configuration(waitForPodsReady={"timeout": "150s"})},
    "drf": {"policy": "drf", "retry": "backoff"},
    "proportion": {"policy": "proportion", "retry": "backoff"},
    "reclaim": {"policy": "drf", "retry": "backoff", "config": enabling("Reclaim")},
    "past use": {"policy": "fairshare", "retry": "backoff"},
    "stateless": {"plugins": [AvoidsN0]},
    "gate": {"plugins": [GatesOneJob]},
    "counting": {"plugins": [CountsCalls]},
    "permit": {"plugins": [WaitsAtFirst]},
}


def node(number):
    made = make_node(f"n{number}").capacity(cpu=64, gpu=8, pods=110)
    return made.label("pool", "a").label("rack", f"r{number // 2}").obj()


def cluster(kind):
    objects = [*map(node, range(3)), *(manifest(VOLCANO_API, "Queue", name, spec={"weight": 1}) for name in "ab")]
    if kind == "pools":
        objects.append(pool("spare", 8, max=2, boot="70s"))
    if kind == "kueue":
        objects += [kueue_manifests.flavor(), *kueue_manifests.queue("a", 40)]
    return objects


def job(rng, name, kind):
    """A Job, plain pods, a gang or a tree, which may have an optional child and may preempt."""
    priority, seconds, queue = rng.choice((0, 0, 0, 5)), rng.randrange(30, 500), rng.choice("ab")
    if kind in ("kueue", "jobs", "volcano") and rng.random() < 0.6:
        deadline = rng.choice(({}, {"activeDeadlineSeconds": 250}))
        made = kueue_manifests.job(name, "a", rng.randint(1, 3), rng.choice((3, 8)), seconds=seconds, **deadline)
        if kind != "kueue":
            made["metadata"]["labels"] = {}
        if kind == "volcano":
            made["spec"]["template"]["spec"]["schedulerName"] = "volcano"
        return [made]

    def root(builder):
        return builder.priority(priority).annotation(DURATION, f"{seconds}s").annotation(QUEUE, queue)

    def gang(builder):
        count, gpus = rng.choice(((1, 8), (2, 4), (2, 8), (3, 5), (9, 2)))
        group = builder.priority(priority).min_count(max(1, count - rng.choice((0, 0, 1)))).obj()
        return [group, *make_pods(count, group.name).requests(gpu=gpus).priority(priority).in_group(group).obj()]

    shape = rng.choice(("pods", "gang", "gang", "rack", "tree", "tree"))
    if shape == "pods":
        return root(make_pods(3, name).requests(gpu=rng.choice((4, 8)))).obj()
    if shape == "tree":
        children = [each for role in "ab" for each in gang(make_pod_group(name + role).parent(name))]
        return [root(make_composite_pod_group(name)).min_group_count(rng.choice((1, 2, 2))).obj(), *children]
    return gang(root(make_pod_group(name).topology("rack") if shape == "rack" else make_pod_group(name)))


def seen(engine, *, idle):
    """All that a user can read. With ``idle``, only reading the queue brings the conditions up to date."""
    if idle:
        engine.queue_state()
    return {
        "time": engine.now,
        "bindings": dict(engine.bindings),
        "evicted": dict(engine.evicted),
        "pods": {key: pod.status for key, pod in engine.cluster.pods.items()},
        "groups": {key: group.conditions for key, group in engine.cluster.groups.items()},
        "due": None if idle else engine.next_due(),
        "queue": engine.queue_state(),
        "cycles": engine.core._cycles_begun + (engine.core.idle_retries if idle else 0),
        "warnings": engine.warnings,
    }


def counted(engine, cycles):
    Inspector(engine.core).before_each_cycle(cycles.append)
    return engine


def play(kind, seed, folder, cycles, *, idle, is_watched):
    """Yield what a user sees after each call. ``cycles`` collects the cycles that really run."""
    rng, options = random.Random(f"{kind} {seed}"), OPTIONS[kind]
    engine = counted(Engine(finish_by_duration=True, idle=idle, on_warning=lambda _: None, **options), cycles)
    engine.apply(cluster(kind))
    for turn in range(3):
        engine.on_report[:] = [lambda _: None] if is_watched else []
        engine.apply(*(job(rng, f"j{turn}{n}", kind) for n in range(2 if turn else 5)))
        in_events = []
        time = engine.now + rng.choice((135, 180, 200, 420)) * SECOND + rng.choice((0, 0, SECOND // 2))
        look = rng.choice((None, lambda engine=engine, looks=in_events: looks.append(seen(engine, idle=idle))))
        skipped = engine.run_until(time, look)
        assert idle or not skipped
        yield from in_events
        yield seen(engine, idle=idle)
        match rng.randrange(6):
            case 0:
                engine = counted(engine.fork(), cycles)
            case 1:
                engine.save(folder / "saved")
                engine = counted(Engine.load(folder / "saved", plugins=options.get("plugins", ())), cycles)
            case 2:
                engine.apply(evolve(node(rng.randrange(4)), unschedulable=rng.random() < 0.5))
            case 3 if engine.bindings:
                engine.evict(min(engine.bindings))
            case 4:
                engine.advance(rng.randrange(40))
        yield seen(engine, idle=idle)
    if idle:
        engine.on_report[:] = [lambda _: None] if is_watched else []
        starts = [(each.time, each.cycle, each.attempt) for each in engine.run() if each.changed]
        yield {"starts": starts, **seen(engine, idle=idle)}


ALWAYS_WATCHED = ("counting", "permit")
CASES = [(kind, idle) for kind in OPTIONS for idle in (False, True) if not (idle and kind in ALWAYS_WATCHED)]


@pytest.mark.quick(only=["kube-False-0"])
@pytest.mark.parametrize("seed", seeds(2, 20))
@pytest.mark.parametrize(("kind", "idle"), CASES)
def test_an_unwatched_engine_equals_a_watched_one_after_every_call(kind, idle, seed, tmp_path):
    cycles = {True: [], False: []}
    plays = (play(kind, seed, tmp_path, ran, idle=idle, is_watched=each) for each, ran in cycles.items())
    for call, (watched, unwatched) in enumerate(zip(*plays, strict=True)):
        for part in watched:
            assert unwatched[part] == watched[part], (call, part)
    if seed == 0 and not idle:  # another story may have nothing to skip
        assert (len(cycles[False]) < len(cycles[True])) == (kind not in ALWAYS_WATCHED)
