"""When a replay ends beside plugins that read the clock and beside outages, and what it says of the jobs left over."""

import random

import pytest

from gangsched import Engine, compare, replay_trace, sweep
from gangsched.host.time import playback
from gangsched_framework.api import unresolvable, unschedulable
from gangsched_framework.durations import SECOND
from gangsched_framework.testing import make_node, make_pod
from tests.budget import seeds
from tests.scheduler.replay.noted import noted, row

HOUR, DAY = 3600, 24 * 3600
EVENING = 18 * HOUR
POLICIES = ["kube", "fifo", "drf", "kueue"]
LATEST = {"kueue": HOUR + 330}
"""How late a job may start. Kueue admits a job again within an hour of its timeout, and a retry comes within 330 s."""


class Window:
    """Open each day from 18 to 6 o'clock, unless a subclass says otherwise."""

    opens, lasts = EVENING, 12 * HOUR

    def __init__(self, args, handle):
        self.clock = handle.clock

    @classmethod
    def is_open_at(cls, second):
        return (second - cls.opens) % DAY < cls.lasts

    def _answer(self):
        return None if self.is_open_at(self.clock.time // SECOND) else unschedulable("the window is closed")


class Gate(Window):
    def pre_enqueue(self, pod):
        return self._answer()


class Filter(Window):
    def filter(self, state, pod, node):
        return self._answer()


class FilterAfterPreFilter(Window):
    def pre_filter(self, state, pod, nodes):
        self.answer = self._answer()
        return None, None

    def filter(self, state, pod, node):
        return self.answer


class PreFilter(Window):
    def pre_filter(self, state, pod, nodes):
        return None, self._answer()


class NoNodes(Window):
    def pre_filter(self, state, pod, nodes):
        return (frozenset() if self._answer() else None), None


class Reserve(Window):
    def reserve(self, state, pod, node):
        return self._answer()

    def unreserve(self, state, pod, node):
        pass


class Permit(Window):
    def permit(self, state, pod, node):
        return self._answer()


class PlacementFeasible(Window):
    def placement_feasible(self, state, group, progress):
        return self._answer()


def starts(replay):
    return [job["placed"] for job in replay.whole_jobs]


def on_clock(warnings):
    return [text for text in warnings if "reads the clock" in text]


# --- plugins that read the clock --------------------------------------------------------------------------------------


@pytest.mark.quick(every=1)
@pytest.mark.parametrize("seed", seeds(1, 12))
@pytest.mark.parametrize("outages", [{}, {"mtbf": "6h", "repair": "30m"}], ids=["", "outages"])
@pytest.mark.parametrize("plugin", [Gate, Filter])
@pytest.mark.parametrize("policy", POLICIES)
def test_every_job_starts_inside_a_daily_window(policy, plugin, outages, seed):
    draw = random.Random(f"{policy} {plugin.__name__} {bool(outages)} {seed}")
    window = {"opens": draw.randrange(DAY), "lasts": draw.randrange(8 * HOUR, 20 * HOUR)}
    plugin = type("Daily", (plugin,), window)
    # Under backoff, each retry of a gang is played while an arrival is ahead, so the jobs arrive close together.
    first = draw.randrange(DAY)
    jobs = [
        row(f"j{number}", first + number * draw.randrange(60), draw.randrange(60, 600), draw.choice([1, 4, 8, 16]))
        for number in range(4)
    ]
    options = {"policy": policy, "columns": {"submit": "submit:s"}, "seed": seed, "resample": "none", **outages}
    replay = noted(jobs, nodes="2x8gpu", plugins=[plugin], **options)
    assert None not in starts(replay)
    # As upstream, a gate is not asked again about a job in backoffQ, which it leaves within 11 s.
    slack = 11 if issubclass(plugin, Gate) and policy in ("kube", "kueue") else 0
    assert all(plugin.is_open_at(start) or plugin.is_open_at(start - slack) for start in starts(replay))


@pytest.mark.quick(every=1)
@pytest.mark.parametrize("plugin", [FilterAfterPreFilter, PreFilter, NoNodes, Reserve, Permit, PlacementFeasible])
def test_a_replay_waits_at_each_point_at_which_a_plugin_can_refuse(plugin):
    replay = noted([row("a", 17 * HOUR)], nodes="1x8gpu", policy="fifo", plugins=[plugin])
    assert (starts(replay), replay.warnings) == ([EVENING], [])


def test_a_filter_that_never_opens_is_named_and_lengthens_no_figure():
    class OnlyFirst(Window):
        def filter(self, state, pod, node):
            return unresolvable("it is too late") if self.clock.time else None

    jobs = [row("a", gpus=4), row("b", 10, gpus=4)]
    replay = noted(jobs, nodes="1x8gpu", policy="fifo", plugins=[OnlyFirst])
    (warning,) = on_clock(replay.warnings)
    assert "the plugin OnlyFirst" in warning
    assert (replay.summary["end_seconds"], replay.summary["gpu_utilisation"]) == (100, 0.5)

    advised = type("OnlyFirst", (OnlyFirst,), {"refusal_expires": lambda *_: None})
    assert not on_clock(noted(jobs, nodes="1x8gpu", policy="fifo", plugins=[advised]).warnings)


def test_a_filter_that_reads_the_clock_is_not_blamed_for_a_job_that_it_has_passed():
    replay = noted([row("too large", gpus=16)], nodes="1x8gpu", policy="fifo", plugins=[Filter])
    assert (starts(replay), on_clock(replay.warnings)) == ([None], [])


def test_a_far_deadline_does_not_skip_the_opening():
    pod = {"restartPolicy": "Never", "containers": [{"name": "main", "image": "train"}]}
    template = {"metadata": {"annotations": {"gangsched.dev/duration": "1h"}}, "spec": pod}
    spec = {"activeDeadlineSeconds": 2 * DAY, "template": template}
    job = {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "train"}, "spec": spec}
    trace = [{"gangsched_trace": 1}, {"t": 9 * HOUR, "add": [job]}]
    assert starts(noted(trace, nodes="1x8gpu", policy="fifo", plugins=[Filter])) == [EVENING]


