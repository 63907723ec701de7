"""Users' controllers, by every way in which a plugin comes."""

import json
from importlib.metadata import EntryPoint
from pathlib import Path

import pytest

from gangsched import ConfigurationError, Engine, GangschedError, GangschedWarning, PluginError, replay_trace
from gangsched.controllers import Controller
from gangsched_framework import registry
from gangsched_framework.durations import SECOND
from gangsched_framework.objects import Pod
from tests.kueue_manifests import node
from tests.pool_manifests import job
from tests.scheduler.cli.command import gangsched

EXAMPLES = Path(__file__).parents[3] / "examples"
RUN_AFTER = f"{EXAMPLES / 'run_after.py'}:RunAfter"
ROWS = [{"submit": 0, "duration": 100, "gpus": 8}]


def chain():
    """Two completions of a, one after the other, and then b."""
    first = job("a", seconds=100)
    first["spec"]["completions"] = 2
    return [job("b", seconds=50, annotations={"example.com/after": "job/default/a"}), first]


def engine_with(plugin, *objects, **options):
    engine = Engine(plugins=[plugin], **options)
    engine.apply(node(), *objects)
    return engine


def test_a_job_waits_for_all_completions_of_another():
    engine = engine_with(RUN_AFTER, *chain(), finish_by_duration=True)
    engine.run()
    assert engine.now == 250 * SECOND


def test_finish_counts_as_success_and_why_names_the_controller():
    engine = engine_with(RUN_AFTER, *chain())
    engine.run()
    answer = engine.why("job/b")
    assert (answer.cause, answer.remedies) == ("gated", ())
    assert "the controller RunAfter holds it: job/default/a has not ended" in answer.summary
    engine.finish("job/a")
    engine.run()
    assert list(engine.bindings) == ["default/b-00000"]


def test_it_works_in_a_replay(tmp_path):
    events = [{"gangsched_trace": 1}, *({"t": 0, "add": each} for each in (node(), *chain()))]
    (trace := tmp_path / "trace.jsonl").write_text("\n".join(map(json.dumps, events)))
    summary = json.loads(gangsched("replay", str(trace), "--plugin", RUN_AFTER, "-o", "json").stdout)
    assert (summary["end_seconds"], summary["waiting_seconds"]["max"]) == (250, 200)


def test_its_state_goes_into_forks_and_checkpoints(tmp_path):
    engine = engine_with(RUN_AFTER, job("a"))
    engine.finish("job/a")
    engine.save(tmp_path / "saved")
    for copy in (engine.fork(), Engine.load(tmp_path / "saved", plugins=[RUN_AFTER])):
        copy.apply(chain()[0])
        copy.run()
        assert list(copy.bindings) == ["default/b-00000"]
    with pytest.raises(GangschedError, match='needs the controller "RunAfter"'):
        Engine.load(tmp_path / "saved")


class Diary(Controller):
    def __init__(self):
        self.lines = []

    def applied(self, obj):
        self.lines += [("applied", obj.name)] * isinstance(obj, Pod)

    def deleted(self, obj):
        self.lines.append(("deleted", obj.name))

    def succeeded(self, pod):
        self.lines.append(("succeeded", pod.name))


class Night(Diary):
    """At second 60, it evicts all pods and adds a node."""

    def reconcile(self, client):
        if client.now < 60 * SECOND:
            client.requeue_after(60 - client.now // SECOND)
        elif "late" not in client.cluster.nodes:
            client.evict(*client.cluster.pods.values())
            client.apply(node("late"))


def test_it_acts_on_a_timer_and_hears_of_its_own_changes():
    night = Night()
    engine = engine_with(night, job("a", seconds=100), finish_by_duration=True)
    fork = engine.fork()
    engine.run(), fork.run()
    assert [verb for verb, _ in night.lines] == ["applied", "deleted", "applied", "succeeded"]
    assert (engine.now, fork.now, engine.evicted) == (
        160 * SECOND,
        160 * SECOND,
        {"default/a-00000": "controller/Night"},
    )


def test_a_table_takes_the_engine_and_a_timer_may_start_a_job():
    replay = replay_trace([{**ROWS[0], "gpus": 8}], "1x1gpu", plugins=[Night], policy="fifo", quiet=True)
    assert (replay.summary["path"], replay.summary["gangs"]["finished"]) == ("engine", 1)


def test_a_fork_warns_of_state_that_is_not_exported():
    with pytest.warns(GangschedWarning, match='"Diary": the copy starts without lines'):
        engine_with(Diary, job("a")).fork()


class Raises(Controller):
    def reconcile(self, client):
        client.apply({"kind": "Pod"})


class Restless(Controller):
    def reconcile(self, client):
        client.apply(node("again"))


class Polls(Controller):
    def reconcile(self, client):
        client.requeue_after(1)


class HoldsByFlag(Controller):
    def holds(self, pod):
        return True


@pytest.mark.parametrize(
    "plugin, said",
    [
        (Raises, '"Raises": reconcile raised InputError'),
        (Restless, '"Restless" never settles: it has changed the cluster'),
        (Polls, '"Polls" never settles: its timer'),
        (HoldsByFlag, '"HoldsByFlag": holds returned a bool'),
    ],
)
def test_an_error_names_the_controller(plugin, said, monkeypatch):
    monkeypatch.setattr("gangsched.host.user_controllers.adapter.MOST_TIMERS", 50)
    with pytest.raises(PluginError, match=said):
        engine_with(plugin, job("a")).run()
    with pytest.raises(PluginError, match=said):
        replay_trace(ROWS, "1x8gpu", plugins=[plugin], quiet=True)


def test_a_timer_may_repeat_in_a_replay_that_has_an_end(monkeypatch):
    monkeypatch.setattr("gangsched.host.user_controllers.adapter.MOST_TIMERS", 50)
    assert replay_trace(ROWS, "1x8gpu", plugins=[Polls], until=300, quiet=True).summary["end_seconds"] == 300


def test_a_misspelt_method_is_refused():
    class Misspelt(Controller):
        def reconcil(self, client): ...

    with pytest.raises(ConfigurationError, match='reconcil is never called; did you mean "reconcile"'):
        Engine(plugins=[Misspelt])


def test_an_installed_controller_runs_only_if_it_is_named(monkeypatch):
    point = EntryPoint("night", f"{__name__}:Night", registry.ENTRY_POINT_GROUP)
    monkeypatch.setattr(registry, "entry_points", lambda group: [point])
    engines = Engine(), Engine(plugins=["night"])
    for engine in engines:
        engine.run()
    assert [list(engine.cluster.nodes) for engine in engines] == [[], ["late"]]
