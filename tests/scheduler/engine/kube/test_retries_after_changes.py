"""Which changes make the engine try a waiting job again, where no timer or upstream event would."""

import pytest
from attrs import evolve

from gangsched import Engine
from gangsched_framework.objects import Condition, Namespace, PodStatus, Pool, SelectorOwner
from gangsched_framework.testing import make_node, make_pod, make_queue
from tests.plugins.ported import manifest
from tests.scheduler.engine.kube.cycles.harness import inner, leaf, node, pod

TOO_LARGE = 9
NAMESPACE, OWNER = Namespace("default"), SelectorOwner("ReplicaSet", "default", "web", None)
SHOWN = Condition("Shown", "True")


def edit(core, name, **fields):
    core.update(evolve(core.pod(f"default/{name}"), **fields))


def write_status(core, name):
    known = core.pod(f"default/{name}")
    core.update_status(known, known.node_name, PodStatus(conditions=(SHOWN,)))


BOTH = {"lone", "g"}
CHANGES = {
    "a Namespace comes": (lambda core: core.add(Namespace("new")), set()),
    "a Namespace is delivered again": (lambda core: core.add(NAMESPACE), set()),
    "a Namespace changes": (lambda core: core.add(evolve(NAMESPACE, labels={"a": "b"})), BOTH),
    "a Namespace goes": (lambda core: core.delete(NAMESPACE), BOTH),
    "the owner of some pods goes": (lambda core: core.delete(OWNER), set()),
    "a waiting pod is edited": (lambda core: edit(core, "lone", annotations={"a": "b"}), {"lone"}),
    "a waiting member is edited": (lambda core: edit(core, "member", annotations={"a": "b"}), {"g"}),
    "a waiting pod gets a status": (lambda core: write_status(core, "lone"), set()),
    "a waiting pod goes": (lambda core: core.delete(pod("lone")), set()),
    "a spare member goes": (lambda core: core.delete(pod("spare", "g")), {"g"}),
    "a running pod is edited": (lambda core: edit(core, "runs", annotations={"a": "b"}), BOTH),
    "a waiting group is edited": (lambda core: core.add(evolve(leaf("g", 1), labels={"a": "b"})), {"g"}),
    "a waiting group gets a condition": (lambda core: core.update_group_status(leaf("g").key, SHOWN), set()),
    "the group of a running pod comes": (lambda core: core.add(leaf("late", 1)), BOTH),
    "the group of a running pod goes": (lambda core: core.delete(leaf("running")), BOTH),
}


@pytest.mark.parametrize(("change", "retried"), CHANGES.values(), ids=CHANGES)
def test_on_release_retries_the_jobs_that_a_change_may_help(change, retried):
    engine = Engine(policy="fifo", accelerators=False, on_warning=lambda _: None)
    running = [leaf("running", 1), pod("runs", "running", on="n"), pod("orphan", "late", on="n")]
    gang = [leaf("g", 1), pod("member", "g", TOO_LARGE), pod("spare", "g", TOO_LARGE)]
    engine.apply(node("n"), NAMESPACE, OWNER, running, gang, pod("lone", cpu=TOO_LARGE))
    engine.run_ready()
    change(engine.core)
    assert {report.entity.name for report in engine.run_ready()} == retried


def test_on_release_retries_a_gang_that_loses_a_member_during_its_cycle():
    engine = Engine(policy="fifo", accelerators=False)
    engine.apply(node("n"), leaf("g", 1), pod("a", "g", TOO_LARGE), pod("b", "g", TOO_LARGE))
    cycle = engine.core.pop()
    cycle.decide()
    engine.core.delete(pod("a", "g"))
    cycle.submit()
    assert engine.core.peek() == leaf("g").key


def test_an_object_without_an_event_lets_backfill_look_at_the_clock_again():
    def limited(name, cpu, limit):
        return make_pod(name).requests(cpu=cpu).annotation("gangsched.dev/time-limit", limit).obj()

    engine = Engine(policy="easy")
    engine.apply(node("n", cpu=8), limited("a", 4, "10m"), limited("b", 2, "20m"))
    engine.apply(limited("wide", 6, "5m"), limited("small", 2, "2h"))
    engine.run_until("30m")  # a and b have overrun, so small no longer seems to delay wide
    assert "default/small" not in engine.bindings
    engine.core.add(NAMESPACE)
    engine.run_ready()
    assert "default/small" in engine.bindings


