"""The law of staleness: after any burst of changes, an engine decides as its fork does.

A fork builds every cache anew. The bursts are those that a cache may miss, because a sum, a length or a name is the
same afterwards. Their changes come with no cycle between them.
"""

from collections import Counter
from contextlib import nullcontext
from random import Random

import pytest
from attrs import evolve

from gangsched import (
    Bind,
    Engine,
    Evict,
    make_composite_pod_group,
    make_node,
    make_pod,
    make_pod_group,
    make_queue,
    replay_trace,
)
from gangsched_framework.durations import DURATION, SECOND
from gangsched_framework.objects import QUEUE_NAME
from tests.budget import seeds, steps
from tests.properties.cores import small_limits

HOST, PREEMPTABLE = "kubernetes.io/hostname", "volcano.sh/preemptable"
QUEUES, DURATIONS = "abc", ("1h", "3h", "10h")
PAST_USE_ALONE = {
    "apiVersion": "kubescheduler.config.k8s.io/v1",
    "kind": "KubeSchedulerConfiguration",
    "profiles": [
        {"plugins": {"multiPoint": {"enabled": [{"name": "DecayedUsage"}], "disabled": [{"name": "PrioritySort"}]}}}
    ],
}
SCENES = {
    **{name: {"policy": name} for name in ("drf", "easy", "srtf", "conservative", "fairshare", "hdrf", "proportion")},
    "kube": {},
    "past use alone": {"config": PAST_USE_ALONE, "retry": "on-release"},
    "reclaim": {"policy": "drf", "plugins": ["Reclaim"]},
    "reclaim with backoff": {"policy": "drf", "plugins": ["Reclaim"], "retry": "backoff"},
}


def node(name, gpus=8):
    return make_node(name).label(HOST, name).capacity(gpu=gpus, pods=110)


def annotated(obj, key, value):
    return evolve(obj, annotations={**obj.annotations, key: value})


class Story:
    """A full cluster with a backlog. Each method named in ``BURSTS`` makes one burst."""

    BURSTS = ("replace_node", "hide_gpus", "swap_weights", "retime", "swap_protection", "resubmit", "passing_job")

    def __init__(self, scene, seed):
        self.rng, self.engine = Random(f"{scene} {seed}"), Engine(**SCENES[scene])
        self.jobs, self.names = {}, 0
        self.engine.apply(node(self.name("n")).obj() for _ in range(4))
        self.engine.apply(node("spare").unschedulable().obj())
        self.engine.apply(make_queue(name).weight(self.rng.randint(1, 2)).obj() for name in QUEUES)
        for _ in range(14):
            self.submit()

    def name(self, prefix):
        self.names += 1
        return f"{prefix}{self.names:03}"

    def submit(self):
        rng, name = self.rng, self.name("j")
        size, queue = rng.randint(1, 2), rng.choice(QUEUES)
        group = make_pod_group(name).min_count(size).in_queue(queue).annotation(DURATION, rng.choice(DURATIONS))
        gpus, is_apart, is_preemptable = rng.choice((1, 2, 3, 5, 8)), rng.random() < 0.3, rng.choice(("true", "false"))
        self.jobs[name] = [group.obj()]
        for number in range(size):
            pod = make_pod(f"{name}-{number}").in_group(name).label("job", name).requests(gpu=gpus)
            pod = pod.annotation(PREEMPTABLE, is_preemptable)
            self.jobs[name].append((pod.anti_affinity(HOST, {"job": name}) if is_apart else pod).obj())
        self.engine.apply(self.jobs[name])
        return name

    def remove(self, name):
        self.engine.delete(self.jobs.pop(name)[::-1])

    def running_pods(self):
        return [pod for pod in self.engine.core.world.pods.values() if pod.node_name and not pod.deleting]

    def some_node(self):
        return self.rng.choice(list(self.engine.core.world.nodes.values()))

    def end_a_job(self):
        self.remove(self.rng.choice(self.running_pods()).group_name)

    def replace_node(self):
        """An empty node goes, and one of equal size comes. Only the cordon may differ."""
        used = {pod.node_name for pod in self.engine.core.world.pods.values()}
        if empty := [name for name in self.engine.core.world.nodes if name not in used]:
            self.engine.delete(f"node/{empty[0]}")
            self.engine.apply(node(self.name("n")).obj())
        else:
            self.engine.apply(node(self.name("n")).unschedulable().obj())

    def hide_gpus(self):
        before = self.some_node()
        self.engine.apply(node(before.name, gpus=0).obj())
        self.engine.apply(before)

    def swap_weights(self):
        one, other = (self.engine.core.world.queues[name] for name in self.rng.sample(QUEUES, 2))
        self.engine.apply(evolve(one, weight=other.weight), evolve(other, weight=one.weight))

    def retime(self):
        for pod in self.rng.sample(self.running_pods(), 2):
            group = self.engine.core.world.forest.group(pod.group_key)
            self.engine.apply(annotated(group, DURATION, self.rng.choice(DURATIONS)))

    def swap_protection(self):
        one, other = self.rng.sample(self.running_pods(), 2)
        self.engine.apply(annotated(one, PREEMPTABLE, other.annotations[PREEMPTABLE]))
        self.engine.apply(annotated(other, PREEMPTABLE, one.annotations[PREEMPTABLE]))

    def resubmit(self):
        name = self.rng.choice(list(self.jobs))
        group, *pods = self.jobs[name]
        self.remove(name)
        self.jobs[name] = [annotated(group, QUEUE_NAME, self.rng.choice(QUEUES)), *pods]
        self.engine.apply(self.jobs[name])

    def passing_job(self):
        self.remove(self.submit())

    def burst(self):
        for name in self.rng.sample(self.BURSTS, 2):
            if len(self.running_pods()) >= 2:  # some bursts edit two of them
                getattr(self, name)()
        self.rng.choice((self.end_a_job, self.submit, self.submit) if self.running_pods() else (self.submit,))()


