"""The queue keeps a user's key only while nothing can have changed it, and then it does keep it."""

import random
import sys
import weakref
from collections import Counter
from pathlib import PurePosixPath
from types import ModuleType, SimpleNamespace

import pytest

from gangsched import Engine, engine_at, make_node, make_pod, make_queue, replay_trace
from gangsched_queue import key_renewal
from tests.scheduler.cli.command import gangsched_json

ON_BOTH_PATHS = pytest.mark.parametrize("full_engine", [False, True])
UNDER_EACH_RETRY = pytest.mark.parametrize("retry", ["backoff", "on-release"])


def sort_of(key, method="sort_key", **members):
    return type("Mine", (), {method: key, **members})


def engine_with(sort, gpus, names, **options):
    """An engine whose pods of one GPU wait untried."""
    engine = Engine(plugins=[sort], **options)
    engine.apply(make_node("n1").capacity(gpu=gpus, pods=1000).obj())
    engine.apply([make_pod(name).requests(gpu=1).obj() for name in names])
    return engine


def started(engine):
    return [key.removeprefix("default/") for key in engine.bindings]


def order_of(replay):
    return [job["name"] for job in sorted(replay.whole_jobs, key=lambda job: job["placed"])]


# --- keys that change -------------------------------------------------------------------------------------------------

TWO_TEAMS = ["a0", "a1", "a2", "b0", "b1", "b2"]


def running(bindings, job):
    return sum(key.startswith(f"default/{job.name[0]}") for key in bindings), job.sequence


@pytest.mark.quick(every=1)
@UNDER_EACH_RETRY
@pytest.mark.parametrize("method", ["sort_key", "job_key"])
def test_a_ledger_is_read_between_two_starts(method, retry):
    def charge(self, pod, node_name):
        self.used[pod.name[0]] += 1

    sort = sort_of(lambda self, job: (self.used[job.name[0]], job.name), method, used=Counter(), post_bind=charge)
    engine = engine_with(sort, 4, TWO_TEAMS, retry=retry)
    engine.run_ready()
    assert started(engine) == ["a0", "b0", "a1", "b1"]


def test_the_pods_in_backoff_follow_a_changed_score():
    scores = {"a": 0, "b": 1}
    engine = engine_with(sort_of(lambda self, job: scores[job.name]), 0, "ab", retry="backoff")
    engine.run_ready()
    scores["b"] = -1
    engine.apply(make_node("n2").capacity(gpu=1).obj())
    engine.run_ready()
    assert started(engine) == ["b"]


@UNDER_EACH_RETRY
def test_the_view_of_the_queue_follows_a_changed_score(retry):
    scores = {"first": 0, "second": 1}
    engine = engine_with(sort_of(lambda self, job: scores[job.name]), 1, scores, retry=retry)
    before = str(engine.queue_state())
    scores["second"] = -1
    after = str(engine.queue_state())
    assert before.index("first") < before.index("second")
    assert after.index("second") < after.index("first")


def test_a_container_that_arrives_later_is_watched_too():
    scores = {}
    engine = engine_with(sort_of(lambda self, job: sum(scores.get(job.name, ()))), 1, "abc", retry="backoff")
    scores["c"] = [1]
    engine.queue_state()
    scores["c"].append(-2)
    engine.run_ready()
    assert started(engine) == ["c"]


def by_import(self, job):
    from a_simulation import engine

    return running(engine.bindings, job)


WAYS_TO_THE_ENGINE = {
    "attribute": (lambda engine: engine, lambda self, job: running(self.way.bindings, job)),
    "its bindings": (lambda engine: engine.bindings, lambda self, job: running(self.way, job)),
    "weak reference": (weakref.ref, lambda self, job: running(self.way().bindings, job)),
    "proxy": (weakref.proxy, lambda self, job: running(self.way.bindings, job)),
    "module": (lambda _: sys.modules["a_simulation"], lambda self, job: running(self.way.engine.bindings, job)),
    "import": (lambda _: None, by_import),
}


@pytest.mark.parametrize("way", WAYS_TO_THE_ENGINE)
def test_a_key_that_gets_its_engine_after_the_first_call_sees_each_start(way, monkeypatch):
    find, key = WAYS_TO_THE_ENGINE[way]
    plugin = sort_of(lambda self, job: self.rank(job) if self.is_ready else (0, 0), rank=key, is_ready=False)()
    plugin.way = SimpleNamespace()
    engine = Engine(plugins=[plugin])
    engine.apply([make_pod(name).requests(gpu=1).obj() for name in TWO_TEAMS])
    engine.run_ready()
    monkeypatch.setitem(sys.modules, "a_simulation", ModuleType("a_simulation"))
    sys.modules["a_simulation"].engine = engine
    plugin.way, plugin.is_ready = find(engine), True
    engine.apply(make_node("n1").capacity(gpu=4).obj())
    engine.run_ready()
    assert started(engine) == ["a0", "b0", "a1", "b1"]