@pytest.mark.parametrize("plugin", [Gate, Filter])
def test_a_fork_and_a_checkpoint_know_that_a_plugin_holds_a_job(plugin, tmp_path):
    engine = Engine(policy="fifo", plugins=[type("Night", (plugin,), {"events_to_register": lambda _: []})])
    engine.apply(make_node("n").capacity(gpu=8).obj())
    engine.run_until("9h", lambda: engine.apply(make_pod("late").obj()))
    engine.save(tmp_path / "saved")
    for each in (engine.fork(), Engine.load(tmp_path / "saved", plugins=engine.supplied_plugins), engine):
        each.run()
        (warning,) = each.warnings
        assert "the plugin Night holds a job" in warning
        each.run_until("18h6m")
        assert list(each.bindings) == ["default/late"]


@pytest.mark.parametrize("plugin", [Gate, Filter])
def test_a_later_pod_of_the_same_name_is_not_held(plugin):
    engine = Engine(policy="fifo", plugins=[plugin])
    engine.apply(make_node("n").capacity(gpu=8).obj())
    engine.run_until("9h", lambda: engine.apply(make_pod("p").obj()))
    engine.delete("pod/p")
    engine.apply(make_pod("p").gate("hold").obj())
    engine.run()
    assert engine.warnings == []


# --- Kueue ------------------------------------------------------------------------------------------------------------


@pytest.mark.quick(every=1)
@pytest.mark.parametrize("declared", [{}, {"refusal_expires": lambda *_: EVENING * SECOND}], ids=["", "timed"])
def test_timeouts_at_a_closed_gate_are_not_skipped_as_a_loop(declared, monkeypatch):
    monkeypatch.setattr(playback, "LOOP_EVICTIONS_PLAYED", 2)
    plugin = type("Evening", (Gate,), {"lasts": 6 * HOUR, **declared})
    replay = noted([row("a", gpus=4), row("b", gpus=4)], nodes="1x8gpu", policy="kueue", plugins=[plugin])
    assert all(start is not None and EVENING <= start <= EVENING + LATEST["kueue"] for start in starts(replay))


@pytest.mark.parametrize("minute", [0, 40, *(pytest.param(each, marks=pytest.mark.slow) for each in range(1, 90, 2))])
def test_kueue_starts_a_job_wherever_between_two_admissions_its_refusal_expires(minute):
    opens = EVENING + minute * 60
    plugin = type("Once", (Gate,), {"opens": opens, "lasts": 4 * HOUR, "refusal_expires": lambda *_: opens * SECOND})
    (start,) = starts(noted([row("a")], nodes="1x8gpu", policy="kueue", plugins=[plugin]))
    assert start is not None
    assert opens <= start <= opens + LATEST["kueue"]


# --- repairs ----------------------------------------------------------------------------------------------------------


@pytest.mark.quick(every=1)
@pytest.mark.parametrize("plugin", [Gate, Filter])
@pytest.mark.parametrize("repair", ["1h", "24h", "60h"])
def test_a_long_job_returns_after_each_outage_even_if_that_covers_the_night(repair, plugin):
    options = {"mtbf": "1d", "repair": repair, "checkpoint": "1h", "seed": 1}
    replay = noted([row("long", duration=4 * DAY)], nodes="1x8gpu", policy="fifo", plugins=[plugin], **options)
    assert replay.whole_jobs[0]["outcome"] == "succeeded"
    assert replay.summary["failures"]["jobs_stopped"] > 1