def order_of(engine):
    queue = engine.core.queue_state()
    return [each.key for each in (*queue.active, *queue.backoff)]


def decisions_of(engine, seconds):
    found = []

    def note(report):
        found.extend((report.time, each) for each in report.decisions if isinstance(each, Bind | Evict))

    engine.on_report.append(note)
    engine.run_until(engine.now + seconds * SECOND)
    engine.on_report.remove(note)
    return found


@pytest.mark.quick(only=["conservative-0"])
@pytest.mark.parametrize("seed", seeds(2, 40))
@pytest.mark.parametrize("scene", SCENES)
def test_after_a_burst_an_engine_decides_as_its_fork(scene, seed):
    story, counts = Story(scene, seed), Counter()
    engine = story.engine
    bursts = steps(6, 12) if seed == 0 else 12  # only the default run's seed is cut short
    with small_limits() if seed % 2 else nullcontext():
        decisions_of(engine, 60)
        for _ in range(bursts):
            story.burst()
            fork, seconds = engine.fork(), story.rng.choice((0, 0, 15))
            engine.core._check()
            assert order_of(engine) == order_of(fork)
            decisions = decisions_of(engine, seconds)
            assert decisions == decisions_of(fork, seconds)
            counts.update(type(each) for _, each in decisions)
    assert counts[Bind]


# --- what a fork would inherit, and the scenes that random stories seldom reach ---------------------------------------


def lone(name, gpus, duration="1h"):
    return make_pod(name).requests(gpu=gpus).annotation(DURATION, duration)


@pytest.mark.parametrize("scene", ["drf", "fairshare", "past use alone"])
def test_a_replaced_node_goes_to_the_poorer_queue(scene):
    def of_queue(name, gpus, on=""):
        return make_pod(name).in_queue(name[0]).requests(gpu=gpus).node(on).obj()

    engine = Engine(**SCENES[scene])
    engine.apply([node(name).obj() for name in ("n1", "n2", "n3")], node("old").unschedulable().obj())
    engine.apply(make_queue("a").obj(), make_queue("b").obj())
    engine.apply(of_queue("a0", 8, "n1"), of_queue("a1", 3, "n2"), of_queue("b0", 5, "n2"), of_queue("b1", 8, "n3"))
    engine.apply(of_queue("a-next", 5), of_queue("b-next", 5), of_queue("b-big", 8))
    engine.run_until("1h")
    engine.delete("node/old")
    engine.apply(node("new").obj())
    engine.run_ready()
    assert engine.bindings == {"default/a-next": "new"}


def behind_a_running_job(*waiting):
    engine = Engine(policy="conservative", finish_by_duration=True)
    engine.apply(node("n1").obj())
    for minute, objects in enumerate([lone("running", 8).obj(), *waiting], 1):
        engine.apply(objects)
        engine.run_until(f"{minute}m")
    return engine


