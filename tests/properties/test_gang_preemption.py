"""Gangs preempt one after another while the victims change: what is kept between attempts never goes stale."""

from random import Random

import pytest
from attrs import evolve

from gangsched import Engine, Host, Scheduler, Settings, default_config
from gangsched_framework.objects import PodDisruptionBudget
from gangsched_framework.state.node_rows import Vacancy
from gangsched_framework.state.snapshot import Snapshot
from gangsched_framework.testing import make_node, make_pod, make_pod_group, make_pods, selector
from gangsched_plugins.default_registry import default_registry
from tests.properties.same import assert_same_report

HOST, APP = "kubernetes.io/hostname", {"app": "a"}


def node(number, cpu=4):
    return make_node(f"n{number}").label(HOST, f"n{number}").capacity(cpu=cpu, pods=20).obj()


def gang(name, priority, vary=lambda pods: pods):
    pods = vary(make_pods(2, name).requests(cpu=3).priority(priority).in_group(name))
    return [make_pod_group(name).min_count(2).priority(priority).obj(), *pods.obj()]


class Story:
    def __init__(self, seed):
        self.rng, self.pods, self.groups = Random(seed), [], {}
        profiles = default_config().profiles
        self.cores = [Scheduler(profiles, default_registry(), settings=Settings(oracle=o)) for o in (False, True)]
        self.hosts = [Host(core) for core in self.cores]
        self.tell("add", *map(node, range(10)), *[PodDisruptionBudget("default", "b", selector(APP), 2)] * (seed % 2))
        for _ in range(40):
            self.add_victim()

    def tell(self, verb, *objects):
        for obj in objects:
            for core in self.cores:
                getattr(core, verb)(obj)

    def vary(self, pod):
        return self.rng.choice((pod, pod, pod.label("app", "a"), pod.host_port(80), pod.anti_affinity(HOST, APP)))

    def add_victim(self):
        rng, number = self.rng, len(self.pods)
        pod = self.vary(make_pod(f"p{number}").requests(cpu=1).priority(rng.randrange(4)).node(f"n{number % 10}"))
        self.pods.append((pod.in_group(f"low{rng.randrange(4)}") if rng.randrange(2) else pod).obj())
        self.tell("add", self.pods[-1])

    def change(self):
        rng = self.rng
        step, name, pod = rng.randrange(6), f"low{rng.randrange(4)}", self.cores[0].pod(rng.choice(self.pods).key)
        if step == 0 and pod:
            self.tell("delete", pod)
        elif step == 1 and pod:
            self.tell("update", evolve(pod, status=evolve(pod.status, start_time=rng.randrange(9))))
        elif step == 2:
            self.tell("update", node(rng.randrange(10), rng.choice((4, 5))))
        elif step == 3:
            self.add_victim()
        elif name in self.groups:
            self.tell("delete", self.groups.pop(name))
        else:
            group = make_pod_group(name).min_count(1).priority(rng.randrange(7))
            self.groups[name] = rng.choice((group, group.disruption("all"))).obj()
            self.tell("add", self.groups[name])

    def cycle(self):
        cycles = [core.pop() for core in self.cores]
        if cycles[0] is None:
            return
        self.change()  # the forest sees it now, the node table after the cycle
        reports = []
        for cycle, host in zip(cycles, self.hosts, strict=True):
            cycle.decide()
            reports.append(cycle.submit())
            host.carry_out(reports[-1].decisions)
        assert_same_report(*reports)
        self.cores[0]._check()


@pytest.mark.quick(seeds=(0, 1))
@pytest.mark.parametrize("seed", [*range(4), *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(4, 60))])
def test_gangs_evict_the_same_victims_as_with_the_oracle(seed):
    story = Story(seed)
    for number in range(10):
        story.tell("add", *gang(f"g{number}", story.rng.choice((2, 5)), story.vary))
        for _ in range(2):
            story.change()
            story.cycle()
    assert story.hosts[0].evicted


def test_a_later_attempt_visits_only_the_nodes_that_changed(monkeypatch):
    visits = []
    for owner, name in ((Vacancy, "set_row"), (Snapshot, "remove")):
        plain = getattr(owner, name)
        monkeypatch.setattr(owner, name, lambda *args, plain=plain, **more: visits.append(1) or plain(*args, **more))
    engine, nodes, gangs = Engine(), 50, 5
    for number in range(nodes):
        group = make_pod_group(f"low{number}").min_count(1).disruption("all").obj()
        pod = make_pod(f"p{number}").requests(cpu=4).host_port(80).anti_affinity(HOST, APP).in_group(group)
        engine.apply(node(number), group, pod.node(f"n{number}").obj())
    for number in range(gangs):
        engine.apply(*gang(f"g{number}", 5))
    engine.run()
    assert len(engine.evicted) == 2 * gangs
    assert len(visits) <= nodes + 3 * len(engine.evicted)
