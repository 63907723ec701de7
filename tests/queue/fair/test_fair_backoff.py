"""Under ``retry: backoff``, the order of the waiting jobs follows every change of the shares, jobs and queues."""

from random import Random

import pytest
from attrs import evolve

from gangsched import Engine
from gangsched_framework.durations import SECOND
from gangsched_framework.objects import QUEUE_NAME
from gangsched_framework.testing import make_pod, make_pod_group, make_queue
from tests.budget import seeds
from tests.plugins.queue_sort.elastic import gang, node, queue, sorted_by

STEPS = 40
TENANTS = "abc"
SORTS = {
    "proportion": sorted_by("Priority", "DRF", "Proportion"),
    "hdrf": sorted_by("HDRF"),
    "capacity tree": sorted_by("Capacity", "DRF", Capacity={"hierarchical": True}),
    "decayed usage": sorted_by("DecayedUsage"),
}


def engine_with(*objects, **options):
    engine = Engine(retry="backoff", on_warning=lambda _: None, **options)
    engine.apply(objects)
    return engine


def lone_pod(name, tenant, gpus=1):
    return make_pod(name).requests(gpu=gpus).in_queue(tenant).obj()


def in_department(name, department):
    """A queue below the department for both HDRF and Capacity."""
    return make_queue(name).parent(department).hierarchy(f"root/{department}/{name}", "1/1/1")


def active(engine):
    return [each.key.name for each in engine.queue_state().active]


class Story:
    def __init__(self, seed, config):
        self.dice, self.jobs = Random(seed), 0
        tenants = (in_department(name, "x").obj() for name in TENANTS)
        self.engine = engine_with(node("n", 12), queue("x"), queue("y"), *tenants, config=config)

    def submit(self):
        self.jobs += 1
        name, tenant, gpus = f"j{self.jobs}", self.dice.choice(TENANTS), self.dice.choice([1, 1, 2, 3])
        if self.dice.random() < 0.5:
            self.engine.apply([lone_pod(name, tenant, gpus)])
        else:
            self.engine.apply(gang(name, tenant, pods=2, minimum=self.dice.choice([1, 2]), gpu=gpus))

    def edit_a_queue(self):
        edited = in_department(self.dice.choice(TENANTS), self.dice.choice("xy"))
        self.engine.apply([edited.capability(gpu=self.dice.choice([1, 2, 12])).obj()])

    def edit_a_job(self):
        """Tell the core alone, because the API server refuses most edits of a job."""
        world = self.engine.core.world
        waiting = [pod for pod in world.pods.values() if not pod.node_name]
        if waiting:
            pod = self.dice.choice(waiting)
            job = world.forest.group(pod.group_key) if pod.group_key else pod
            self.engine.core.update(evolve(job, annotations={QUEUE_NAME: self.dice.choice(TENANTS)}))

    def delete_a_pod(self):
        if pods := list(self.engine.core.world.pods.values()):
            self.engine.delete(self.dice.choice(pods))

    def schedule(self):
        self.engine.step()

    def wait(self):
        self.engine.advance("2s")


@pytest.mark.quick(every=1)
@pytest.mark.parametrize("sort", SORTS)
@pytest.mark.parametrize("seed", seeds(2, 100))
def test_the_next_job_is_the_one_that_a_newly_built_queue_would_take(seed, sort):
    story = Story(seed, SORTS[sort])
    steps = [story.submit, story.schedule, story.edit_a_queue, story.edit_a_job, story.delete_a_pod, story.wait]
    for number, step in enumerate(story.dice.choices(steps, weights=[8, 4, 3, 2, 2, 1], k=STEPS)):
        step()
        live = story.engine.core.queue
        next_job = live.peek()
        live._check()
        if number % 8 == 7:
            rebuilt = story.engine.fork().core.queue
            assert (next_job, live.in_order()) == (rebuilt.peek(), rebuilt.in_order())


def test_a_queue_may_move_to_another_department_while_its_jobs_wait():
    queues = [in_department(name, "x").obj() for name in "abc"]
    waiting = [lone_pod(f"{tenant}{number}", tenant) for tenant in "abc" for number in range(2)]
    engine = engine_with(node("n", 8), *queues, *waiting, config=SORTS["hdrf"])
    engine.step()
    assert active(engine)[0] == "b0"
    engine.apply([in_department("c", "y").obj()])
    assert engine.step().entity.name == "c0"  # its new department holds nothing
    engine.run_ready()
    assert len(engine.bindings) == len(waiting)


def test_a_waiting_job_falls_behind_when_one_of_its_pods_turns_up_running():
    first, second = gang("first", "a", pods=2, minimum=1), gang("second", "a", pods=2, minimum=1)
    engine = engine_with(node("n", 8), queue("a"), *first, *second, config=SORTS["proportion"])
    assert active(engine) == ["first", "second"]
    engine.apply([make_pod("running").in_group("first").requests(gpu=1).node("n").obj()])
    assert active(engine) == ["second", "first"]


def test_equal_jobs_of_different_sizes_are_listed_as_they_are_popped():
    pods = [lone_pod("p0", "a", gpus=2), lone_pod("p1", "a", gpus=1), lone_pod("p2", "a", gpus=2)]
    engine = engine_with(node("n", 8), queue("a"), *pods, config=SORTS["proportion"])
    assert active(engine) == [engine.step().entity.name for _ in pods] == ["p0", "p1", "p2"]


