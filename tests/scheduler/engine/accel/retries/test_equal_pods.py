"""Equal plain pods that wait as one, against runs of every retry."""

import io
from random import Random

import pytest

from gangsched import Engine, replay_trace
from gangsched.engine.accel.retries.pod_batch import PodBatch
from gangsched.engine.accel.retries.rooms import Rooms
from gangsched.replay.playing.decision_log import OutcomeLog
from tests.budget import seeds
from tests.claim_manifests import RESOURCE, claim, gpus, manifest, mounts, shared_volume
from tests.properties.test_idle_retries import HOSTNAME, NEVER_WITH_X
from tests.properties.test_repeated_failures import NoXOnFirstNode, compare, config
from tests.properties.test_what_rules_read import ByRack
from tests.scheduler.engine.accel.retries.test_skipper import ORDERS, SECOND
from tests.scheduler.replay.traces import add, delete, group, node, pod, update, write
from tests.scheduler.why.manifests import with_meta

SETUPS = [
    {},
    config(podMaxBackoffSeconds=700),
    config(podInitialBackoffSeconds=1, podMaxBackoffSeconds=1),
    config(percentageOfNodesToScore=10),
    {},
    {"plugins": [NoXOnFirstNode]},
    ORDERS["proportion"],
]
HOST_PORT = [{"containerPort": 80, "hostPort": 80}]
GAPS = (0, 0, 0.5, 1, 3, 11, 40, 400)


def some_node(rng, name):
    made = node(name, rng.choice("3446"), memory=rng.choice(("6Gi", "16Gi")))
    made["metadata"]["labels"] = {HOSTNAME: name, "z": rng.choice("ab")}
    made["spec"] = rng.choice([{}] * 5 + [{"unschedulable": True}, {"taints": [{"key": "k", "effect": "NoSchedule"}]}])
    return made


class Pods:
    """Draws pods of a few kinds. Their names do not follow their arrival, so the kinds alternate in the queue."""

    def __init__(self, rng):
        self.rng, self.count = rng, 0
        extras = [{}] * 4 + [
            {"nodeSelector": {"z": "a"}},
            {"priority": 5},
            {"priority": 5, "preemptionPolicy": "Never"},
        ]
        self.kinds = [(rng.choice("1234"), rng.choice("14"), rng.random() < 0.2, rng.choice(extras)) for _ in range(4)]

    def burst(self):
        rng = self.rng
        if rng.random() < 0.1:
            return [self._named(pod("", "1", duration="90s", affinity=NEVER_WITH_X))]
        if rng.random() < 0.15:
            self.count += 1
            name = f"g{self.count}"
            return [group(name, 2), *(pod(f"{name}-{at}", "2", name, "50s") for at in range(2))]
        return [self._of_kind(*rng.choice(self.kinds)) for _ in range(rng.randint(1, 6))]

    def _of_kind(self, cpu, memory, has_port, spec):
        made = pod("", cpu, duration=self.rng.choice(("2s", "20s", "77s", "700s")), **spec)
        (container,) = made["spec"]["containers"]
        container["resources"]["requests"]["memory"] = f"{memory}Gi"
        container["ports"] = HOST_PORT if has_port else []
        return self._named(made)

    def _named(self, made):
        self.count += 1
        made["metadata"] |= {"name": f"{self.rng.choice('abc')}{self.count}", "labels": {"app": self.rng.choice("xy")}}
        return made


def relabelled(obj, app):
    return {**obj, "metadata": {**obj["metadata"], "labels": {"app": app}}}


def trace(seed):
    rng, time, added = Random(seed), 0, []
    pods, events = Pods(rng), [add(0, some_node(rng, f"n{at}")) for at in range(3)]
    for _ in range(25):
        time += rng.choice(GAPS)
        what = rng.random()
        if what < 0.65 or not added:
            burst = pods.burst()
            added += [each for each in burst if each["kind"] == "Pod"]
            events += [add(time, each) for each in burst]
        elif what < 0.8:
            events.append(delete(time, "Pod", rng.choice(added)["metadata"]["name"]))
        elif what < 0.9:
            events.append(update(time, relabelled(rng.choice(added), rng.choice("xy"))))
        else:
            events.append(update(time, some_node(rng, f"n{rng.randrange(3)}")))
    return events


