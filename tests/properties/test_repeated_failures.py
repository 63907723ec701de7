"""Replays that skip retries against replays that run them: plain pods, gates, affinity, sampling, users' plugins."""

import io
from random import Random

import pytest

from gangsched import Engine, replay_trace
from gangsched.engine.model.settings import SECOND
from gangsched.replay.playing.decision_log import OutcomeLog
from gangsched.replay.playing.player import Player
from gangsched.replay.playing.share_series import ShareSeries
from gangsched.traces.complaints import Complaints
from gangsched.traces.formats import open_trace
from gangsched_framework.objects import QUEUE_NAME
from gangsched_framework.status import unschedulable
from tests.properties.test_idle_retries import NEVER_WITH_X, Story
from tests.scheduler.engine.accel.retries.test_skipper import ORDERS
from tests.scheduler.replay.traces import add, group, node, pod, write

YEAR = 365 * 86400


class NoXOnFirstNode:
    locality = "node"

    def sign_pod(self, pod):
        return pod.labels.get("app")

    def filter(self, state, pod, node):
        return unschedulable("not here") if (node.name, pod.labels.get("app")) == ("n0", "x") else None


class OneOfAnApp(NoXOnFirstNode):
    """Reads the pods of some nodes, so the engine finds that out late."""

    def filter(self, state, pod, node):
        others = node.pods.values() if node.name != "n0" else ()
        return unschedulable("taken") if any(o.labels.get("app") == pod.labels.get("app") for o in others) else None


class OpensLater:
    def __init__(self, args, handle):
        self.clock = handle.clock

    def filter(self, state, pod, node):
        return unschedulable("closed") if self.clock.time < 2000 * SECOND else None


