"""When the queue asks a user's PreEnqueue plugin, and how long a run waits for it."""

import pytest

from gangsched import Engine, replay_trace
from gangsched.host.time.playback import DAYS_OF_EXPIRIES_PLAYED
from gangsched_framework.api import GPU, Action, ClusterEvent, ClusterEventWithHint, Pod, Resource, unresolvable
from gangsched_framework.durations import SECOND
from gangsched_framework.testing import make_node, make_pod, make_pod_group, make_pods

HOUR, DAY = 3600, 24 * 3600
NODE = make_node("n").capacity(gpu=8, pods=110).obj()
GIVES_UP = "stopped waiting for a plugin's refusal_expires"


def row(name, submit=0, duration=HOUR, gpus=8, **columns):
    return {"name": name, "submit": submit, "duration": duration, "gpus": gpus, **columns}


def replayed(rows, *plugins, **options):
    return replay_trace(rows, "1x8gpu", plugins=plugins, quiet=True, **options)


def starts(replay):
    return {job["name"]: job["placed"] for job in replay.whole_jobs}


def gives_up(replay):
    return any(GIVES_UP in text for text in replay.summary.get("warnings", ()))


def gpus_of(pod):
    return pod.incoming.requested.get(GPU)


class Clocked:
    def __init__(self, args, handle):
        self.clock = handle.clock


def opening_at(second, **attributes):
    class Opens(Clocked):
        def pre_enqueue(self, pod):
            return unresolvable("it is too early") if self.clock.time < second * SECOND else None

        def refusal_expires(self, pods, after):
            return second * SECOND

    return type("Opens", (Opens,), attributes)


