"""When a run ends: after refusals have expired, and in loops. A refused call changes nothing."""

import sys
from datetime import timedelta

import pytest
from attrs import evolve

from gangsched import Engine, GangschedError, replay_trace
from gangsched_framework.api import Code, LowerPriorityPreemption, Pod, Status, unresolvable, unschedulable, wait
from gangsched_framework.durations import SECOND
from gangsched_framework.errors import PluginError
from gangsched_framework.interface import PodGroupPostFilterResult
from gangsched_framework.testing import make_node, make_pod, make_pod_group, make_pods
from tests.scheduler.host.running import HIGH, at, lasting, ran
from tests.scheduler.replay.traces import add, write
from tests.scheduler.why.manifests import GPU, job, loaded, node, obj, pod, priority_class, template, with_meta

pytestmark = pytest.mark.filterwarnings("ignore:plugin .* protects no pod")

POST_FILTER = {"enabled": [{"name": "PreemptionToleration"}], "disabled": [{"name": "DefaultPreemption"}]}
TOLERATING = {
    "apiVersion": "kubescheduler.config.k8s.io/v1",
    "kind": "KubeSchedulerConfiguration",
    "profiles": [{"plugins": {"postFilter": POST_FILTER}}],
}
URGENT = pod("urgent", meta=lasting(60), priorityClassName="high")


def protected(name, seconds):
    """A node, and on it a pod without an end that is safe from preemption for so long."""
    prefix = "preemption-toleration.scheduling.x-k8s.io"
    rules = {f"{prefix}/minimum-preemptable-priority": "100", f"{prefix}/toleration-seconds": str(seconds)}
    tolerant = with_meta(priority_class(name, 1), annotations=rules)
    return [node(name), tolerant, pod(name, priorityClassName=name, nodeName=name)]


def replayed(tmp_path, manifests, **options):
    """The reports of a replay in which all objects arrive at once."""
    reports, trace = [], write(tmp_path / "t.jsonl", [add(0, each) for each in manifests])
    replay_trace(trace, quiet=True, on_start=lambda engine: engine.on_report.append(reports.append), **options)
    return reports