def test_a_gate_is_awaited_after_a_listed_repair():
    failures = [{"node": "node-1", "down": 8 * HOUR, "up": 60 * HOUR}]
    replay = noted([row("a"), row("b", 9 * HOUR)], nodes="1x8gpu", policy="fifo", plugins=[Gate], failures=failures)
    assert 66 * HOUR <= starts(replay)[1] <= 66 * HOUR + 330


@pytest.mark.parametrize("options", [{}, {"until": "5d"}])
def test_outages_do_not_decide_how_long_a_gate_is_awaited(options):
    class After40Hours(Window):
        def pre_enqueue(self, pod):
            return unresolvable("it is too early") if self.clock.time < 40 * HOUR * SECOND else None

    outages = {"mtbf": "2d", "repair": "24h", "seed": 1}
    replay = noted([row("a", gpus=16)], nodes="16x8gpu", policy="fifo", plugins=[After40Hours], **outages, **options)
    assert starts(replay) == [None]
    assert on_clock(replay.warnings)


@pytest.mark.quick(every=1)
@pytest.mark.parametrize("until", [None, "30h", "30d"])
def test_a_job_that_never_fits_awaits_no_repair(until):
    jobs = [row("fits", duration=20 * HOUR), row("too large", gpus=512)]
    replay = noted(jobs, nodes="32x8gpu", policy="fifo", mtbf="5d", repair="24h", seed=1, until=until)
    assert replay.summary["end_seconds"] == replay.whole_jobs[0]["finished"]
    assert not any("gave up" in text or "outages" in text for text in replay.warnings)


def test_a_job_that_needs_every_node_awaits_the_repair_up_to_the_cut():
    jobs = [row("first"), row("whole", 2 * HOUR, gpus=16)]
    options = {"nodes": "2x8gpu", "policy": "fifo", "failures": [{"node": "node-2", "down": HOUR, "up": 100 * HOUR}]}
    assert starts(noted(jobs, **options)) == [0, 100 * HOUR]
    assert noted(jobs, until="50h", **options).summary["end_seconds"] == 50 * HOUR


# --- the jobs that did not start --------------------------------------------------------------------------------------


@pytest.mark.quick(every=1)
@pytest.mark.parametrize("full_engine", [False, True])
def test_a_line_and_a_warning_name_the_jobs_that_did_not_start(full_engine):
    jobs = [row("fits"), *(row(name, gpus=16) for name in "abcd")]
    replay = replay_trace(jobs, "1x8gpu", policy="fifo", full_engine=full_engine, quiet=True)
    told = "4 of 5 jobs did not start (a, b, c and 1 more), so the mean wait leaves them out"
    assert replay.summary["warnings"][0].startswith(told)
    times = next(block for block in str(replay).split("\n\n") if "MEAN" in block)
    assert times.endswith(f"{told}.")
    assert "did not start" not in str(replay_trace(jobs[:1], "1x8gpu", policy="fifo", quiet=True))


@pytest.mark.usefixtures("sweeps_without_workers")
def test_a_comparison_judges_those_jobs_and_a_sweep_counts_them(tmp_path):
    jobs = [row("fits"), row("too large", gpus=16)]
    assert compare(jobs, "1x8gpu", policies=["fifo"], quiet=True).not_judged == []
    swept = sweep(jobs, "1x8gpu", policies=["fifo"], cache=tmp_path, quiet=True)
    assert ([run["never_placed"] for run in swept.runs], swept.warnings) == ([1], [])


@pytest.mark.quick(every=1)
@pytest.mark.parametrize("policy", ["fifo", "kube"])
def test_a_window_that_has_opened_is_not_blamed_for_a_job_that_never_fits(policy):
    replay = noted([row("wide", 10 * HOUR, gpus=24)], nodes="2x8gpu", policy=policy, plugins=[Filter])

    assert starts(replay) == [None]
    assert not on_clock(replay.warnings)


@pytest.mark.quick(only=["fifo-Filter-19"])
@pytest.mark.parametrize(("policy", "plugin", "seed"), [("fifo", Filter, 19), ("kueue", Gate, 3)])
def test_a_refusal_from_before_a_long_outage_strands_no_job(policy, plugin, seed):
    """The job needs both nodes, so nobody asks the plugin about it while one is down for the night."""
    options = {"mtbf": "5d", "repair": "3d", "seed": seed, "columns": {"submit": "submit:s"}}

    replay = noted(
        [row("wide", 12 * HOUR, 2 * HOUR, gpus=16)], nodes="2x8gpu", policy=policy, plugins=[plugin], **options
    )

    (start,) = starts(replay)
    assert start > 12 * HOUR + 25 * HOUR
    assert Window.is_open_at(start)


def test_a_filter_that_reads_the_clock_is_not_advised_to_be_stateless():
    rows = [row("job", 7 * HOUR), row("later", 9 * HOUR)]

    notes = "\n".join(noted(rows, nodes="1x8gpu", plugins=[Filter], columns={"submit": "submit:s"}).notes)

    assert "retries run one by one because of Filter" in notes
    assert "stateless" not in notes
