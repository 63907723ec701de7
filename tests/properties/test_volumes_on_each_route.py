"""Backlogs with shared volumes that change, under Kueue, Volcano, pools, node sampling and ``schedule``."""

from random import Random

import pytest

from gangsched import Engine
from gangsched.engine.accel.columns.columns import ColumnCache
from gangsched.live.client.resources import Ref
from gangsched_framework.durations import SECOND
from tests import kueue_manifests as kueue
from tests.budget import seeds
from tests.claim_manifests import ZONE
from tests.claim_manifests import node as node_with_4_cpus
from tests.pool_manifests import pool
from tests.properties import volume_story as volumes
from tests.scheduler.live import objects as live_objects
from tests.scheduler.live.scripted import SteppedHost, deleted, stored

SAMPLING = {
    "apiVersion": "kubescheduler.config.k8s.io/v1",
    "kind": "KubeSchedulerConfiguration",
    "percentageOfNodesToScore": 10,
}
OPTIONS = {
    "kube": {},
    "on-release": {"policy": "drf"},
    "backfill": {"policy": "easy"},
    "kueue": {"config": kueue.configuration()},
    "volcano": {},
    "pools": {},
    "sampling": {"config": SAMPLING},
}


def node(number, gpus):
    made = kueue.node(f"n{number}", gpus)
    made["metadata"]["labels"] |= {ZONE: "ab"[number % 2], "rack": f"r{number // 2}"}
    return made


def cluster(route):
    objects = [*(node(number, 8) for number in range(4)), *volumes.bound_claims()]
    if route == "kueue":  # the quota exceeds the nodes, so that admitted jobs wait too
        objects += [kueue.flavor(), *kueue.queue("a", 64)]
    if route == "pools":
        objects.append(pool("spare", 8, labels={"pool": "a", ZONE: "b", "rack": "spare"}, max=2, boot="70s"))
    if route == "sampling":  # a sample has at least 100 nodes
        objects += [node(number, 1) for number in range(4, 120)]
    return objects


def random_job(draw, name, route):
    sizes = (1, 1, 4, 8) if route == "sampling" else (2, 4, 8)
    job = kueue.job(name, "a", draw.randint(1, 3), draw.choice(sizes), seconds=draw.randrange(60, 400))
    job["spec"]["template"]["spec"] |= volumes.random_mount(draw)
    if route != "kueue":
        job["metadata"]["labels"] = {}
    if route == "volcano":
        job["spec"]["template"]["spec"]["schedulerName"] = "volcano"
        job["metadata"]["annotations"]["scheduling.volcano.sh/group-min-member"] = str(job["spec"]["parallelism"])
    else:
        in_a_rack = {"schedulingConstraints": {"topology": [{"key": "rack"}]}}
        job["spec"]["scheduling"] = {"schedulingPolicy": {"gang": {}}, **draw.choice(({}, {}, in_a_rack))}
    return job


def decisions_of_an_engine(route, seed, **options):
    """Return the bindings and nodes after each step. Between the steps, volumes change and the engine may be forked."""
    draw, history = Random(f"{route} {seed}"), []
    engine = Engine(finish_by_duration=True, on_warning=lambda _: None, **OPTIONS[route], **options)
    engine.apply(cluster(route))
    for turn in range(2):
        engine.apply([random_job(draw, f"j{turn}{number}", route) for number in range(6)])
        for steps in ([], *volumes.random_change(draw)):
            volumes.carry_out(engine, steps)
            engine.run_until(engine.now + draw.choice((15, 125)) * SECOND)
            history.append((dict(engine.bindings), list(engine.cluster.nodes)))
            if draw.random() < 0.2:
                engine = engine.fork()
    return history


@pytest.mark.quick(every=1)
@pytest.mark.parametrize("seed", seeds(1, 4))
@pytest.mark.parametrize("route", OPTIONS)
def test_an_engine_gives_the_plain_decisions(route, seed):
    fast = decisions_of_an_engine(route, seed, idle=seed % 2 == 0)
    assert fast == decisions_of_an_engine(route, seed, accelerators=False)
    assert any(bindings for bindings, _ in fast)


def as_bound(subject):
    """A real server's volume controller has completed the binding."""
    if subject["kind"] == "PersistentVolumeClaim":
        subject["metadata"]["annotations"] = {"pv.kubernetes.io/bind-completed": "yes"}
        subject["status"] = {"phase": "Bound"}
    return subject


def decisions_of_schedule(seed):
    """Return the bindings that the server has accepted after each step."""
    draw, history = Random(seed), []
    nodes = [node_with_4_cpus(f"n{number}", "ab"[number % 2]) for number in range(3)]
    live = SteppedHost(*nodes, *map(as_bound, volumes.bound_claims()))
    for number in range(5):
        mounts = volumes.random_mount(draw)
        for each in live_objects.job(f"j{number}", 2, cpu=draw.choice((2, 3)), **mounts):
            live.put(each)
    for turn, steps in enumerate(([], *volumes.random_change(draw))):
        for verb, subject in steps:
            change_on_server(live, verb, as_bound(subject))
        history.append(dict(live.settle(12)))
        live.put(node_with_4_cpus(f"new{turn}", draw.choice("ab")))
        history.append(dict(live.settle(12)))
    return history


def change_on_server(live, verb, subject):
    if verb == "delete":
        live.host.apply(deleted(live.server.pop(Ref.of(stored(subject)).path)))
    else:
        live.put(subject)


@pytest.mark.parametrize("seed", seeds(1, 8))
def test_schedule_gives_the_plain_decisions(seed, monkeypatch):
    fast = decisions_of_schedule(seed)
    monkeypatch.setattr(ColumnCache, "of", lambda *_: None)
    monkeypatch.setattr(ColumnCache, "restricted", lambda *_: None)
    assert fast == decisions_of_schedule(seed)
    assert 0 < len(fast[0]) < len(fast[-1])
