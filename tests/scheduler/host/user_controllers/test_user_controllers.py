"""Users' controllers, by every way in which a plugin comes."""

import json
from datetime import timedelta
from importlib.metadata import EntryPoint
from pathlib import Path

import pytest
from attrs import evolve

from gangsched import ConfigurationError, Engine, GangschedError, PluginError, replay_trace
from gangsched.controllers import Controller
from gangsched_framework import registry
from gangsched_framework.durations import DURATION, SECOND
from gangsched_framework.objects import Pod
from gangsched_framework.testing import make_composite_pod_group, make_node, make_pod, make_pod_group
from tests.kueue_manifests import node
from tests.pool_manifests import job
from tests.scheduler.cli.command import gangsched
from tests.scheduler.host.running import app, places
from tests.scheduler.why.manifests import dumped, template

EXAMPLES = Path(__file__).parents[4] / "examples"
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


def timed(builder, seconds):
    return builder.annotation("gangsched.dev/duration", f"{seconds}s").obj()


def tree_of_two_clocks():
    """Its children end after 30 and 100 seconds."""
    objects = [make_composite_pod_group("a").min_group_count(1).obj()]
    objects.append(make_composite_pod_group("middle").parent("a").min_group_count(2).obj())
    for name, seconds in (("short", 30), ("long", 100)):
        objects.append(timed(make_pod_group(name).parent("middle").min_count(1), seconds))
        objects.append(make_pod(f"{name}-0").in_group(name).obj())
    return objects


FIRST_JOBS = {
    "pod/default/a": [timed(make_pod("a"), 100)],
    "podgroup/default/a": [timed(make_pod_group("a").min_count(1), 100), make_pod("a-0").in_group("a").obj()],
    "compositepodgroup/default/a": tree_of_two_clocks(),
}


@pytest.mark.parametrize("first", FIRST_JOBS)
def test_a_gang_waits_for_a_pod_a_gang_or_a_whole_tree(first, tmp_path):
    member = make_pod("b-0").in_group("b").annotation("example.com/after", first).obj()
    second = [timed(make_pod_group("b").min_count(1), 50), member]
    engine = engine_with(RUN_AFTER, FIRST_JOBS[first], second, finish_by_duration=True)
    engine.run_until("60s")
    engine.save(tmp_path / "saved")
    for each in (engine, Engine.load(tmp_path / "saved", plugins=[RUN_AFTER])):
        each.run()
        assert each.now == 150 * SECOND


def test_finish_counts_as_success_and_why_names_the_controller():
    engine = engine_with(RUN_AFTER, *chain())
    engine.run()
    answer = engine.why("job/b")
    assert (answer.cause, answer.remedies) == ("gated", ())
    assert "the controller RunAfter holds it: job/default/a has not succeeded" in answer.summary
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


def test_a_fork_keeps_the_state_that_is_not_exported_and_a_checkpoint_refuses_it(tmp_path):
    fork = engine_with(Diary, job("a")).fork()
    with pytest.raises(GangschedError, match='would lose lines of plugin "Diary"'):
        fork.save(tmp_path / "saved")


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


class Once(Diary):
    """It calls ``act`` in its next ``reconcile``."""

    name = "once"
    act = None

    def reconcile(self, client):
        act, self.act = self.act, None
        if act is not None:
            act(client)


def acting(act, *objects, **options):
    once = Once()
    engine = engine_with(once, *objects, **options)
    engine.run_ready()
    once.lines, once.act = [], act
    engine.apply(node("spare", gpus=0))
    return engine, once


def bare(name, **fields):
    return evolve(make_pod(name).requests(gpu=64).obj(), **fields)


def test_it_hears_of_a_pod_that_it_deletes_or_that_is_lost_or_fails():
    failed = make_pod("failed").phase("Failed").obj()

    def act(client):
        client.delete("pod/waiting")
        client.evict(client.cluster.pods["default/running"])
        client.apply(failed)

    engine, once = acting(act, bare("running"), bare("waiting"), bare("failed", node_name="other"))
    assert once.lines == [("deleted", "waiting"), ("deleted", "running"), ("deleted", "failed")]
    assert (dict(engine.cluster.pods), engine.evicted) == ({}, {"default/running": "controller/once"})


def test_a_waiting_pod_whose_job_has_ended_counts_as_deleted():
    group = make_pod_group("g").min_count(1).annotation(DURATION, "9s").obj()
    members = (make_pod(name).requests(gpu=64).in_group("g").obj() for name in "pq")
    engine, once = acting(None, group, members, finish_by_duration=True)
    engine.run()
    assert once.lines == [("deleted", "q"), ("succeeded", "p")]


def test_evict_ignores_a_pod_that_does_not_run():
    pods = bare("waiting", scheduler_name="other"), bare("leaving", node_name="n", deletion_timestamp=1)
    engine, once = acting(lambda client: client.evict(*pods, bare("gone", node_name="n")), *pods)
    assert (once.lines, len(engine.cluster.pods)) == ([], 2)


