"""Queues, nodes and pods are edited while jobs wait under ``retry: backoff``.

The sorts keep their shares and their order up to date step by step. A new engine, which has seen only the present
objects, must agree with them. Capacity's limits must also equal a plain recount.
"""

from math import inf
from random import Random

import pytest
from attrs import evolve

from gangsched import Engine
from gangsched_framework.objects import QUEUE_NAME, Queue
from gangsched_framework.testing import make_node, make_pod, make_pods, make_queue
from tests.budget import steps
from tests.plugins.queue_sort.elastic import GPU, by_job, gang, node, queue, sorted_by

IN_HIERARCHY = sorted_by("Capacity", Capacity={"hierarchical": True})
SORTS = {
    "Capacity": sorted_by("Capacity"),
    "Capacity in a hierarchy": IN_HIERARCHY,
    "Proportion": sorted_by("Proportion"),
    "QueueDRF": sorted_by("QueueDRF"),
    "HDRF": sorted_by("HDRF"),
    "HDRF of the paper": sorted_by("HDRF", HDRF={"mode": "paper"}),
}
RESOURCES = ("cpu", "memory", GPU)
TEAMS = ("a", "b", "c", "d")
DEPARTMENTS = ("east", "west")
WAITING_PODS = 8
STEPS_PER_NEW_ENGINE = 20


def engine_with(*objects, config=IN_HIERARCHY):
    engine = Engine(config=config, retry="backoff", on_warning=lambda _: None)
    engine.apply(*objects)
    return engine


class Cluster:
    """An engine, and the objects that it should hold."""

    def __init__(self, config, dice):
        self.config, self.dice = config, dice
        self.engine = engine_with([], config=config)
        self.queues, self.pods, self.submitted = {}, {}, 0
        self.resize_the_node()
        for name in (*DEPARTMENTS, *TEAMS):
            self.write_queue(name)

    def some_amounts(self, least, most):
        return {name: self.dice.randint(least, most) for name in RESOURCES if self.dice.random() < 0.6}

    def resize_the_node(self):
        self.total = {name: self.dice.randint(12, 30) for name in RESOURCES}
        self.node = make_node("n").capacity(**self.total, pods=110).obj()
        self.engine.apply(self.node)

    def write_queue(self, name=None):
        dice = self.dice
        name = name or dice.choice(("root", *DEPARTMENTS, *TEAMS))
        parent = dice.choice(("", *DEPARTMENTS, *DEPARTMENTS)) if name in TEAMS else ""
        built = make_queue(name).weight(dice.randint(1, 3)).priority(dice.choice((0, 0, 0, 0, 1)))
        if name in TEAMS:
            levels = ["root", *filter(None, [parent]), name]
            built = built.hierarchy("/".join(levels), [*[1] * (len(levels) - 1), dice.randint(1, 3)])
        if dice.random() < 0.3:
            built = built.guarantee(**self.some_amounts(1, 2))
        if dice.random() < 0.8:
            built = built.deserved(**self.some_amounts(2, 4))
        if dice.random() < 0.6:
            built = built.capability(**self.some_amounts(4, 7))
        self.queues[name] = evolve(built.obj(), parent=parent)
        self.engine.apply(self.queues[name])

    def delete_a_team(self):
        if (name := self.dice.choice(TEAMS)) in self.queues:
            self.engine.delete(self.queues.pop(name))

    def submit(self):
        self.submitted += 1
        built = make_pod(f"p{self.submitted}").requests(**self.some_amounts(1, 3)).created(self.submitted)
        pod = built.in_queue(self.dice.choice(TEAMS)).obj()
        self.pods[pod.key] = pod
        self.engine.apply(pod)

    def finish_a_pod(self):
        if self.running:
            pod = self.pods.pop(self.dice.choice(self.running).key)
            self.engine.finish(pod.name)

    def delete_a_waiting_pod(self):
        if self.waiting:
            self.engine.delete(self.pods.pop(self.dice.choice(self.waiting).key))

    def edit(self):
        """Make a few changes. Most are to pods, because any other change makes a sort start anew."""
        of_pods = [self.finish_a_pod] * 9 + [self.delete_a_waiting_pod] * 3
        others = [self.write_queue, self.write_queue, self.resize_the_node, self.delete_a_team]
        for change in self.dice.choices([*of_pods, *others], k=self.dice.randrange(3)):
            change()
        while len(self.waiting) < WAITING_PODS:
            self.submit()

    @property
    def running(self):
        return [pod for pod in self.pods.values() if pod.node_name]

    @property
    def waiting(self):
        return [pod for pod in self.pods.values() if not pod.node_name]

    def step(self):
        """Run one cycle and return its pod, or None. A pod that fits no node is deleted, so that none backs off."""
        report = self.engine.step()
        if report is None:
            return None
        (key,) = report.pods
        pod = self.pods.pop(key)
        if key in self.engine.bindings:
            self.pods[key] = pod.bound_to("n")
        else:
            self.engine.delete(pod)
        return pod

    def anew(self):
        return engine_with(self.node, list(self.queues.values()), list(self.pods.values()), config=self.config)