@pytest.mark.parametrize("route", ["same", "fork", "checkpoint"])
def test_a_job_that_is_submitted_again_loses_the_reservation_of_its_name(route, tmp_path):
    engine = behind_a_running_job(lone("a", 8).obj(), lone("b", 8).obj())
    engine.delete("pod/a")
    engine.apply(lone("a", 8).obj())
    if route == "fork":
        engine = engine.fork()
    elif route == "checkpoint":
        engine.save(tmp_path / "engine")
        engine = Engine.load(tmp_path / "engine")
    engine.run_until("61m")
    assert list(engine.bindings) == ["default/b"]


def test_a_trace_that_submits_a_job_again_within_a_second_puts_it_last():
    first, again = lone("a", 8).obj(), lone("a", 8).uid("again").obj()
    trace = [{"gangsched_trace": 1}, {"t": 0, "add": [node("n1").obj(), lone("running", 8).obj()]}]
    trace += [{"t": 60, "add": first}, {"t": 120, "add": lone("b", 8).obj()}]
    trace += [{"t": 180, "delete": first}, {"t": 180, "add": again}]
    starts = {row["pod"]: row["bound"] for row in replay_trace(trace, policy="conservative", quiet=True).pods}
    assert starts["default/b"] == 3600


def test_a_gang_that_only_gets_new_pods_keeps_its_reservation():
    member = lone("a-0", 8).in_group("a")
    engine = behind_a_running_job([make_pod_group("a").min_count(1).obj(), member.obj()], lone("b", 8).obj())
    engine.delete("pod/a-0")
    engine.apply(member.image("newer").obj())
    engine.run_until("61m")
    assert list(engine.bindings) == ["default/a-0"]


@pytest.mark.parametrize("forks", [False, True])
@pytest.mark.parametrize("seconds", [0, 1])
@pytest.mark.parametrize("deleted, first", [(slice(1, None), "a"), (slice(None), "b")], ids=["pods", "job"])
def test_at_the_instant_of_its_arrival_a_gang_keeps_its_reservation_only_with_its_group(deleted, first, seconds, forks):
    def gang(name):
        return [make_pod_group(name).min_count(1).obj(), lone(f"{name}-0", 8).in_group(name).obj()]

    engine = behind_a_running_job()
    for name in "ab":
        engine.apply(gang(name))
        engine.run_ready()
    engine.delete(gang("a")[deleted])
    engine.apply(gang("a")[deleted])
    engine = engine.fork() if forks else engine
    engine.advance(seconds)
    engine.run_until("61m")
    assert list(engine.bindings) == [f"default/{first}-0"]