@pytest.mark.parametrize("seed", seeds(7, 280))
def test_a_replay_ends_as_if_every_retry_ran(tmp_path, seed):
    until = 900 * SECOND if seed % 2 else None

    few, many = compare(write(tmp_path / "t.jsonl", trace(seed)), SETUPS[seed % len(SETUPS)], until)

    assert few <= many


@pytest.mark.parametrize("seed", seeds(1, 40))
def test_plain_manifests_end_as_if_every_retry_ran(seed):
    rng = Random(seed)
    pods = Pods(rng)
    manifests = [some_node(rng, "n0"), node("n1", "4"), *(each for _ in range(6) for each in pods.burst())]

    fast, plain = (replay_trace(manifests, until=900, idle=idle) for idle in (True, False))

    assert (fast.pods, fast.summary) == (plain.pods, plain.summary)


def test_plain_manifests_wait_as_one_whatever_their_names(monkeypatch):
    steps, fail = [], PodBatch.fail
    monkeypatch.setattr(PodBatch, "fail", lambda *arguments: steps.append(fail(*arguments)))

    replay_trace([node("n0", "1"), *(pod(f"p{99 - at}", duration="20s") for at in range(20))])

    assert 0 < len(steps) <= 2 * 20


class Embedder:
    """Changes an engine at random, reads it in each way, and now and then goes on with a copy."""

    def __init__(self, seed, folder, *, idle, finish_by_duration):
        self.rng, self.file, self.log, self.seen = Random(seed), folder / "saved", OutcomeLog(io.StringIO()), []
        self.pods = Pods(self.rng)
        self.has_estimates = finish_by_duration is False
        self.follow(Engine(idle=idle, finish_by_duration=finish_by_duration, **SETUPS[seed % 4]))
        self.engine.apply(*(some_node(self.rng, f"n{at}") for at in range(3)))

    def follow(self, engine):
        self.engine = engine
        engine.on_report.append(self.log.add)
        engine.on_skipped.append(lambda retries: self.log.repeat(retries.entity, retries.count, retries.last))

    def waiting(self):
        return sorted(key for key, each in self.engine.core.world.pods.items() if not each.node_name)

    def statuses(self):
        return {key: (each.node_name, each.status) for key, each in self.engine.cluster.pods.items()}

    def change(self):
        rng, engine = self.rng, self.engine
        what, running, waiting = rng.random(), sorted(engine.bindings), self.waiting()
        if what < 0.4 or not running or not waiting:
            burst = self.pods.burst()
            engine.apply(*(burst if burst[0]["kind"] == "Pod" else ()), some_node(rng, "n0"))
        elif what < 0.8:
            engine.finish(rng.choice(running))
        elif what < 0.87:
            engine.delete(rng.choice(waiting))
        elif what < 0.94:
            engine.core.activate([engine.core.pod(rng.choice(waiting))])
        else:
            engine.apply(some_node(rng, f"n{rng.randrange(4)}"))

    def go_on(self):
        engine, what = self.engine, self.rng.random()
        if what < 0.05:
            reports = engine.run()
            if self.has_estimates:  # otherwise `idle` lets `run` skip retries too, and only the log has them all
                self.seen.append([(report.cycle, report.time, report.entity) for report in reports])
        elif what < 0.1:
            engine.advance(self.rng.choice((1, 400)))
            engine.run_ready()
        else:
            engine.run_until(engine.now + int(self.rng.choice(GAPS) * SECOND))

    def read(self):
        engine, what = self.engine, self.rng.random()
        if what < 0.1:
            self.seen.append(self.statuses())
        elif what < 0.15:
            self.seen.append(engine.queue_state())
        elif what < 0.2 and self.waiting():
            self.seen.append(engine.explain(self.rng.choice(self.waiting())))
        elif what < 0.26:
            engine.save(self.file)
            copy = engine.fork() if what < 0.23 else Engine.load(self.file)
            engine.queue_state()  # the log gets the retries that the original has skipped
            self.follow(copy)

    def play(self):
        for _ in range(50):
            self.change()
            self.go_on()
            self.read()
            self.engine.core._check()
        self.seen += self.engine.queue_state(), self.statuses()
        self.log.close()
        return *self.seen, sorted(self.log.sink.getvalue().splitlines())