def line_of(engine):
    """The waiting pods in the order of the present shares, each with whether it is held back."""
    return [(state.key.name, bool(state.reason)) for state in engine.queue_state().active]


@pytest.mark.quick(only=["Capacity in a hierarchy"])
@pytest.mark.parametrize("sort", SORTS)
def test_after_any_edit_the_first_pod_in_line_is_tried_and_the_shares_are_those_of_a_new_engine(sort):
    cluster = Cluster(SORTS[sort], Random(sort))
    for step in range(1, steps(40, 120) + 1):
        cluster.edit()
        if step % STEPS_PER_NEW_ENGINE == 0:
            new = cluster.anew()
            assert (cluster.engine.shares(), line_of(cluster.engine)) == (new.shares(), line_of(new))
        first = next((name for name, is_held_back in line_of(cluster.engine) if not is_held_back), None)
        pod = cluster.step()
        assert (pod and pod.name) == first


# --- Capacity's limits ------------------------------------------------------------------------------------------------


def stated(amounts, resource, default=0):
    return amounts[resource] // 10**9 if resource in (amounts or ()) else default


class Recount:
    """Capacity's limits as the manual defines them."""

    def __init__(self, cluster, is_hierarchy):
        self.cluster, self.is_hierarchy = cluster, is_hierarchy
        self.queues = {"root": Queue("root"), **cluster.queues}

    def parent(self, name):
        return (self.queues[name].parent or "root") if self.is_hierarchy and name != "root" else None

    def path(self, name):
        return [name, *self.path(self.parent(name))] if name in self.queues else []

    def limit(self, name, resource):
        own, parent = self.queues[name], self.parent(name)
        capability = stated(own.capability, resource, default=inf)
        if self.is_hierarchy and parent is None:
            return capability
        whole = self.limit(parent, resource) if parent else self.cluster.total[resource]
        siblings = [each for each in self.queues.values() if self.parent(each.name) == parent]
        not_guaranteed = max(0, whole - sum(stated(each.guarantee, resource) for each in siblings))
        inherited = (stated(self.queues[each].capability, resource, default=None) for each in self.path(name))
        capability = next((each for each in inherited if each is not None), inf)
        return min(capability, not_guaranteed + stated(own.guarantee, resource))

    def held(self, name, resource):
        below = [pod for pod in self.cluster.running if name in self.path(pod.annotations[QUEUE_NAME])]
        return sum(stated(pod.spec.containers[0].requests, resource) for pod in below)

    def may_start(self, pod):
        path, requests = self.path(pod.annotations[QUEUE_NAME]), pod.spec.containers[0].requests
        return bool(path) and all(
            self.held(name, resource) + stated(requests, resource) <= self.limit(name, resource)
            for name in path
            for resource in requests
        )