def config(**fields):
    return {"config": {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration", **fields}}


SETUPS = {
    "default": {},
    "long backoff": config(podMaxBackoffSeconds=700),
    "sampling": config(percentageOfNodesToScore=10),
    "reads nodes": {"plugins": [NoXOnFirstNode]},
    "reads pods": {"plugins": [OneOfAnApp]},
    "proportion": ORDERS["proportion"],
    "undeclared order": ORDERS["undeclared"],
}


class LongWaits(Story):
    """Pods run for longer than the queue's flush period. Some are gated, and some gangs have anti-affinity."""

    def _something(self, number):
        if number < 10:
            self.time += self.dice.choice((0, 0, 0, 0.5, 330, 1200))
            if self.dice.random() < 0.4:
                self._plain(f"q{number}")
            super()._something(number)

    def _add_pod(self, obj):
        pick = self.dice.choice
        obj["metadata"]["annotations"] = {
            "gangsched.dev/duration": pick(("60s", "660s", "1500s")),
            QUEUE_NAME: pick(("default", "other")),
        }
        obj["spec"] |= pick([{}] * 8 + [{"affinity": NEVER_WITH_X}, {"schedulingGates": [{"name": "wait"}]}])
        super()._add_pod(obj)


def play(trace, options, *, idle, until=None, shares=True):
    complaints, log, engine = Complaints(trace, lenient=True), io.StringIO(), Engine(idle=idle, **options)
    source = open_trace(complaints)
    player = Player(engine, source.header, complaints, log=OutcomeLog(log), declare_queues=True, until=until)
    player.watch = series = ShareSeries(engine) if shares else None
    with complaints.open_files:
        result = player.play(source.events())
    engine.core._check()
    left = {
        "hash": result.decisions_hash,
        "attempts": result.tries,
        "end": result.end / SECOND,
        "queue": result.waiting,
        "flushed": {each.key: each.flush_timestamp for each in engine.core.queue.waiting.parked},
        "start": engine.core.algorithm.next_start,
        "conditions": {key: each.status.conditions for key, each in engine.core.world.pods.items()},
        "reasons": {each.pod.key: each.why for each in result.ledger.all_pods()},
        "log": sorted(log.getvalue().splitlines()),
        "shares": series and list(series.rows()),
    }
    return left, player.tries


def compare(trace, options, until=None):
    (fast, few), (plain, many) = (play(trace, options, idle=idle, until=until) for idle in (True, False))
    for part, value in plain.items():
        assert fast[part] == value, part
    return few, many


def seeds(quick, slow):
    return [*quick, *(pytest.param(seed, marks=pytest.mark.slow) for seed in slow)]


@pytest.mark.quick(seeds=[4])
@pytest.mark.parametrize("seed", seeds([*range(7), 255], range(7, 255)))
def test_skipping_changes_nothing(tmp_path, seed):
    story = LongWaits(seed, rich=seed % 3 == 2, ranks=seed % 3 > 0)
    options = list(SETUPS.values())[seed % len(SETUPS)]

    few, many = compare(write(tmp_path / "t.jsonl", story.events), options, 3000 * SECOND if seed % 2 else None)

    assert few <= many


@pytest.mark.parametrize("seed", seeds([0], range(1, 12)))
def test_a_failure_that_moves_the_search_start_is_never_skipped(tmp_path, seed):
    pick, events = Random(seed).choice, [add(0, node(f"n{i:03}", str(1 + i % 3))) for i in range(130)]
    for number in range(12):
        time, name, sizes = 17 * number, f"g{number}", pick(("1", "3", "9", "19", "129", "39"))
        events.append(add(time, group(name, len(sizes))))
        events += [add(time, pod(f"{name}-{i}", cpu, name, "50s")) for i, cpu in enumerate(sizes)]

    few, many = compare(write(tmp_path / "t.jsonl", events), SETUPS["sampling"])

    assert few <= many


WAITING = {
    "a plain pod": [pod("w", "2")],
    "a gang with anti-affinity": [group("g", 1), pod("w", "2", "g", affinity=NEVER_WITH_X)],
    "an extra pod of a gang": [group("g", 1), pod("a", "1", "g"), pod("w", "2", "g")],
    "a pod beside an incomplete gang": [group("g", 2), pod("a", "1", "g"), pod("w", "2")],
}


@pytest.mark.quick(only=["a gang with anti-affinity-sampling"])
@pytest.mark.parametrize("setup", ["default", "sampling", "reads pods"])
@pytest.mark.parametrize("objects", WAITING.values(), ids=WAITING)
def test_a_year_of_waiting_costs_a_few_cycles(tmp_path, objects, setup):
    events = [add(0, node("n0", "4")), add(0, pod("long", "3", duration=f"{YEAR}s")), *(add(1, o) for o in objects)]

    left, cycles = play(write(tmp_path / "t.jsonl", events), SETUPS[setup], idle=True, shares=False)

    assert left["attempts"] > YEAR // 330
    assert YEAR <= left["end"] <= YEAR + 11
    assert cycles < 10


@pytest.mark.quick(only=["sampling"])
@pytest.mark.parametrize("setup", ["sampling", "reads nodes"])
def test_equal_gangs_share_one_failure(tmp_path, setup):
    jobs = (each for i in range(40) for each in (group(f"g{i}", 1), pod(f"p{i}", "4", f"g{i}", "100s")))
    trace = write(tmp_path / "t.jsonl", [add(0, each) for each in (node("n0", "4"), *jobs)])

    assert play(trace, SETUPS[setup], idle=True, shares=False)[1] < 3 * 40


def test_a_plugin_that_declares_nothing_sees_every_retry(tmp_path):
    events = [add(0, node("n0", "4")), add(0, pod("w", duration="9000s")), add(5000, node("n1", "4"))]

    left, _ = play(write(tmp_path / "t.jsonl", events), {"plugins": [OpensLater]}, idle=True)

    assert left["end"] == 7 * 330 + 9000


def test_a_fork_and_run_go_on_from_the_skipped_retries():
    fast, plain = Engine(idle=True), Engine()
    for engine in (fast, plain):
        engine.apply(node("n0", "1"), pod("w", "2"))
    plain.on_report.append(lambda _: None)  # a watched engine skips no retry
    plain.run_until(3301 * SECOND)

    (skipped,) = fast.run_until(3301 * SECOND)

    assert (skipped.count, skipped.last) == (9, 3300 * SECOND)
    after = [[(each.cycle, each.time) for each in engine.run()] for engine in (fast.fork(), fast, plain)]
    assert after == [[(12, 3630 * SECOND)]] * 3


@pytest.mark.quick(only=["OpensLater-backoff-True"])
@pytest.mark.parametrize(
    "plugin, retry, told", [(OpensLater, "backoff", True), (OpensLater, "on-release", False), (OneOfAnApp, None, False)]
)
def test_a_replay_names_the_plugin_that_makes_retries_run(capsys, plugin, retry, told):
    rows = [{"submit": time, "duration": 1, "gpus": 1} for time in (0, 3000)]
    replay_trace(rows, "1x8gpu", plugins=[plugin], retry=retry)

    assert capsys.readouterr().err.count(f"one by one because of {plugin.__name__}\n") == told