def test_an_installed_sort_finds_the_engine_in_its_own_globals(monkeypatch):
    module = ModuleType("installed_sort")
    module.__file__ = "/venv/lib/site-packages/installed_sort.py"
    monkeypatch.setitem(sys.modules, "installed_sort", module)
    module.running = running
    exec("class Mine:\n    def sort_key(self, job):\n        return running(engine.bindings, job)", vars(module))
    module.engine = engine_with(module.Mine, 4, TWO_TEAMS)
    module.engine.run_ready()
    assert started(module.engine) == ["a0", "b0", "a1", "b1"]


READS_CLUSTER = """
def held(handle, job):
    return sum(pod.name[0] == job.name[0] for node in handle.snapshot.nodes for pod in node.pods.values()), job.sequence
"""


@pytest.mark.quick(every=1)
@pytest.mark.parametrize("file", ["/venv/lib/site-packages/helpers.py", "/home/me/sched.py"])
def test_a_helper_may_read_the_cluster_through_the_handle_wherever_it_lies(file):
    helpers = ModuleType(PurePosixPath(file).stem)
    helpers.__file__ = file
    exec(READS_CLUSTER, vars(helpers))

    class Mine:
        def __init__(self, args, handle):
            self.handle = handle

        def sort_key(self, job):
            return helpers.held(self.handle, job)

    engine = engine_with(Mine, 4, TWO_TEAMS)
    engine.run_ready()
    assert started(engine) == ["a0", "b0", "a1", "b1"]


def test_a_key_may_read_a_variable_that_is_assigned_later():
    sort = sort_of(lambda self, job: 0 if job.name != "c" else late["c"])
    engine = engine_with(sort, 1, "ab", retry="backoff")
    late = {"c": -1}
    engine.apply(make_pod("c").requests(gpu=1).obj())
    engine.run_ready()
    assert started(engine) == ["c"]


# --- backfill ---------------------------------------------------------------------------------------------------------


def blocked_by_wide(sort, **options):
    """Under strict order, ``wide`` cannot start, and keeps ``small`` behind it."""
    engine = Engine(plugins=[sort, *options.pop("plugins", ())], **options)
    engine.apply(make_node("n1").capacity(gpu=8).obj(), make_pod("old").requests(gpu=4).node("n1").obj())
    engine.apply(make_queue("wide").obj(), make_queue("small").obj())
    for name, gpus in (("wide", 8), ("small", 4)):
        engine.apply(make_pod(name).requests(gpu=gpus).in_queue(name).obj())
    return engine


@pytest.mark.parametrize("forks", [False, True])
def test_a_changed_score_lets_backfill_judge_again(forks):
    scores = {"wide": 0, "small": 1}
    engine = blocked_by_wide(sort_of(lambda self, job: scores[job.name]), policy="strict-fifo")
    engine.run_until("1m")
    engine.run_until("2m")
    assert started(engine) == []
    scores["small"] = -1
    engine = engine.fork() if forks else engine
    engine.run_ready()
    assert started(engine) == ["small"]


@pytest.mark.parametrize("forks", [False, True])
def test_a_queues_key_that_reads_the_clock_lets_backfill_judge_again(forks):
    class SmallAfterAnHour:
        def __init__(self, args, handle):
            self.clock = handle.clock

        def tenant_key(self, tenant):
            return (tenant.name == "small") != (self.clock.time >= 3600 * 10**9)

    engine = blocked_by_wide(SmallAfterAnHour, policy="drf", plugins=["NoBackfill"])
    engine.run_until("1m")
    assert started(engine) == []
    engine = engine.fork() if forks else engine
    engine.run_until("1h")
    assert started(engine) == ["small"]


def test_a_score_that_changes_after_a_failure_wakes_the_job_that_easy_rejected():
    scores = {"wide": 0, "small": 1}
    engine = Engine(policy="easy", plugins=[sort_of(lambda self, job: scores.get(job.name, -9))])
    engine.apply(make_node(name).capacity(gpu=8).label("name", name).obj() for name in ("n1", "n2"))
    engine.apply(make_pod("web").host_port(80).node("n2").obj())
    old = make_pod("old").requests(gpu=4).node_selector("name", "n1")
    wide = make_pod("wide").requests(gpu=8).node_selector("name", "n1")
    small = make_pod("small").requests(gpu=4).host_port(80)  # EASY lets it try, since n2 has free GPUs
    for pod, limit in ((old, "1h"), (wide, "1h"), (small, "9h")):
        engine.apply(pod.annotation("gangsched.dev/time-limit", limit).obj())
    tried = []

    def prefer_the_failed(report):
        tried.append(report.entity.name)
        if report.entity.name == "small":
            scores["small"] = -1

    engine.on_report.append(prefer_the_failed)
    engine.run_ready()
    assert tried[:3] == ["old", "wide", "small"]
    assert started(engine) == ["old", "small"]