def half_of_the_gpus(name, queue):
    return make_pod(name).requests(gpu=4).in_queue(queue)


def test_a_pod_that_its_queues_limit_has_parked_starts_when_a_rivals_pending_pod_is_deleted():
    engine = Engine(policy="proportion", plugins=["DefaultPreemption"], retry="backoff", on_warning=lambda _: None)
    engine.apply(make_node("n").capacity(gpu=8, pods=9).obj(), make_queue("a").obj(), make_queue("b").obj())
    engine.apply(half_of_the_gpus("rival", "b").gate("later").obj(), half_of_the_gpus("first", "a").obj())
    engine.run_ready()
    engine.apply(half_of_the_gpus("second", "a").priority(5).preemption_policy("Never").obj())
    engine.run_until("20s")
    assert list(engine.bindings) == ["default/first"]
    engine.delete("rival")
    engine.run_until("40s")
    assert list(engine.bindings) == ["default/first", "default/second"]


def test_a_pod_waits_for_a_node_without_retries_while_every_pool_is_at_zero():
    for pools, rejected_by in (([], ()), ([Pool("spare", template=node("new"), max=1)], ("NodeResourcesFit",))):
        core = Engine().core
        for each in (*pools, pod("p")):
            core.add(each)
        assert core.step().pods["default/p"].plugins == rejected_by


# --- skipped retries --------------------------------------------------------------------------------------------------

VOLCANO_GROUP = manifest("scheduling.volcano.sh/v1beta1", "PodGroup", "v", spec={"minMember": 2})
DONE = make_pod("done").in_group("v").phase("Succeeded").obj()
TREE = [inner("root", 1), leaf("a", 1, "root"), leaf("b", 1, "root"), *(pod(name, name, TOO_LARGE) for name in "ab")]
RESHAPINGS = {
    "a child goes": (TREE, lambda core: core.delete(leaf("b"))),
    "a child comes": ([*TREE, pod("c", "c", TOO_LARGE)], lambda core: core.add(leaf("c", 1, "root"))),
    "a member succeeds": ([VOLCANO_GROUP, pod("p", "v"), pod("q", "v", TOO_LARGE)], lambda core: core.add(DONE)),
    "a succeeded member goes": (
        [VOLCANO_GROUP, DONE, pod("p", "v", TOO_LARGE), pod("q", "v", TOO_LARGE)],
        lambda core: core.delete(DONE),
    ),
}


@pytest.mark.parametrize(("objects", "change"), RESHAPINGS.values(), ids=RESHAPINGS)
def test_skipping_retries_changes_nothing_for_a_tree_that_changes_its_shape(objects, change):
    def story(**options):
        engine = Engine(on_warning=lambda _: None, **options)
        engine.apply(node("n"), objects)
        engine.run_until("20s")
        change(engine.core)
        engine.run_until("40s")
        conditions = {key: each.status.conditions for key, each in engine.cluster.pods.items()}
        return engine.bindings, conditions, engine.queue_state()

    assert story(idle=True) == story(accelerators=False)


def test_a_gang_that_waits_for_members_starts_when_a_succeeded_one_arrives():
    engine = Engine()
    engine.apply(node("n"), VOLCANO_GROUP, pod("p", "v"))
    assert not engine.run_ready()
    engine.apply(DONE)
    engine.run_ready()
    assert engine.bindings == {"default/p": "n"}


@pytest.mark.parametrize(
    "change",
    [lambda core: core.delete(DONE), lambda core: core.add(make_pod("done").uid("again").obj())],
    ids=["it is deleted", "another pod takes its name"],
)
def test_a_succeeded_member_stops_counting_when(change):
    engine = Engine()
    engine.apply(node("n"), VOLCANO_GROUP, DONE)
    change(engine.core)
    engine.apply(pod("p", "v"))
    engine.run_ready()
    assert "default/p" not in engine.bindings


def test_each_change_that_no_node_shows_outdates_the_caches():
    engine = Engine()
    engine.apply(VOLCANO_GROUP)
    core, world = engine.core, engine.core.world
    for change, changed in ((core.add, DONE), (core.delete, DONE), (core.add, NAMESPACE), (core.delete, NAMESPACE)):
        version, listed = world.version, world.listed
        change(changed)
        assert world.version > version
        assert changed is DONE or world.listed > listed