def changes(reports):
    return [each.time // SECOND for each in reports if each.changed]


@pytest.mark.parametrize(
    "waiting", [URGENT, job("urgent", 2, template(meta=lasting(60), priorityClassName="high"))], ids=["pod", "gang"]
)
def test_every_route_preempts_at_the_first_retry_after_a_toleration(tmp_path, waiting):
    manifests = [HIGH, *protected("a", 400), *protected("b", 700), waiting]
    stepped, reports = loaded(*manifests, config=TOLERATING), []
    stepped.on_report.append(reports.append)
    at(stepped, 2000)
    first = changes(reports)[0]
    assert 660 <= first <= 711
    assert changes(replayed(tmp_path, manifests, config=TOLERATING))[0] == first
    assert changes(loaded(*manifests, config=TOLERATING, finish_by_duration=True).fork().run())[0] == first


@pytest.mark.parametrize(
    ("waiting", "start"), [(URGENT, 400), (job("urgent", 2, template(priorityClassName="high")), 700)]
)
def test_on_release_retries_when_a_toleration_ends(tmp_path, waiting, start):
    manifests = [HIGH, *protected("a", 400), *protected("b", 700), waiting]
    options = {"config": TOLERATING, "retry": "on-release"}
    assert changes(replayed(tmp_path, manifests, **options))[0] == start
    engine = at(loaded(*manifests, finish_by_duration=True, **options), 100)
    engine.save(tmp_path / "saved")
    assert changes(Engine.load(tmp_path / "saved").run())[0] == start
    assert [bool(at(engine.fork(), second).evicted) for second in (start - 1, start)] == [False, True]
    engine.delete(waiting)
    engine.run()
    assert engine.now == 100 * SECOND


def test_time_skips_the_retries_before_a_distant_expiry(tmp_path):
    reports = replayed(tmp_path, [HIGH, *protected("a", 10**8), URGENT], config=TOLERATING)
    assert (changes(reports)[0], len(reports) < 10) == (10**8, True)


@pytest.mark.parametrize(
    ("seconds", "waiting", "options"),
    [
        (-1, URGENT, {}),
        (2**62, URGENT, {}),
        (900, pod("equal", priorityClassName="a"), {}),
        (900, pod("polite", priority=9, preemptionPolicy="Never"), {}),
        (900, URGENT, {"retry": "on-release", "finish_by_duration": False}),
        (900, URGENT, {"finish_by_duration": False}),
    ],
)
def test_a_run_does_not_wait_for_a_toleration_whose_end_starts_nothing(seconds, waiting, options):
    engine = ran(HIGH, *protected("a", seconds), waiting, config=TOLERATING, **{"finish_by_duration": True, **options})
    assert (engine.now, engine.evicted) == (0, {})


def test_a_run_ends_one_retry_after_an_expiry_that_does_not_help():
    too_big = pod("big", 9, priorityClassName="high")
    assert ran(HIGH, *protected("a", 400), too_big, config=TOLERATING, finish_by_duration=True).now == 660 * SECOND


class Opening:
    """Its subclasses declare all that lets the engine skip retries, but they refuse only until 600 s."""

    def __init__(self, args, handle):
        self.handle = handle

    def is_closed(self):
        return self.handle.clock.time < 600 * SECOND

    def refusal_expires(self, pods, after):
        return 600 * SECOND if after < 600 * SECOND else None


class StatelessFilter(Opening):
    stateless = True

    def filter(self, state, pod, node):
        return unschedulable("closed") if self.is_closed() else None


class SigningFilter(StatelessFilter):
    stateless, locality = False, "node"

    def sign_pod(self, pod):
        return ()


class Feasible(Opening):
    keeps_to_placement = True

    def placement_feasible(self, state, group, progress):
        return unresolvable("closed") if self.is_closed() else None


class Evicting(Opening):
    def powerless(self, priority):
        return False

    def pod_group_post_filter(self, state, root, schedule):
        held = self.handle.lister(Pod).get("default/held")
        if self.is_closed() or held is None:
            return None, unschedulable("closed")
        return PodGroupPostFilterResult({info.pod.key: "a" for info in root.members()}, (held,)), Status(Code.SUCCESS)


@pytest.mark.quick(only=["Feasible-backoff-False"])
@pytest.mark.parametrize("in_rack", [False, True])
@pytest.mark.parametrize("retry", ["backoff", "on-release"])
@pytest.mark.parametrize("plugin", [StatelessFilter, SigningFilter, Feasible, Evicting])
def test_refusal_expires_alone_makes_the_fast_engine_retry(plugin, retry, in_rack):
    def first_change(**options):
        engine = Engine(plugins=[plugin], retry=retry, finish_by_duration=True, **options)
        group = make_pod_group("g").min_count(2)
        for name, cpus in {"a": 4, "b": 1, "c": 1}.items():
            engine.apply(make_node(name).capacity(cpu=cpus, pods=9).label("rack", name).obj())
        engine.apply((group.topology("rack") if in_rack else group).obj())
        engine.apply(make_pods(2, "g").requests(cpu=2).in_group("g").obj())
        if plugin is Evicting:
            engine.apply(make_pod("held").requests(cpu=4).node("a").obj())
        return changes(engine.run())[0]

    assert 600 <= first_change(idle=True) == first_change(accelerators=False) <= 611


def test_an_expiry_must_be_an_engine_time():
    class Vague(LowerPriorityPreemption):
        def refusal_expires(self, pods, after):
            return timedelta(seconds=5)

    with pytest.raises(PluginError, match="refusal_expires returned timedelta"):
        ran(node("a"), pod("big", 9), plugins=[Vague], finish_by_duration=True)


# --- loops in which the clock stands still ----------------------------------------------------------------------------


class Hold:
    def permit(self, state, pod, node_name):
        return wait(timedelta(seconds=20)) if pod.priority == 0 else None


class Lower(LowerPriorityPreemption):
    pass


def stop_endless_run(report):
    assert report.cycle < 3000


QUOTA = obj("scheduling.x-k8s.io/v1alpha1", "ElasticQuota", "quota", spec={"min": {GPU: 4}})
OVER_QUOTA = pod("high", cpu=0, priority=5)


@pytest.mark.parametrize("policy", ["fifo", "kube"])
@pytest.mark.parametrize("has_durations", [False, True])
@pytest.mark.parametrize("go", [Engine.run, Engine.run_ready, lambda engine: at(engine, 60)])
def test_a_run_ends_although_a_pod_at_permit_is_preempted_again_and_again(go, has_durations, policy):
    options = {"policy": policy, "plugins": [Hold, Lower, "CapacityScheduling"], "finish_by_duration": has_durations}
    engine = at(loaded(node("a"), QUOTA, job("low", 1, template(4, 0)), **options), 2)
    engine.on_report.append(stop_endless_run)
    engine.apply(OVER_QUOTA)
    go(engine)
    assert not engine.bindings
    if (go, has_durations, policy) == (Engine.run, False, "fifo"):  # elsewhere the limit on waits ends the loop first
        assert any("pod/default/high is nominated" in each for each in engine.warnings)


@pytest.mark.quick(only=["fifo"])
@pytest.mark.parametrize("policy", ["fifo", "kube"])
def test_a_replay_ends_in_that_loop_too(tmp_path, policy):
    events = [add(0, node("a")), add(0, QUOTA), add(0, job("low", 1, template(4, 0))), add(2, OVER_QUOTA)]
    result = replay_trace(
        write(tmp_path / "t.jsonl", [*events, add(100, pod("later", 0, 0, priority=7))]),
        policy=policy,
        plugins=[Hold, Lower, "CapacityScheduling"],
        quiet=True,
        on_start=lambda engine: engine.on_report.append(stop_endless_run),
    )
    assert "default/high" not in result.bindings


def test_a_run_ends_although_the_user_puts_each_victim_back():
    low = pod("low", nodeName="a")
    engine = loaded(node("a"), low, pod("high", priority=5), retry="on-release")
    engine.on_report += [stop_endless_run, lambda report: engine.apply(low)]
    engine.run()
    assert any("evicts pod/default/low again and again" in each for each in engine.warnings)


# --- refused calls ----------------------------------------------------------------------------------------------------


def with_profile(engine, **changes):
    return evolve(engine.config, profiles=(evolve(engine.config.profiles[0], **changes),))


@pytest.mark.quick(only=["<lambda>0", "<lambda>1", "<lambda>3"])
@pytest.mark.parametrize(
    "call",
    [
        lambda engine: engine.reconfigure(TOLERATING),
        lambda engine: engine.reconfigure(with_profile(engine, scheduler_name="other")),
        lambda engine: engine.reconfigure(Engine(plugins=[Hold]).config),
        lambda engine: engine.run_until(timedelta(hours=1), [pod("c")]),
        lambda engine: engine.run_until(-1),
        lambda engine: engine.run(-1),
        lambda engine: engine.run_ready("many"),
        lambda engine: engine.advance(0.5),
    ],
)
def test_a_refused_call_changes_nothing(call):
    engine, reports = ran(node("n"), pod("a"), pod("b")), []
    engine.on_report.append(reports.append)
    parts, waiting = dict(vars(engine)), engine.queue_state()
    with pytest.raises(GangschedError):
        call(engine)
    assert (vars(engine), engine.now, engine.queue_state(), reports) == (parts, 0, waiting, [])
    engine.finish("a")
    assert engine.run() == reports
    assert list(engine.fork().bindings) == ["default/b"]


# --- growth -----------------------------------------------------------------------------------------------------------


def lines_of_one_run(engine):
    lines = []

    def count(*_):
        lines.append(None)
        return count

    before = sys.gettrace()
    sys.settrace(count)
    try:
        engine.run()
    finally:
        sys.settrace(before)
    return len(lines)


@pytest.mark.parametrize(
    ("pods", "retry"),
    [
        (lambda count: make_pods(count, "p").in_group("gang").obj(), "backoff"),
        (lambda count: [pod(f"p{n}", schedulingGates=[{"name": "gate"}]) for n in range(count)], "backoff"),
        (lambda count: make_pods(count, "p").requests(gpu=9).obj(), "on-release"),
    ],
    ids=["incomplete gang", "gated", "too big"],
)
def test_run_does_not_read_the_pods_that_wait_for_an_event(pods, retry):
    def work(count):
        engine = Engine(retry=retry)
        engine.apply(make_node("n").capacity(gpu=8, pods=9).obj(), make_pod_group("gang").min_count(99).obj())
        engine.apply(pods(count))
        engine.run()
        return lines_of_one_run(engine)

    assert work(50) == work(5)


def test_run_until_ends_the_work_without_duration_that_starts_in_its_last_instant():
    engine = loaded(node("n"), finish_by_duration=True, retry="on-release")
    engine.run_until(5 * SECOND, lambda: engine.apply(pod("brief", meta=lasting(0))))
    assert (engine.now, list(engine.cluster.pods)) == (5 * SECOND, [])


def test_an_engine_and_a_replay_stop_a_loop_within_one_instant_at_the_same_count():
    """The victim returns to the zone before its preemptor is tried again."""
    nodes = [make_node(name).capacity(cpu=2).label("zone", "a").obj() for name in ("n1", "n2")]
    victim = make_pod("victim").in_group("g").label("app", "g").requests(cpu=1).owner("ReplicaSet", "g")
    first = [*nodes, make_pod_group("g").min_count(1).obj(), victim.obj()]
    preemptor = make_pod("high").priority(10).requests(cpu=1).anti_affinity("zone", {"app": "g"}).obj()
    trace = [{"gangsched_trace": 1}, {"t": 0, "add": first}, {"t": 20, "add": preemptor}]
    replay = replay_trace(trace, policy="kube", until="40s", quiet=True)

    engine = Engine()
    engine.apply(first)
    engine.run_until("20s", lambda: engine.apply(preemptor))
    for each in (engine.fork(), engine):
        each.run_until("40s")
        assert each.lifecycle.victims.count == replay.summary["preemption"]["victims"] == 10
        assert each.bindings["default/high"] == replay.bindings["default/high"]