def test_the_earliest_timer_is_kept_and_fires_once():
    def act(client):
        for delay in (30, timedelta(milliseconds=1500), 20):
            client.requeue_after(delay)

    engine, _ = acting(act)
    assert engine.fork().next_due() == engine.next_due() == 1_500_000_000
    engine.advance(2)
    assert engine.next_due() is None


def test_a_timer_of_zero_is_refused():
    with pytest.raises(PluginError, match="requeue_after: found 0, but expected a time above 0"):
        acting(lambda client: client.requeue_after(0))


@pytest.mark.parametrize(
    ("call", "argument"), [("apply", node()), ("delete", "n"), ("evict", bare("p")), ("requeue_after", 1)]
)
def test_the_client_works_only_inside_reconcile(call, argument):
    acting((clients := []).append)
    with pytest.raises(GangschedError, match=f"^{call}: a controller may change the cluster only inside reconcile$"):
        getattr(clients[0], call)(argument)


def test_it_reconciles_after_a_binding_but_not_after_a_refusal():
    class Counting(Controller):
        def reconcile(self, client):
            seen.append(sum(bool(pod.node_name) for pod in client.cluster.pods.values()))

    seen = []
    engine_with(Counting, bare("p"), bare("q")).run()
    assert seen == [0, 1]


def test_its_new_node_gets_daemon_pods_at_once_and_replaces_one_that_is_down():
    engine, once = acting(None, app("DaemonSet", "logs", template(0)))
    engine.api_server.fail_node(engine.core.node("n"))
    once.act = lambda client: client.apply(node("n", gpus=1))
    engine.delete("node/spare")
    assert places(engine) == {"logs-n": "n"}
    engine.api_server.repair_node("n")
    assert engine.cluster.nodes["n"].free.get("nvidia.com/gpu") == 1


class HoldsAll(Once):
    def holds(self, pod):
        return self.reason(pod)

    def reason(self, pod):
        return "two\nlines"


def test_a_reason_is_shown_on_one_line():
    summary = engine_with(HoldsAll(), bare("p")).why("p").summary
    assert summary.endswith("the controller once holds it: two\\nlines.")


def test_it_neither_acts_nor_holds_beside_real_controllers():
    engine = Engine(plugins=[holding := HoldsAll()])
    engine.host.controllers.enabled = False
    engine.apply(node(), bare("p"))
    engine.run()
    assert (holding.lines, list(engine.bindings)) == ([], ["default/p"])


def test_it_does_not_resume_a_suspended_job():
    suspended = job("a")
    suspended["spec"]["suspend"] = True
    engine = engine_with(Diary(), dumped(suspended))
    engine.run()
    assert list(places(engine).values()) == [""]


class Broken(Controller):
    def __init__(self):
        raise ValueError("no\nway")


class HalfSaved(Controller):
    def export_state(self): ...


@pytest.mark.parametrize(
    ("plugins", "said"),
    [
        (
            [Once, HoldsAll],
            (
                'controller "once" is given twice; '
                "set another name in one of them, because controllers must have different names"
            ),
        ),
        ([Broken], 'controller "Broken": its constructor raised ValueError: no\\nway'),
        ([HalfSaved], 'controller "HalfSaved": define both export_state and restore_state, or neither'),
    ],
)
def test_a_controller_that_cannot_work_is_refused(plugins, said):
    with pytest.raises(ConfigurationError) as caught:
        Engine(plugins=plugins)
    assert str(caught.value) == said


def test_a_restless_controller_is_stopped_after_1000_rounds():
    class Counting(Controller):
        def reconcile(self, client):
            rounds.append(client.now)
            client.apply(again)

    rounds, again = [], make_node("again").obj()
    with pytest.raises(PluginError, match="in 1,000 rounds at one instant"):
        Engine(plugins=[Counting]).run()
    assert len(rounds) == 1000


def test_a_timer_outlasts_other_changes_and_does_not_fire_early():
    class Waiting(Controller):
        def reconcile(self, client):
            seconds.append(client.now // SECOND)
            if len(seconds) == 1:
                client.requeue_after(60)

        def _reconcil(self): ...

    seconds = []
    engine = engine_with(Waiting)
    engine.advance(10)
    engine.apply(node("late"))
    engine.run()
    assert seconds == [0, 10, 60]


def test_a_timer_may_repeat_while_work_runs(monkeypatch):
    class Watching(Controller):
        def reconcile(self, client):
            if client.cluster.pods:
                client.requeue_after(1)

    monkeypatch.setattr("gangsched.host.user_controllers.adapter.MOST_TIMERS", 5)
    engine = engine_with(Watching, job("a", seconds=20), finish_by_duration=True)
    engine.run()
    assert engine.now == 20 * SECOND


def test_it_hears_at_once_of_the_pod_that_it_evicts():
    _, once = acting(lambda client: client.evict(*client.cluster.pods.values()), bare("p"))
    assert once.lines == [("deleted", "p")]
