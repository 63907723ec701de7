"""A user's queue sort reads past use: the guide's sort by decayed GPU time, against a count of our own."""

import copy
import inspect
import pickle
import random
from collections import Counter
from datetime import timedelta
from math import log

import pytest
from examples.tree_plugins import LeastGpuTime

from gangsched import Engine, GangschedError
from gangsched_framework.api import GPU, Entitlement
from gangsched_framework.errors import PluginError
from gangsched_framework.objects import QUEUE_NAME, Queue
from gangsched_framework.testing import make_composite_pod_group, make_node, make_pod, make_pod_group, make_pods

HOUR, DAY = 3600, 24 * 3600


class Sums(LeastGpuTime):
    def __init__(self, args, handle):
        super().__init__(args, handle)
        self.plain = handle.past_use()


def cluster(*plugins, weights=(1, 1), **options):
    engine = Engine(plugins=plugins, **options)
    queues = [Queue(name, weight=weight) for name, weight in zip("ab", weights, strict=True)]
    engine.apply(make_node("n").capacity(cpu=64, gpu=16, pods=110).obj(), queues)
    return engine


def pod(name, queue, gpus):
    return make_pod(name).annotation(QUEUE_NAME, queue).requests(cpu=2, gpu=gpus).obj()


def tree(queue):
    """Eight optional children of two GPUs each, so it could fill the cluster."""
    yield make_composite_pod_group(queue).min_group_count(1).annotation(QUEUE_NAME, queue).obj()
    for child in (f"{queue}{number}" for number in range(8)):
        yield make_pod_group(child).parent(queue).min_count(2).obj()
        yield from make_pods(2, child).in_group(child).requests(gpu=1).obj()


def gpus_by_queue(engine):
    engine.run()
    return Counter(key.removeprefix("default/")[0] for key in engine.bindings)


def sort_of(engine):
    return engine.core.frameworks["default-scheduler"].plugins["Sums"]


def saved_and_loaded(engine, tmp_path):
    engine.save(tmp_path / "saved")
    return Engine.load(tmp_path / "saved", plugins=[Sums])


COPIES = {
    "original": lambda engine, _: engine,
    "fork": lambda engine, _: copy.copy(engine),
    "pickle": lambda engine, _: pickle.loads(pickle.dumps(engine)),
    "checkpoint": saved_and_loaded,
}


def test_the_sort_has_under_15_lines():
    assert len(inspect.getsourcelines(LeastGpuTime)[0]) < 15


@pytest.mark.quick(only=["original", "checkpoint"])
@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize("copied", COPIES.values(), ids=COPIES)
def test_past_use_equals_a_count_of_each_run_although_no_queue_ever_waits(copied, tmp_path):
    draw, engine, now, runs = random.Random(1), cluster(Sums), 0, {}
    for step in range(12):
        queue, gpus = draw.choice("ab"), draw.randint(1, 4)
        engine.apply(pod(f"p{step}", queue, gpus))
        runs[step] = [queue, gpus, now, None]
        if step >= 3:
            engine.finish(f"p{step - 3}")
            runs[step - 3][3] = now
        engine.run_ready()
        engine.advance(seconds := draw.randint(1, DAY))
        now += seconds
        engine = copied(engine, tmp_path) if step % 5 == 4 else engine

    def weight_until(time):
        return DAY / log(2) * 0.5 ** ((now - time) / DAY)

    for name in "ab":
        own = [(gpus, start, end or now) for queue, gpus, start, end in runs.values() if queue == name]
        decayed = sum(gpus * (weight_until(end) - weight_until(start)) for gpus, start, end in own)
        assert sort_of(engine).past.seconds(name, GPU) == pytest.approx(decayed, rel=1e-9)
        assert sort_of(engine).plain.seconds(name, GPU) == sum(gpus * (end - start) for gpus, start, end in own) > 0
        assert sort_of(engine).plain.seconds(name, "cpu") == sum(2000 * (end - start) for _, start, end in own)
    assert (sort_of(engine).past.seconds("unknown", GPU), sort_of(engine).accounts.capacity(GPU)) == (0, 16)


@pytest.mark.quick(only=["0-b-backoff", "2-a-on-release"])
@pytest.mark.parametrize("retry", ["backoff", "on-release"])
@pytest.mark.parametrize("idle_days, first", [(0, "b"), (2, "a")])
def test_the_queue_with_less_decayed_use_goes_first(idle_days, first, retry):
    engine = cluster(LeastGpuTime, retry=retry)
    for queue, hours, pause in (("a", 3, idle_days * DAY), ("b", 1, 0)):
        engine.apply(pod("early", queue, 16))
        engine.run_ready()
        engine.advance(hours * HOUR)
        engine.delete("pod/early")
        engine.advance(pause)
    engine.apply(pod("a", "a", 16), pod("b", "b", 16))
    assert list(gpus_by_queue(engine)) == [first]


@pytest.mark.parametrize("retry", ["backoff", "on-release"])
def test_the_order_of_waiting_queues_follows_their_use_as_time_passes(retry):
    engine = cluster(LeastGpuTime, retry=retry)
    engine.apply(pod("early", "b", 16))
    engine.run_until(timedelta(hours=1))
    engine.delete("pod/early")
    engine.apply(pod("long", "a", 8), pod("blocker", "default", 8))
    engine.run_ready()
    engine.apply(pod("a", "a", 8), pod("b", "b", 8))
    engine.run_until(timedelta(hours=5))  # a has had less when both begin to wait, and more by now
    engine.delete("pod/blocker")
    engine.run()
    assert set(engine.bindings) == {"default/long", "default/b"}


