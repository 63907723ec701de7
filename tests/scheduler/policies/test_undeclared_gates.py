"""A gate that reads the clock, or something that the program changes, without declaring it."""

import pytest

from gangsched import Engine, replay_trace, to_manifest
from gangsched.replay import notes
from gangsched_framework.api import unresolvable
from gangsched_framework.durations import DURATION, SECOND
from gangsched_framework.testing import make_pod, make_pod_group, make_pods
from tests.scheduler.policies.test_gates import DAY, HOUR, NODE, Clocked, opening_at, replayed, row, starts

EVENING = 18 * HOUR


def opens_unannounced(second, **attributes):
    class Late(Clocked):
        def pre_enqueue(self, pod):
            if self.clock.time < second * SECOND and not pod.annotations.get("column.gangsched.dev/free"):
                return unresolvable("it is too early")

    return type("Late", (Late,), attributes)


def warnings_of(replay):
    return [text for text in replay.summary.get("warnings", ()) if "reads the clock" in text]


def job(name, duration=""):
    pod = make_pod(name).requests(gpu=8)
    return (pod.annotation(DURATION, duration) if duration else pod).obj()


# --- a replay ---------------------------------------------------------------------------------------------------------


@pytest.mark.quick(every=1)
@pytest.mark.parametrize(
    "options",
    [{"policy": "fifo"}, {"policy": "kube"}, {"policy": "fifo", "until": "30d"}, {"policy": "kube", "idle": False}],
)
def test_a_replay_waits_for_a_gate_that_reads_the_clock(options):
    replay = replayed([row("batch"), row("too large", gpus=16, free=True)], opens_unannounced(EVENING), **options)
    assert starts(replay) == {"batch": 197 * 330, "too large": None}, "that is the first flush after 18:00"
    assert not warnings_of(replay)


@pytest.mark.quick(every=1)
@pytest.mark.parametrize("options", [{}, {"mtbf": "100000h"}])
def test_the_wait_counts_from_the_last_change(options):
    rows = [row("long", duration=2 * DAY, free=True), row("batch")]
    replay = replayed(rows, opens_unannounced(3 * DAY), policy="fifo", **options)
    assert 3 * DAY <= starts(replay)["batch"] <= 3 * DAY + 330


def test_a_deadline_renews_the_wait_among_random_outages():
    pod = {"restartPolicy": "Never", "containers": [{"name": "main", "image": "train"}]}
    template = {"metadata": {"annotations": {"column.gangsched.dev/free": "1"}}, "spec": pod}
    spec = {"activeDeadlineSeconds": 30 * HOUR, "backoffLimit": 100, "template": template}
    limited = {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "limited"}, "spec": spec}
    trace = [{"gangsched_trace": 1}, {"t": 0, "add": [limited, to_manifest(job("batch", "1m"))]}]
    replay = replayed(trace, opens_unannounced(40 * HOUR), policy="fifo", mtbf="5h")
    assert starts(replay)["batch"] >= 40 * HOUR


def test_random_outages_of_a_service_do_not_renew_the_wait():
    service = make_pod("service").requests(gpu=1).owner("ReplicaSet", "s").annotation("column.gangsched.dev/free", "1")
    trace = [{"gangsched_trace": 1}, {"t": 0, "add": [to_manifest(service.obj()), to_manifest(job("batch", "1h"))]}]
    replay = replayed(trace, opens_unannounced(1000 * DAY), policy="fifo", mtbf="2h")
    assert warnings_of(replay)
    assert 0 < replay.summary["failures"]["outages"] < 25, "an outage and its repair last over an hour"
    assert max(job["delay"] or 0 for job in replay.whole_jobs) < 2 * DAY


def test_repairs_do_not_prolong_the_wait_if_some_node_is_always_down():
    def ends_in_time(player):
        assert player.engine.now <= (600 + 25 * HOUR + DAY) * SECOND

    rows = [row("first", duration=600, free=True), row("batch")]
    options = {"policy": "fifo", "mtbf": "10d", "repair": "24h", "seed": 1, "on_instant": ends_in_time}
    replay = replay_trace(rows, nodes="128x8gpu", plugins=[opens_unannounced(1000 * DAY)], **options)
    assert starts(replay) == {"first": 0, "batch": None}
    assert warnings_of(replay)