def test_keys_that_change_with_each_call_let_an_instant_end():
    draw = random.Random(1)
    engine = blocked_by_wide(sort_of(lambda self, job: draw.random()), policy="easy")
    engine.apply(make_pod("huge").requests(gpu=9).obj())
    engine.on_report.append(lambda report: None)
    assert len(engine.run_ready()) < 100


# --- keys that are kept -----------------------------------------------------------------------------------------------

RANKS = {"a": 1, "b": 0}
SETTINGS = SimpleNamespace(ranks=RANKS)
MANY = [f"{team}{number}" for team in "ab" for number in range(30)]


class Filter:
    def filter(self, state, pod, node):
        return None


def count_of_calls(key, run):
    """A key that counted its own calls would no longer be the one under test."""
    calls = []
    previous = sys.getprofile()
    sys.setprofile(lambda frame, event, _: event == "call" and frame.f_code is key.__code__ and calls.append(1))
    try:
        run()
    finally:
        sys.setprofile(previous)
    return len(calls)


@pytest.mark.parametrize(
    ("key", "members", "others", "is_kept"),
    [
        pytest.param(
            lambda self, job: SETTINGS.ranks[job.name[0]], {"stable_key": True}, [Filter], True, id="declared"
        ),
        pytest.param(lambda self, job: RANKS[job.name[0]], {}, [Filter], True, id="proven"),
        pytest.param(lambda self, job: SETTINGS.ranks[job.name[0]], {}, [], True, id="alone"),
        pytest.param(lambda self, job: SETTINGS.ranks[job.name[0]], {}, [Filter], False, id="in doubt"),
    ],
)
def test_a_burst_asks_about_each_job_once_unless_its_key_is_in_doubt(key, members, others, is_kept):
    engine = Engine(plugins=[sort_of(key, **members), *others])
    engine.apply(make_node("n1").capacity(gpu=30).obj(), [make_pod(name).requests(gpu=1).obj() for name in MANY])
    calls = count_of_calls(key, engine.run_ready)
    assert started(engine) == MANY[30:]
    assert (calls <= 3 * len(MANY)) == is_kept, calls


@pytest.mark.parametrize("is_declared", [False, True])
def test_many_vain_renewals_advise_the_declaration_that_ends_them(is_declared, monkeypatch):
    monkeypatch.setattr(key_renewal, "MANY_RENEWALS", 100)
    sort = sort_of(lambda self, job: SETTINGS.ranks[job.name[0]], stable_key=is_declared)
    engine = Engine(plugins=[sort, Filter])
    engine.apply(make_node("n1").capacity(gpu=30).obj(), [make_pod(name).requests(gpu=1).obj() for name in MANY])
    engine.run_ready()
    assert sum("add stable_key = True" in text for text in engine.warnings) == (0 if is_declared else 1)


@ON_BOTH_PATHS
@pytest.mark.parametrize("is_declared", [False, True])
def test_a_replay_gives_that_advice_as_a_note(is_declared, full_engine, monkeypatch):
    monkeypatch.setattr(key_renewal, "MANY_RENEWALS", 100)
    rows = [{"name": name, "submit": 0, "duration": 9, "gpus": 8} for name in MANY]
    key = (lambda self, job: SETTINGS.ranks[job.name[0]]) if full_engine else (lambda self, job: RANKS[job.name[0]])
    notes = []
    options = {"policy": "fifo", "on_progress": lambda *_: None, "on_note": notes.append, "full_engine": full_engine}
    replay = replay_trace(rows, "1x8gpu", plugins=[sort_of(key, stable_key=is_declared)], **options)
    assert order_of(replay) == MANY[30:] + MANY[:30]
    assert sum("add stable_key = True" in text for text in notes) == (0 if is_declared else 1)
    assert "stable_key" not in str(replay.summary)


LOTTERY = """
import random

class Lottery:
    def __init__(self, args, handle):
        self.draw = random.Random(1)

    def sort_key(self, job):
        return self.draw.random()
"""


def test_our_own_hooks_draw_no_ticket_again(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "lottery.py").write_text(LOTTERY)
    (tmp_path / "jobs.csv").write_text(
        "name,submit,duration,gpus\n" + "".join(f"j{n},0,{n + 1},8\n" for n in range(12))
    )
    options = {"nodes": "1x8gpu", "policy": "fifo", "plugins": ["lottery.py:Lottery"], "quiet": True}
    replay = replay_trace("jobs.csv", **options)
    words = "replay", "jobs.csv", "--nodes", "1x8gpu", "--policy", "fifo", "--plugin", "lottery.py:Lottery"
    for more in ((), ("--explain", "j3"), ("--why", "j3"), ("--trace",)):
        assert gangsched_json(*words, *more)["decisions_hash"] == replay.summary["decisions_hash"], more
    for job in replay.whole_jobs[::4]:
        engine = engine_at("jobs.csv", f"{job['placed']}s", **options)
        assert [key.rpartition("-")[0] for key in engine.bindings] == [job["id"]]