@pytest.mark.parametrize("weights, expected", [((1, 1), {"a": 8, "b": 8}), ((1, 3), {"a": 4, "b": 12})])
def test_two_trees_take_turns(weights, expected):
    engine = cluster(LeastGpuTime, weights=weights)
    engine.apply(tree("a"), tree("b"))
    assert (gpus_by_queue(engine), engine.warnings) == (expected, [])


@pytest.mark.parametrize("retry", ["backoff", "on-release"])
@pytest.mark.parametrize("weights, expected", [((1, 1), {"a": 8, "b": 8}), ((1, 3), {"a": 4, "b": 12})])
def test_with_entitlements_a_late_tree_reclaims_its_share(weights, expected, retry):
    engine = cluster(LeastGpuTime, "Reclaim", weights=weights, retry=retry)
    engine.apply(tree("a"))
    engine.run_until(timedelta(hours=1))
    assert gpus_by_queue(engine) == {"a": 16}
    engine.apply(tree("b"))
    assert (gpus_by_queue(engine), len(engine.evicted)) == (expected, expected["b"])


@pytest.mark.parametrize("before, after", [("24h", "25h"), ("24h", None), (None, "24h")])
def test_a_checkpoint_keeps_the_use_under_another_half_life(before, after, tmp_path):
    def sort_with(half_life):
        class Sums(LeastGpuTime):
            def __init__(self, args, handle):
                self.accounts, self.past = handle.accounts, handle.past_use(half_life)

        return Sums

    engine = cluster(sort_with(before))
    engine.apply(pod("early", "a", 16))
    engine.run_until(timedelta(hours=1))
    engine.finish("early")
    engine.save(tmp_path / "saved")
    loaded = Engine.load(tmp_path / "saved", plugins=[sort_with(after)])
    assert sort_of(loaded).past.seconds("a", GPU) == pytest.approx(16 * HOUR, rel=0.03)


def test_fairshare_takes_over_the_usage_that_its_plugin_has_saved_in_an_older_checkpoint():
    engine = cluster(policy="fairshare")
    engine.core.frameworks["default-scheduler"].plugins["DecayedUsage"].restore_state({"usage": {"a": (0, (9.0,), ())}})
    engine = engine.fork()
    engine.apply(pod("a", "a", 16), pod("b", "b", 16))
    assert list(gpus_by_queue(engine)) == ["b"]


@pytest.mark.parametrize("options", [{"plugins": [LeastGpuTime]}, {"policy": "fairshare"}])
def test_whatif_keeps_past_use_under_another_configuration(options):
    engine = cluster(*options.get("plugins", ()), policy=options.get("policy"))
    engine.apply(pod("early", "a", 16))
    engine.run_until(timedelta(hours=1))
    engine.apply(pod("a", "a", 16))
    engine.run_until(timedelta(hours=2))
    engine.apply(pod("b", "b", 16))
    engine.run_ready()
    config = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
    text = engine.whatif(delete="pod/early", with_config=config).text()
    assert [line.split()[0] for line in text.splitlines() if " starts " in line] == ["pod/default/b"]


MISTAKES = {
    "an exception": lambda tenant: 1 / 0,
    "nothing": lambda tenant: None,
    "no list": lambda tenant: Entitlement(tenant.queue, tenant.allocated, tenant.request),
    "amounts by name": lambda tenant: [Entitlement(tenant.queue, {GPU: 1}, {GPU: 8})],
    "a queue's name": lambda tenant: [Entitlement(tenant.name, tenant.allocated, tenant.request)],
    "only GPUs": lambda tenant: [Entitlement(tenant.queue, [tenant.holds(GPU)], [8])],
}


@pytest.mark.parametrize("mistake", MISTAKES.values(), ids=MISTAKES)
def test_a_mistake_in_entitlements_names_the_plugin(mistake):
    engine = cluster(type("Mine", (LeastGpuTime,), {"entitlements": staticmethod(mistake)}), "Reclaim")
    engine.apply(tree("a"), tree("b"))
    with pytest.raises(PluginError, match=r"plugin Mine: entitlements (raised|returned .* a list of Entitlement)"):
        engine.run()


@pytest.mark.parametrize("half_life", ["0s", "7w", 24, timedelta(0), timedelta(hours=-1)])
def test_a_bad_half_life_is_refused(half_life):
    class Bad(LeastGpuTime):
        def __init__(self, args, handle):
            handle.past_use(half_life)

    with pytest.raises(GangschedError, match=r'found the half-life .* such as "24h" or a timedelta'):
        cluster(Bad)


def test_a_sum_that_would_start_too_late_is_refused():
    class Late:
        def __init__(self, args, handle):
            self.handle = handle

        def tenant_key(self, tenant):
            return (self.handle.past_use().seconds(tenant, GPU),)

    engine = cluster(Late)
    with pytest.raises(GangschedError, match="call it in the plugin's constructor"):  # noqa: PT012
        engine.apply(pod("a", "a", 1), pod("b", "b", 1))
        engine.run()