@pytest.mark.quick(only=["False-0"])
@pytest.mark.parametrize("seed", seeds(2, 120))
@pytest.mark.parametrize("choice", [False, None])
def test_an_embedder_sees_the_same_also_in_forks_and_checkpoints(tmp_path, choice, seed):
    fast, plain = (Embedder(seed, tmp_path, idle=idle, finish_by_duration=choice).play() for idle in (True, False))

    assert fast == plain


def backlog(pods, ports=()):
    """An engine with one full node, behind which equal pods have waited for an hour."""
    engine, waiting = Engine(idle=True), [pod(f"p{at:03}") for at in range(pods)]
    for each in waiting:
        each["spec"]["containers"][0]["ports"] = list(ports)
    engine.apply(node("n0", "1"), waiting)
    engine.run_until(3600 * SECOND)
    return engine


def test_a_free_host_port_costs_two_cycles_however_many_equal_pods_wait():
    engine, reports = backlog(50, HOST_PORT), []
    engine.on_report.append(reports.append)
    before = engine.core.idle_retries

    engine.run_until(engine.now + 20 * SECOND, lambda: engine.finish("p000"))

    assert [(each.entity, each.changed) for each in reports] == [
        ("pod/default/p001", True),
        ("pod/default/p002", False),
    ]
    assert engine.core.idle_retries - before == 47


def test_a_pod_whose_retry_was_skipped_shows_the_latest_message():
    engine = backlog(5)

    engine.run_until(engine.now + 20 * SECOND, lambda: engine.apply(node("n1", "1")))

    message = engine.cluster.pods["default/p004"].condition("PodScheduled").message
    assert message.startswith("0/2 nodes are available: 2 Insufficient cpu.")


def test_run_reports_each_pod_and_does_not_wait_for_a_skipped_one():
    engine = backlog(5)
    engine.finish("p000")

    reports = engine.run()

    assert [each.time for each in reports[:4]] == [3600 * SECOND] * 4
    assert engine.now == 3600 * SECOND


def test_a_claim_of_the_same_name_in_another_namespace_is_another_claim():
    engine = Engine(idle=True)
    engine.apply(node("n0", "1"))
    for namespace in ("default", "other"):
        pods = [pod(f"p{at}", **mounts("data")) for at in range(4)]
        engine.apply(shared_volume(namespace=namespace), [with_meta(each, namespace=namespace) for each in pods])
    engine.run_until("20m")

    engine.delete(shared_volume(namespace="other"))
    engine.finish("pod/default/p0")
    engine.run_until("40m")

    messages = {key: each.condition("PodScheduled").message for key, each in engine.cluster.pods.items()}
    assert "Insufficient cpu" in messages["default/p3"]
    assert 'persistentvolumeclaim "data" not found' in messages["other/p3"]


def test_a_pod_that_loses_its_device_claim_holds_no_other_back():
    """Without the filter of DynamicResources, only its PreEnqueue tells these pods apart."""
    only_fit = {"disabled": [{"name": "*"}], "enabled": [{"name": "NodeResourcesFit"}]}
    plugins = dict.fromkeys(("preFilter", "filter", "preScore", "score"), only_fit)
    engine = Engine(idle=True, **config(profiles=[{"plugins": plugins}]))
    engine.apply(node("n0", "1"), pod("old", nodeName="n0"), manifest(RESOURCE, "DeviceClass", "gpu"), gpus("n0", 0))
    for at in range(4):
        engine.apply(claim(f"c{at}"), pod(f"p{at}", resourceClaims=[{"name": "gpu", "resourceClaimName": f"c{at}"}]))
    engine.run_until("20m")

    engine.delete(claim("c0"))
    engine.finish("pod/old")
    engine.run_until("2h")

    assert engine.bindings == {"default/p1": "n0"}