class DailyLimit:
    """Never passes a job of over four GPUs, but always names the next midnight."""

    def pre_enqueue(self, pod):
        return unresolvable("it exceeds today's limit") if gpus_of(pod) > 4 else None

    def refusal_expires(self, pods, after):
        return (after // (DAY * SECOND) + 1) * DAY * SECOND


# --- a job that has waited for room -----------------------------------------------------------------------------------


@pytest.mark.quick(only=["kube-"])
@pytest.mark.parametrize("scope", ["", "tree"])
@pytest.mark.parametrize("policy", ["kube", "fifo", "drf", "conservative"])
def test_a_spent_budget_holds_the_jobs_that_waited_for_room(policy, scope):
    class Budget:
        pre_enqueue_scope = scope

        def __init__(self, args, handle):
            self.past = handle.past_use()

        def pre_enqueue(self, pod):
            return unresolvable("the budget is spent") if self.past.seconds("a", GPU) >= 20 * 100 else None

    rows = [row(f"j{number}", submit=number, duration=100, queue="a") for number in range(10)]
    assert sum(start is not None for start in starts(replayed(rows, Budget, policy=policy)).values()) == 3


def test_the_calls_of_a_gate_grow_with_the_jobs_and_not_with_their_square():
    calls = []

    class Counting:
        def pre_enqueue(self, pod):
            calls.append(pod.name)

    replayed([row(f"j{number}", submit=number) for number in range(60)], Counting, policy="fifo")
    assert 2 * 59 <= len(calls) <= 3 * 60


@pytest.mark.parametrize("policy", ["kube", "fifo"])
def test_the_jobs_that_one_event_wakes_pass_together_also_in_a_copy(policy, tmp_path):
    class Cap:
        def __init__(self, args, handle):
            self.pods = handle.lister(Pod)

        def pre_enqueue(self, pod):
            running = [each for each in self.pods.all() if each.node_name]
            return unresolvable("a pod runs") if running else None

        def events_to_register(self):
            return [ClusterEventWithHint(ClusterEvent(Resource.ASSIGNED_POD, Action.DELETE))]

    engine = Engine(policy=policy, plugins=[Cap])
    engine.apply(NODE, make_pod("old").node("n").obj(), make_pods(3, "new").obj())
    engine.run_until("1m")
    engine.finish("old")
    engine.save(tmp_path / "saved.json")
    for each in (engine.fork(), Engine.load(tmp_path / "saved.json", plugins=[Cap]), engine):
        each.run()
        assert len(each.bindings) == 3


@pytest.mark.parametrize("policy", ["kube", "fifo"])
def test_a_filter_enforces_an_exact_cap(policy):
    class Cap:
        def filter(self, state, pod, node):
            return unresolvable("a pod runs") if node.pods else None

    engine = Engine(policy=policy, plugins=[Cap])
    engine.apply(NODE, make_pods(3, "new").obj())
    engine.run()
    assert len(engine.bindings) == 1


@pytest.mark.quick(only=["fifo"])
@pytest.mark.parametrize("policy", ["fifo", "easy", "strict-fifo", "conservative"])
def test_a_job_that_the_gate_now_refuses_delays_none_behind_it(policy):
    class Rules(Clocked):
        def pre_enqueue(self, pod):
            is_refused = gpus_of(pod) == 3 and self.clock.time > 100 * SECOND
            return unresolvable("the budget is spent") if is_refused else None

        def filter(self, state, pod, node):
            return unresolvable("it has no licence") if gpus_of(pod) == 5 else None

        def events_to_register(self):
            return []

    rows = [row("running"), row("fails", 1, gpus=5), row("gated", 2, gpus=3), row("next", 3, gpus=2)]
    assert starts(replayed(rows, Rules, policy=policy)) == {"running": 0, "fails": None, "gated": None, "next": HOUR}


@pytest.mark.parametrize("policy", ["kube", "drf"])
def test_activate_starts_a_job_whose_gate_has_opened_outside_the_cluster(policy):
    class Approval:
        is_given, handle = False, None

        def __init__(self, args, handle):
            Approval.handle = handle

        def pre_enqueue(self, pod):
            return None if Approval.is_given else unresolvable("it is not approved")

        def events_to_register(self):
            return []

    engine, pods = Engine(policy=policy, plugins=[Approval]), make_pods(2, "g").in_group("g").obj()
    engine.apply(NODE, make_pod_group("g").min_count(2).obj(), pods)
    engine.run()
    Approval.is_given = True
    assert not engine.run()
    Approval.handle.activate(pods)
    engine.run()
    assert len(engine.bindings) == 2


# --- a gate that time opens -------------------------------------------------------------------------------------------


@pytest.mark.parametrize("scope", ["", "pod", "tree"])
@pytest.mark.parametrize("policy, latest", [("kube", 330), ("fifo", 0), ("drf", 0)])
def test_a_replay_waits_for_a_gate_whatever_scope_it_declares(policy, latest, scope):
    replay = replayed([row("a", pods=2)], opening_at(100, pre_enqueue_scope=scope), policy=policy)
    assert 100 <= starts(replay)["a"] <= 100 + latest


def test_the_held_jobs_start_in_the_order_of_the_queue():
    rows = [row("long", 0, 5000), row("medium", 100, 1000), row("short", 200, 100)]
    assert starts(replayed(rows, opening_at(HOUR), policy="sjf")) == {"short": HOUR, "medium": 3700, "long": 4700}


@pytest.mark.quick(only=["fifo"])
@pytest.mark.parametrize("policy", ["kube", "fifo"])
def test_one_far_expiry_is_awaited_without_a_warning(policy):
    replay = replayed([row("fits"), row("too-large", gpus=16, pods=1)], opening_at(40 * DAY), policy=policy)
    assert 40 * DAY <= starts(replay)["fits"] <= 40 * DAY + 330
    assert not gives_up(replayed([row("too-large", gpus=16, pods=1)], opening_at(40 * DAY), policy=policy))


@pytest.mark.parametrize("options", [{}, {"mtbf": "20d"}], ids=["steady", "outages"])
@pytest.mark.parametrize("policy", ["kube", "fifo"])
def test_a_gate_that_names_each_midnight_lets_the_run_end_with_a_warning(policy, options):
    asked = []

    class Counted(Clocked, DailyLimit):
        def pre_enqueue(self, pod):
            asked.append(self.clock.time // SECOND)
            return super().pre_enqueue(pod)

    replay = replayed([row("small", gpus=1), row("large")], Counted, policy=policy, **options)
    assert starts(replay) == {"small": 0, "large": None}
    assert gives_up(replay)
    assert DAYS_OF_EXPIRIES_PLAYED <= max(asked) / DAY < DAYS_OF_EXPIRIES_PLAYED + 2
    assert len(asked) < 1000  # the periodic retries of those days would be over 8,000


@pytest.mark.quick(only=["kube"])
@pytest.mark.parametrize("policy", ["kube", "fifo"])
def test_a_run_with_an_end_waits_longer(policy):
    class OpensLate(Clocked, DailyLimit):
        def pre_enqueue(self, pod):
            return super().pre_enqueue(pod) if self.clock.time < 40 * DAY * SECOND else None

    assert gives_up(replayed([row("large")], OpensLate, policy=policy))
    replay = replayed([row("large")], OpensLate, policy=policy, until="50d")
    assert 40 * DAY <= starts(replay)["large"] <= 40 * DAY + 330
    assert not gives_up(replay)

    engine = Engine(policy=policy, plugins=[OpensLate], finish_by_duration=True)
    engine.apply(NODE, make_pod("large").requests(gpu=8).obj())
    engine.run()
    assert not engine.bindings
    assert any(GIVES_UP in text for text in engine.warnings)
    engine.run_until("41d")
    assert engine.bindings


@pytest.mark.parametrize("policy", ["kube", "fifo"])
def test_until_ends_a_replay_whose_filter_always_names_a_later_time(policy):
    class Never:
        refusal_expires = DailyLimit.refusal_expires

        def filter(self, state, pod, node):
            return unresolvable("not today")

    assert starts(replayed([row("a")], Never, policy=policy, until="1h")) == {"a": None}


@pytest.mark.parametrize("running_for", [60, 20 * HOUR])
def test_a_timed_gate_leaves_another_gate_its_periodic_retry(running_for):
    class DataIsReady(Clocked):
        def pre_enqueue(self, pod):
            is_refused = gpus_of(pod) == 2 and self.clock.time < 5 * HOUR * SECOND
            return unresolvable("its data has not arrived") if is_refused else None

    rows = [row("long", duration=running_for, gpus=1), row("train", gpus=2), row("large", gpus=6)]
    assert 5 * HOUR <= starts(replayed(rows, DailyLimit, DataIsReady, policy="fifo"))["train"] <= 5 * HOUR + 330