def test_a_gang_is_tried_once_its_first_pod_is_within_the_limit_and_else_told_why_not():
    within, beyond = gang("within", "a", pods=2, minimum=2, gpu=2), gang("beyond", "a", pods=2, minimum=2, gpu=3)
    engine = engine_with(node("n", 16), queue("a", capability=2), *within, *beyond, config=SORTS["proportion"])
    why_not_popped = engine.core.queue.why_not_popped
    assert why_not_popped(within[0].key) == ""
    assert "would exceed" in why_not_popped(beyond[0].key)
    assert [report.entity.name for report in engine.run_ready()] == ["within"]
    assert why_not_popped(within[0].key) == ""  # it is in backoffQ


def limited_to(gpus, *jobs):
    """An engine that has sorted these jobs of the queue ``a``."""
    engine = engine_with(node("n", 16), queue("a", capability=gpus), *jobs, config=SORTS["proportion"])
    engine.core.peek()
    return engine


@pytest.mark.parametrize("deleted", ["p1", "p2", "p3"])
def test_deleting_a_job_of_any_size_leaves_the_others_in_order(deleted):
    engine = limited_to(8, *(lone_pod(f"p{gpus}", "a", gpus) for gpus in (1, 2, 3)))
    engine.delete(deleted)
    assert [report.entity.name for report in engine.run_ready()] == sorted({"p1", "p2", "p3"} - {deleted})


def test_a_higher_limit_frees_the_jobs_that_are_still_held_back():
    engine = limited_to(1, lone_pod("deleted", "a", gpus=2), lone_pod("kept", "a", gpus=3))
    engine.delete("deleted")
    engine.apply([queue("a", capability=3)])
    assert [report.entity.name for report in engine.run_ready()] == ["kept"]


@pytest.mark.parametrize("edit", ["a higher priority for the small pod", "a lower minimum", "no large pod"])
def test_a_gang_is_held_back_only_while_its_next_pod_exceeds_the_limit(edit):
    large, small = (make_pod(name).in_group("g").requests(gpu=gpus).obj() for name, gpus in (("g-0", 4), ("g-1", 1)))
    group = make_pod_group("g").min_count(2).annotation(QUEUE_NAME, "a").obj()
    config = SORTS["proportion"] | {"profiles": [without_quorum(SORTS["proportion"]["profiles"][0])]}
    core = engine_with(node("n", 16), queue("a", capability=2), group, large, small, config=config).core
    assert core.peek() is None
    if edit == "no large pod":
        core.delete(core.pod(large.key))
    elif edit == "a lower minimum":
        core.update(evolve(core.world.forest.group(group.key), minimum=1))
    else:
        core.update(evolve(core.pod(small.key), priority=1))
    assert core.peek() == group.key


def without_quorum(profile):
    return profile | {"plugins": profile["plugins"] | {"preEnqueue": {"disabled": [{"name": "GangScheduling"}]}}}


def test_a_lone_pod_whose_backoff_is_over_leaves_the_order_of_early_pops():
    engine = limited_to(32, lone_pod("p", "a", gpus=16), make_pod("holder").requests(gpu=1).node("n").obj())
    engine.apply([node("small", 1)])
    core = engine.core
    core.step()
    core.add(node("large", 16))
    assert [each.key.name for each in core.queue.state().backoff] == ["p"]
    core.advance(core.now + 5 * SECOND)
    assert [each.key.name for each in core.queue.state().active] == ["p"]
    core.delete(core.pod("default/p"))
    core.queue._check()
    assert core.peek() is None


def test_a_search_for_a_borrower_in_activeq_does_not_cost_a_pod_its_early_pop():
    """Queue a deserves at most 5 GPUs. A loan covers p, which is backing off, but not the pod that stays in activeQ."""
    pods = lone_pod("p", "a", gpus=6), lone_pod("held", "a", gpus=99), lone_pod("rival", "b", gpus=99)
    engine = engine_with(node("n", 4), node("m", 4), queue("a"), queue("b"), *pods, config=SORTS["proportion"])
    core = engine.core
    core.step()
    core.add(node("large", 6))
    core.delete(node("m", 4))
    assert [each.key.name for each in core.queue.state().backoff] == ["p"]
    assert [core.queue.peek(), core.queue.peek()] == [core.pod("default/p").entity_key] * 2


def test_the_head_comes_with_its_jobs_key():
    """The accelerator that skips retries compares it with the keys of the trees that it holds."""
    core = limited_to(8, lone_pod("p", "a")).core
    key, entity = core.queue.waiting.active.head()
    assert key == next(iter(core.frameworks.values())).fair_order.job_key(entity)


@pytest.mark.parametrize("method", ["sort_key", "job_key", "tenant_key"])
def test_waiting_jobs_are_sorted_again_if_a_key_reads_the_clock(method):
    def first_a_then_b(plugin, subject):
        name = subject.name if method == "tenant_key" else subject.key.name
        return (name != ("a" if plugin.clock.time == 0 else "b"),)

    def remember_the_clock(plugin, args, handle):
        plugin.clock = handle.clock

    plugin = type("Shifts", (), {"__init__": remember_the_clock, method: first_a_then_b})
    pods = [lone_pod(name, name if method == "tenant_key" else "a") for name in "ab"]
    core = engine_with(node("n", 8), queue("a"), queue("b"), *pods, plugins=[plugin]).core
    assert core.peek().name == "a"
    core.advance(SECOND)
    assert core.peek().name == "b"