def test_a_users_column_key_may_tell_waiting_pods_apart_later():
    barred = set()

    class BarsSome(ByRack):
        def allows(self, pod, rack):
            return pod.name not in barred

        def column_key(self, pod, table):
            return self.allows(pod, "a")

        def column_version(self, table):
            return 0

    plugins = {"multiPoint": {"enabled": [{"name": "BarsSome"}]}, "filter": {"enabled": [{"name": "BarsSome"}]}}
    as_first_filter = config(profiles=[{"plugins": plugins}])
    engine = Engine(idle=True, plugins=[BarsSome], **as_first_filter)
    engine.apply(with_meta(node("n0", "1"), labels={"rack": "a"}), *(pod(f"p{at}") for at in range(5)))
    engine.run_until("20m")

    barred.add("p4")
    engine.finish("pod/p0")
    engine.run_until("40m")

    assert "another rack" in engine.cluster.pods["default/p4"].condition("PodScheduled").message


def nominee(name, cpu="1", **spec):
    """A pod that keeps its nomination to n0, because it neither fits anywhere nor looks for victims."""
    made = pod(name, cpu, priority=9, preemptionPolicy="Never", nodeSelector={"no": "node"}, **spec)
    return made | {"status": {"nominatedNodeName": "n0"}}


def test_equal_pods_also_fail_as_one_beside_a_nominated_pod(monkeypatch):
    monkeypatch.setattr(Rooms, "of", lambda *_: None)  # a lack of room would need no attempt at all
    engine, reports = backlog(50), []
    engine.run_until(engine.now + 20 * SECOND, lambda: engine.apply(nominee("first")))
    engine.on_report.append(reports.append)

    engine.run_until(engine.now + 20 * SECOND, lambda: engine.finish("p000"))

    assert not engine.bindings
    assert {each.entity for each in reports} == {"pod/default/p001"}


def test_the_affinity_of_a_nominated_pod_tells_equal_pods_apart():
    """All fail for lack of CPU, but only the pod that the nominee tolerates can make room."""
    engine = Engine(idle=True)
    engine.apply(with_meta(node("n0", "2"), labels={HOSTNAME: "n0"}), pod("old", "2", priority=9, nodeName="n0"))
    # As upstream, the filter that sees the nominee's terms is skipped for a pod without terms of its own.
    term = {"labelSelector": {"matchLabels": {"app": "none"}}, "topologyKey": HOSTNAME}
    affinity = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    engine.apply(*(relabelled(pod(f"p{at}", priority=5, affinity=affinity), app) for at, app in enumerate("xxy")))
    engine.run_until("20m")

    engine.finish("pod/old")
    engine.apply(nominee("first", affinity=NEVER_WITH_X), pod("low", priority=0, nodeName="n0"))
    engine.run_until("21m")

    assert engine.evicted == {"default/low": "pod/default/p2"}


def play_preemptions(seed, **options):
    """Gangs and pods preempt, and their victims' replacements wait beside the nominations."""
    rng, engine, seen = Random(seed), Engine(**options), []
    runner = {"apiVersion": "example.com/v1", "kind": "Runner", "controller": True}
    engine.apply(*(with_meta(node(f"n{at}", "4"), labels={HOSTNAME: f"n{at}"}) for at in range(4)))
    for at in range(24):
        made = relabelled(pod(f"p{at}", rng.choice("12"), priority=rng.choice((0, 0, 1))), rng.choice("xy"))
        engine.apply(with_meta(made, ownerReferences=[runner | {"name": f"p{at}", "uid": f"p{at}"}]))
    for at in range(10):
        engine.run_until(engine.now + rng.choice((1, 5, 30)) * SECOND)
        spec = {"priority": 5} | rng.choice(({}, {}, {"affinity": NEVER_WITH_X}))
        name = f"g{at}"
        gang = group(name, 2)
        gang["spec"]["priority"] = 5
        members = [pod(f"{name}-{each}", "2", name, **spec) for each in range(2)]
        engine.apply(rng.choice(([gang, *members], [pod(name, "3", **spec)], [nominee(name)])))
        engine.run_until(engine.now + rng.choice((1, 12)) * SECOND)
        engine.finish(rng.choice(sorted(engine.bindings)))
        seen.append(dict(engine.bindings))
    assert engine.evicted
    return seen, list(engine.evicted), {key: each.status for key, each in engine.cluster.pods.items()}


@pytest.mark.parametrize("seed", seeds(2, 60))
def test_pods_that_wait_beside_preemptors_end_as_without_accelerators(seed):
    assert play_preemptions(seed, idle=True) == play_preemptions(seed, accelerators=False)