@pytest.mark.quick(only=["a new minimum-False"])
@pytest.mark.parametrize("forks", [False, True])
@pytest.mark.parametrize("is_tree", [False, True], ids=["a new minimum", "a new child"])
def test_a_job_that_is_edited_at_the_instant_of_its_arrival_keeps_its_reservation(is_tree, forks):
    def gang(size):
        group = make_pod_group("a").min_count(size)
        group = group.parent("tree") if is_tree else group
        pods = [lone(f"a-{number}", 8 // size).in_group("a").obj() for number in range(size)]
        return [group.obj(), *pods]

    engine = behind_a_running_job()
    if is_tree:
        engine.apply(make_composite_pod_group("tree").min_group_count(1).obj())
    for job in (gang(1), lone("b", 8).obj()):
        engine.apply(job)
        engine.run_ready()
    engine.delete(gang(1) if is_tree else "pod/a-0")
    engine.apply(gang(2))
    engine = engine.fork() if forks else engine
    engine.run_until("61m")
    assert list(engine.bindings) == ["default/a-0", "default/a-1"]


def test_a_checkpoint_without_the_order_of_the_planned_jobs_keeps_their_reservations():
    engine = behind_a_running_job(lone("a", 8).obj(), lone("b", 8).obj())
    plugin = next(iter(engine.core.frameworks.values())).plugins["ConservativeBackfill"]
    state = plugin.export_state()
    del state["entries"]
    fork = engine.fork()
    next(iter(fork.core.frameworks.values())).plugins["ConservativeBackfill"].restore_state(state)
    fork.run_until("61m")
    assert list(fork.bindings) == ["default/a"]


@pytest.mark.parametrize("is_tree", [False, True], ids=["gang", "tree"])
def test_backfill_follows_the_new_duration_of_a_running_job(is_tree):
    def root(duration):
        group = make_composite_pod_group("all").min_group_count(1) if is_tree else make_pod_group("train").min_count(1)
        return group.annotation(DURATION, duration).obj()

    engine = Engine(policy="easy", finish_by_duration=False)
    engine.apply(node("n1").obj(), root("10h"), make_pod("train-0").in_group("train").requests(gpu=4).obj())
    if is_tree:  # its second child is optional, and has no pods
        engine.apply(make_pod_group(name).parent("all").min_count(1).obj() for name in ("train", "extra"))
    engine.run_until("1m")
    engine.apply(lone("wide", 8).obj(), lone("x-long", 4, "20h").obj())
    engine.run_ready()
    engine.apply(root("1h"), lone("y-medium", 4, "5h").obj())
    engine.run_ready()
    assert list(engine.bindings) == ["default/train-0"]


@pytest.mark.parametrize("policy", ["fifo", "sjf", "easy"])
def test_a_gang_that_is_mended_pod_by_pod_starts(policy):
    workers = [make_pod(f"train-{number}").in_group("train").requests(gpu=4) for number in range(2)]
    engine = Engine(policy=policy)
    engine.apply(node("n1").obj(), make_pod("web").label("app", "web").node("n1").obj())
    engine.apply(make_pod_group("train").min_count(2).obj())
    engine.apply(worker.anti_affinity(HOST, {"app": "web"}).obj() for worker in workers)
    engine.run()
    assert not engine.bindings
    for worker in workers:
        engine.delete(worker.obj())
        engine.apply(worker.obj())
    engine.run()
    assert len(engine.bindings) == 2


def borrower(name, on, preemptable):
    return make_pod(name).in_queue("b").requests(gpu=8).node(on).annotation(PREEMPTABLE, preemptable).obj()


def with_a_protected_borrower(**options):
    engine = Engine(policy="drf", plugins=["Reclaim"], **options)
    engine.apply(node("n1").obj(), node("n2").obj(), make_queue("a").obj(), make_queue("b").obj())
    engine.apply(borrower("b1", "n1", "false"), borrower("b2", "n2", "true"))
    engine.apply(make_pod("a1").in_queue("a").requests(gpu=8).node_selector(HOST, "n1").obj())
    engine.run_until("20s")
    assert not engine.evicted
    return engine


@pytest.mark.parametrize("restarts_log", [False, True])
def test_two_pods_that_swap_their_protection_wake_a_reclaimer(restarts_log):
    engine = with_a_protected_borrower(retry="backoff")
    engine.apply(borrower("b1", "n1", "true"), borrower("b2", "n2", "false"))
    if restarts_log:
        engine.core.world.table.move_log.restart()
    engine.run_until("60s")
    assert engine.bindings == {"default/a1": "n1"}


def test_reading_a_protected_pod_again_wakes_no_reclaimer():
    engine = with_a_protected_borrower(retry="backoff")
    engine.core.world.table.move_log.restart()
    assert not engine.run_ready()
    engine.advance(15)
    assert not engine.run_ready()


@pytest.mark.quick(only=["4"])
@pytest.mark.parametrize("earlier_jobs", [4, 14, 24])
def test_an_anti_affinity_holds_after_the_templates_have_started_anew(earlier_jobs):
    """Counts from before the new start would subtract a departed pod that they never counted."""

    def run_short_jobs(names):
        for name in names:
            pod = make_pod(name).label("job", name).anti_affinity(HOST, {"job": name}).obj()
            engine.apply(pod)
            engine.run_ready()
            engine.delete(pod)

    def batch(name):
        return make_pod(name).priority(5).label("tier", "batch").label("app", name).requests(gpu=8).obj()

    engine = Engine()
    engine.apply(node("n1").obj(), node("cpu", gpus=0).obj(), make_pod("low").requests(gpu=8).node("n1").obj())
    engine.apply(make_pod("serving").priority(10).anti_affinity(HOST, {"tier": "batch"}).node("n1").obj())
    engine.apply(make_pod("old").priority(10).anti_affinity(HOST, {"app": "two"}).node("n1").obj())
    run_short_jobs(f"early{number}" for number in range(earlier_jobs))
    engine.apply(batch("one"))
    engine.run_ready()
    engine.delete("pod/one", "pod/old")
    run_short_jobs(f"late{number}" for number in range(15))
    engine.apply(batch("two"))
    engine.run_ready()
    assert not engine.evicted
    assert not engine.bindings