def test_the_warning_also_comes_beside_a_gate_that_always_names_the_next_midnight():
    class Daily:
        def pre_enqueue(self, pod):
            return unresolvable("the budget is spent") if pod.annotations.get("column.gangsched.dev/free") else None

        def refusal_expires(self, pods, after):
            return (after // (DAY * SECOND) + 1) * DAY * SECOND

    rows = [row("batch"), row("costly", free=True)]
    assert warnings_of(replayed(rows, opens_unannounced(1000 * DAY), Daily, policy="fifo"))


def test_a_job_at_a_gate_awaits_a_listed_repair_after_25_hours(tmp_path):
    outages = tmp_path / "outages.csv"
    outages.write_text("node,down,up\nnode-1,30m,44h\n")
    gate = opens_unannounced(30 * HOUR)
    replay = replay_trace([row("batch", HOUR)], nodes="1x8gpu", plugins=[gate], policy="fifo", failures=outages)
    assert (starts(replay), warnings_of(replay)) == ({"batch": 44 * HOUR}, [])


def test_a_replay_waits_for_the_gate_of_a_gang_whose_gated_pod_was_deleted():
    pods = [make_pod(name).requests(gpu=1).in_group("batch") for name in "abc"]
    objects = [make_pod_group("batch").min_count(2), pods[0].gate("hold"), *pods[1:]]
    added = {"t": 0, "add": [to_manifest(each.obj()) for each in objects]}
    trace = [{"gangsched_trace": 1}, added, {"t": 10, "delete": [to_manifest(pods[0].obj())]}]
    assert starts(replayed(trace, opens_unannounced(EVENING), policy="kube")) == {"batch": 197 * 330}


@pytest.mark.parametrize("opens", [60 * HOUR, 1000 * DAY])
def test_a_replay_that_a_service_prolongs_to_until_has_not_stopped_waiting(opens):
    service = make_pod("service").owner("ReplicaSet", "s").annotation("column.gangsched.dev/free", "1")
    trace = [{"gangsched_trace": 1}, {"t": 0, "add": [to_manifest(service.obj()), to_manifest(job("batch", "1m"))]}]
    replay = replayed(trace, opens_unannounced(opens), policy="fifo", until="3d")
    assert (starts(replay)["batch"] is not None) == (opens < 3 * DAY)
    assert not warnings_of(replay)


def test_a_far_expiry_of_another_gate_does_not_skip_the_opening():
    class Weekly:
        def pre_enqueue(self, pod):
            return None

        def refusal_expires(self, pods, after):
            return 7 * DAY * SECOND

    replay = replayed([row("batch")], Weekly, opens_unannounced(EVENING), policy="kube")
    assert starts(replay) == {"batch": 197 * 330}


def test_a_replay_waits_for_a_gate_that_has_opened_without_its_event():
    class OneAtATime:
        def __init__(self, args, handle):
            self.handle = handle

        def pre_enqueue(self, pod):
            if any(each.node_name for each in self.handle.lister(type(pod)).all()):
                return unresolvable("another job runs")

        def events_to_register(self):
            return []

    replay = replayed([row("first", duration=100, gpus=1), row("second", 30, gpus=1)], OneAtATime, policy="fifo")
    assert starts(replay) == {"first": 0, "second": 360}


@pytest.mark.parametrize("options", [{}, {"until": "30d"}, {"mtbf": "5h"}])
def test_a_replay_gives_up_after_25_hours_with_the_same_figures(options):
    class Closed:
        def pre_enqueue(self, pod):
            return None if pod.annotations.get("column.gangsched.dev/free") else unresolvable("it is too early")

    rows = [row("first", free=True), row("batch")]
    replay = replayed(rows, opens_unannounced(HOUR + 26 * HOUR), policy="fifo", **options)
    (warning,) = warnings_of(replay)
    assert "the plugin Late" in warning
    assert "refusal_expires" in warning
    at_once = replayed(rows, type("Late", (Closed,), {}), policy="fifo", **options)
    assert not warnings_of(at_once)
    assert replay.whole_jobs == at_once.whole_jobs
    assert replay.summary | {"warnings": None} == at_once.summary | {"warnings": None}


def test_refusal_expires_lets_a_replay_wait_longer_or_not_at_all():
    assert starts(replayed([row("batch")], opening_at(7 * DAY), policy="fifo")) == {"batch": 7 * DAY}
    never = replayed([row("batch")], opens_unannounced(7 * DAY, refusal_expires=lambda *_: None), policy="fifo")
    assert (starts(never), warnings_of(never)) == ({"batch": None}, [])


def test_a_note_names_the_declarations_that_spare_a_backlog_its_calls(monkeypatch):
    monkeypatch.setattr(notes, "_MANY_REFUSALS", 400)

    def advice_and_calls(**declarations):
        calls, told = [], []

        class Counted(opens_unannounced(HOUR, **declarations)):
            def pre_enqueue(self, pod):
                calls.append(pod)
                return super().pre_enqueue(pod)

        rows = [row(f"j{number}", number * 60, 30, 1, free=number % 2 or "") for number in range(40)]
        replay_trace(rows, "1x8gpu", policy="fifo", plugins=[Counted], on_note=told.append)
        return [text for text in told if "Counted" in text or "events_to_register" in text], len(calls)

    (what, remedy), undeclared = advice_and_calls()
    assert "each event asks Counted" in what
    assert "refusal_expires" in remedy
    advice, declared = advice_and_calls(events_to_register=lambda _: [], refusal_expires=lambda *_: HOUR * SECOND)
    assert advice == []
    assert declared < undeclared / 2


# --- Engine.run -------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("duration", ["", "1h"])
@pytest.mark.parametrize("declared", [{}, {"events_to_register": lambda _: []}])
def test_run_names_a_gate_that_reads_the_clock_and_does_not_wait(declared, duration):
    engine = Engine(plugins=[opens_unannounced(EVENING, **declared)], finish_by_duration=bool(duration))
    engine.apply(NODE, job("batch", duration))
    for each in (engine.fork(), engine):
        each.run()
        (warning,) = each.warnings
        assert "the plugin Late holds a job" in warning
        assert "run_until" in warning
        assert each.now == 0
    engine.run_until("18h6m")
    assert engine.bindings


def test_run_waits_for_refusal_expires_once_durations_count():
    engine = Engine(policy="fifo", plugins=[opening_at(EVENING)], finish_by_duration=True)
    engine.apply(NODE, job("batch", "1h"))
    engine.run()
    assert (engine.now, engine.warnings) == ((EVENING + HOUR) * SECOND, [])


class Approval:
    is_given, calls = False, 0

    def pre_enqueue(self, pod):
        self.calls += 1
        return None if self.is_given else unresolvable("it is not approved")


@pytest.mark.parametrize("policy", ["kube", "drf"])
def test_a_second_run_finds_a_gate_that_the_program_has_opened(policy):
    gate = Approval()
    engine = Engine(policy=policy, plugins=[gate])
    engine.apply(
        NODE, make_pod("p").obj(), make_pod_group("g").min_count(2).obj(), make_pods(2, "g").in_group("g").obj()
    )
    engine.run()
    assert (engine.bindings, engine.warnings) == ({}, [])
    gate.is_given = True
    engine.run()
    assert (len(engine.bindings), engine.now) == (3, 0)


def test_a_run_after_each_submission_does_not_ask_a_declared_gate_about_its_backlog():
    gate = type("Declared", (Approval,), {"events_to_register": lambda _: []})()
    engine = Engine(policy="fifo", plugins=[gate])
    for number in range(20):
        engine.apply(job(f"p{number}"))
        engine.run()
    assert gate.calls == 20


def test_a_gate_that_begins_to_read_the_clock_is_named():
    class Mixed(Clocked):
        def pre_enqueue(self, pod):
            if pod.name == "banned" or self.clock.time < EVENING * SECOND:
                return unresolvable("not now")

        def events_to_register(self):
            return []

    engine = Engine(plugins=[Mixed])
    engine.apply(NODE, job("banned"))
    engine.run()
    assert engine.warnings == []
    engine.apply(job("batch"))
    engine.run()
    assert "the plugin Mixed" in engine.warnings[0]