@pytest.mark.quick(only=["Capacity in a hierarchy"])
@pytest.mark.parametrize("sort", ["Capacity", "Capacity in a hierarchy"])
def test_after_any_edit_capacity_holds_back_only_the_pods_beyond_a_limit(sort):
    cluster = Cluster(SORTS[sort], Random(1))
    for _ in range(steps(60, 300)):
        cluster.edit()
        recount = Recount(cluster, is_hierarchy=sort != "Capacity")
        within_limits = list(filter(recount.may_start, cluster.waiting))
        assert cluster.step() in (within_limits or [None])


def started(engine):
    engine.run_ready()
    return by_job(engine.bindings)


@pytest.mark.parametrize("sort", ["Capacity", "Proportion"])
def test_a_job_that_the_clusters_size_holds_back_starts_when_a_node_is_added(sort):
    size = {"cpu": 1, "memory": "1Gi"}
    first, second = (make_node(name).capacity(**size, pods=1).obj() for name in "nm")
    engine = engine_with(first, make_pods(2, "p").requests(**size).obj(), config=SORTS[sort])
    assert started(engine) == {"p": 1}
    engine.apply(second)
    assert started(engine) == {"p": 2}


# --- a hierarchy of quotas --------------------------------------------------------------------------------------------


def lone_pods(team, count, gpus=1):
    return make_pods(count, team).requests(gpu=gpus).in_queue(team).obj()


@pytest.mark.parametrize(
    ("limited", "parent_of_a", "parent_of_b"), [("lab", "lab", "lab"), ("root", "lab", "root"), ("root", "root", "lab")]
)
def test_a_job_that_an_ancestor_holds_back_starts_when_a_pod_of_another_queue_ends(limited, parent_of_a, parent_of_b):
    limit = 4
    queues = {"lab": queue("lab"), limited: queue(limited, capability=limit)}
    teams = [queue("a", parent=parent_of_a), queue("b", parent=parent_of_b)]
    engine = engine_with(node("n", 2 * limit), *queues.values(), teams, lone_pods("a", 1, limit))
    assert started(engine) == {"a": 1}
    engine.apply(lone_pods("b", 1, limit))
    assert started(engine) == {"a": 1}
    engine.finish("a-0")
    assert started(engine) == {"b": 1}


def test_a_parent_queue_is_not_served():
    watch = engine_with(queue("lab"), queue("a", parent="lab")).share_watch()
    assert watch.refusal(watch.accounts.tenants["lab"]) == "queue lab is not a leaf of the hierarchy"


def test_no_job_starts_while_a_parent_queue_has_one():
    engine = engine_with(node("n", 8), queue("lab"), queue("a", parent="lab"), queue("b"), gang("a", "a", 1, 1))
    assert started(engine) == {"a": 1}
    engine.apply(lone_pods("lab", 1), lone_pods("b", 1))
    assert started(engine) == {"a": 1}
    assert "queue lab has jobs and children" in str(engine.explain("b-0"))
    engine.finish("a-0")
    engine.delete("lab-0")
    assert started(engine) == {"b": 1}


def test_the_waiting_jobs_start_when_a_missing_parent_is_created():
    engine = engine_with(node("n", 8), queue("a", parent="lab"), queue("b"), lone_pods("a", 1), lone_pods("b", 1))
    assert not started(engine)
    engine.apply(queue("lab"))
    assert started(engine) == {"a": 1, "b": 1}


@pytest.mark.parametrize("mode", ["upstream", "paper"])
def test_under_hdrf_a_queue_that_moves_while_its_jobs_wait_shares_with_its_new_department(mode):
    def in_department(name, department):
        return make_queue(name).hierarchy(f"root/{department}/{name}", "1/1/1").obj()

    queues = in_department("a", "east"), in_department("b", "east"), in_department("c", "west")
    waiting = [lone_pods(team, 8) for team in "abc"]
    engine = engine_with(node("n", 8), queues, waiting, config=sorted_by("HDRF", HDRF={"mode": mode}))
    engine.step()
    engine.apply(in_department("b", "west"))
    assert started(engine) == {"a": 4, "b": 2, "c": 2}
