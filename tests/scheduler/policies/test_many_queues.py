"""Under ``on-release``, a job costs about the same beside more queues, and beside more jobs at their queues' limits."""

from itertools import cycle, product

import pytest
from attrs import evolve

from gangsched import Engine, Scheduler, load_config, make_node, make_pod, make_queue
from gangsched_plugins.default_registry import default_registry
from gangsched_queue.fair.queue_order import QueueOrder
from tests.call_counts import calls_of


def pod(name, queue, **requests):
    return make_pod(name).requests(**requests).in_queue(queue).obj()


def nodes(count):
    return [make_node(f"n{at}").capacity(cpu=128, memory="1024Gi", gpu=8, pods=110).obj() for at in range(count)]


def with_sorts(*names, **args):
    sorts = {"enabled": [{"name": name} for name in names], "disabled": [{"name": "PrioritySort"}]}
    profile = {
        "plugins": {"multiPoint": sorts},
        "pluginConfig": [{"name": name, "args": own} for name, own in args.items()],
    }
    return {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration", "profiles": [profile]}


def calls_for_ends(engine, names):
    """End these pods one by one. The first two ends may fill caches, so they do not count."""

    def end(some):
        for name in some:
            engine.finish(f"pod/{name}")
            engine.run()

    end(names[:2])
    return calls_of(lambda: end(names[2:]))


@pytest.mark.parametrize("options", [{"policy": "proportion"}, {"policy": "drf", "plugins": ["Capacity"]}], ids=str)
def test_a_job_costs_the_same_beside_more_queues_at_their_limits(options):
    def calls(users):
        engine = Engine(**options)
        engine.apply(nodes(4), make_queue("production").weight(users).capability(gpu=16).obj())
        engine.apply(make_queue(f"u{at}").capability(gpu=4).obj() for at in range(users))
        engine.apply(pod(f"large-{at}", f"u{at}", gpu=8) for at in range(users))
        engine.apply(pod(f"small-{at:02}", "production", gpu=1) for at in range(40))
        for _ in range(100):  # an engine searches all pods for warnings less often once it has had many calls
            engine.run()
        count = calls_for_ends(engine, [f"small-{at:02}" for at in range(8)])
        assert "default/small-23" in engine.bindings
        return count

    assert calls(200) < 2 * calls(20)


def test_a_burst_costs_the_same_beside_more_jobs_of_siblings_at_their_limits():
    def calls(waiting):
        engine = Engine(with_sorts("Priority", "Capacity", Capacity={"hierarchical": True}), retry="on-release")
        engine.apply(nodes(8), make_queue("lab").obj(), make_queue("free").parent("lab").deserved(gpu=200).obj())
        engine.apply(make_queue(f"t{at}").parent("lab").deserved(gpu=1).capability(gpu=1).obj() for at in range(5))
        engine.apply(pod(f"job-{at}", f"t{at % 5}", gpu=1, memory=f"{at + 1}Gi") for at in range(5 + waiting))
        engine.run()
        engine.apply(pod(f"small-{at}", "free", gpu=1) for at in range(50))
        count = calls_of(engine.run)
        assert len(engine.bindings) == 55
        return count

    assert calls(100) < 2 * calls(10)


def test_the_lanes_of_a_busy_queue_stay_in_the_tree():
    engine = Engine(policy="proportion")
    engine.apply(nodes(2), [make_queue(name).capability(gpu=1).obj() for name in ("busy", "idle")])
    engine.apply(pod("first", "busy", gpu=1), pod("second", "busy", gpu=1), pod("large", "idle", gpu=2))
    engine.run()
    assert list(engine.core.queue.waiting.backlog.order.lanes.held_back) == ["idle"]


def test_the_queues_of_a_department_at_its_limit_cost_about_as_much_as_without_holding_back(monkeypatch):
    def calls():
        engine = Engine(policy="drf", plugins=["Capacity"], plugin_args={"Capacity": {"hierarchical": True}})
        engine.apply(nodes(4), make_queue("lab").capability(gpu=20).deserved(gpu=20).obj())
        engine.apply(make_queue(f"u{at}").parent("lab").obj() for at in range(40))
        engine.apply(pod(f"job-{at:03}", f"u{at % 40}", gpu=1, cpu=1 + at // 40) for at in range(200))
        engine.run()
        return calls_for_ends(engine, [f"job-{at:03}" for at in range(20)])

    holding_back = calls()
    monkeypatch.setattr(QueueOrder, "hold_back", lambda *_: None)
    assert holding_back < 1.2 * calls()


def test_a_job_that_is_held_back_is_listed_in_order_and_can_be_deleted():
    engine = Engine(policy="proportion")
    engine.apply(nodes(1), make_queue("a").capability(gpu=1).obj())
    engine.apply(pod(name, "a", gpu=2) for name in "xyz")
    engine.run()
    engine.delete("pod/x")

    waiting = engine.queue_state().active
    assert [each.key.name for each in waiting] == ["y", "z"]
    assert "would exceed" in waiting[0].reason

    engine.apply(make_queue("a").capability(gpu=2).obj())
    engine.run()
    assert list(engine.bindings) == ["default/y"]


class Budget:
    """A limit that rises without a word to ``Accounts.moved``."""

    name = "Budget"
    is_spent = True

    def __init__(self, args, handle):
        pass

    def tenant_key(self, tenant):
        return (0,)

    def overused(self, tenant):
        return "the budget is spent" if Budget.is_spent else ""

    def refuses(self, tenant, request):
        return ""


def test_a_users_limit_is_asked_before_every_pop(monkeypatch):
    registry = default_registry()
    registry.defer("Budget", Budget)  # such a plugin gets no watch on its keys
    config = load_config(with_sorts("Budget"), registry=registry)
    scheduler = Scheduler.from_config(config, registry, settings=evolve(config.settings(), retry="on-release"))
    for obj in (*nodes(1), make_queue("a").obj(), pod("job", "a", gpu=1)):
        scheduler.add(obj)
    assert scheduler.step() is None

    monkeypatch.setattr(Budget, "is_spent", False)

    assert scheduler.step().entity.name == "job"


def test_under_hdrf_a_job_costs_the_same_beside_more_departments():
    def calls(users):
        engine = Engine(policy="hdrf")
        engine.apply(nodes(users // 8))
        engine.apply(make_queue(f"u{at}").hierarchy(f"root/d{at // 8}/u{at}", "1/1/1").obj() for at in range(users))
        for kind in ("runs", "waits"):
            engine.apply(pod(f"{kind}-{at}", f"u{at}", cpu=4, gpu=1) for at in range(users))
            engine.run()
        count = calls_for_ends(engine, [f"runs-{at}" for at in range(8)])
        assert all(f"default/waits-{at}" in engine.bindings for at in range(8))
        return count

    assert calls(160) < 2 * calls(16)


def test_under_hdrf_one_queues_jobs_of_many_sizes_cost_about_as_much_as_equal_ones():
    def calls(sizes):
        engine = Engine(policy="hdrf")
        engine.apply(make_node("small").capacity(cpu=1, pods=110).obj(), [make_queue(name).obj() for name in "ab"])
        shapes = list(product((1, 2, 4), (2, 4, 8, 16, 32), ("1Gi", "4Gi", "16Gi", "64Gi")))[:sizes]
        for at, (gpu, cpu, memory) in zip(range(120), cycle(shapes)):
            engine.apply(pod(f"job-{at:03}", "a", gpu=gpu, cpu=cpu, memory=memory))
        engine.apply(pod("too-large", "b", gpu=16))
        engine.run()
        engine.apply(nodes(50))
        count = calls_of(engine.run)
        assert len(engine.bindings) == 120
        return count

    assert calls(60) < 2 * calls(1)
