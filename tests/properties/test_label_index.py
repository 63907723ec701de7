"""Many services with their own selectors: the label indexes change no decision, and unrelated services cost nothing."""

from random import Random

import pytest
from attrs import evolve

from gangsched import Engine, Host, Scheduler, Settings, default_config
from gangsched_framework.matching.label_index import SelectorIndex, requirements_of
from gangsched_framework.matching.selectors import LabelMatcher, compile_label_selector
from gangsched_framework.objects import SelectorOwner
from gangsched_framework.pod_spec import LabelSelector, Requirement
from gangsched_framework.state import node_table
from gangsched_framework.testing import make_node, make_pod, selector
from gangsched_plugins.common import pod_sums
from gangsched_plugins.default_registry import default_registry
from tests.properties.same import step_alike

HOST, ZONE = "kubernetes.io/hostname", "topology.kubernetes.io/zone"
KEYS, VALUES, NAMESPACES = ("app", "tier"), ("a", "b", ""), ("default", "default", "other")


def node(number):
    return (
        make_node(f"n{number}").label(HOST, f"n{number}").label(ZONE, f"z{number % 3}").capacity(cpu=64, pods=99).obj()
    )


def some_labels(rng, odds=0.8):
    return {key: rng.choice(VALUES) for key in KEYS if rng.random() < odds}


def some_selector(rng):
    operator = rng.choice(("In", "In", "NotIn", "Exists", "DoesNotExist"))
    values = tuple(rng.choices(VALUES, k=2)) if operator.endswith("In") else ()
    expressions = (Requirement(rng.choice(KEYS), operator, values),) * rng.randrange(2)
    return LabelSelector(tuple(some_labels(rng, 0.4).items()), expressions)


def some_pod(rng):
    pod = make_pod("template", rng.choice(NAMESPACES)).requests(cpu=1).owner("ReplicaSet", f"s{rng.randrange(4)}")
    for _ in range(rng.randrange(3)):
        add = rng.choice((pod.affinity, pod.anti_affinity))
        pod = add(rng.choice((HOST, ZONE)), some_selector(rng), rng.choice((None, 5, 50, 100)))
    if rng.randrange(2):
        pod = pod.spread(
            rng.choice((HOST, ZONE)), some_selector(rng), 1, rng.choice(("DoNotSchedule", "ScheduleAnyway"))
        )
    return evolve(pod.obj(), labels=some_labels(rng))


@pytest.mark.quick(seeds=[1])
@pytest.mark.parametrize("seed", [*range(6), *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(6, 60))])
def test_indexed_selectors_decide_like_the_oracle(seed, monkeypatch):
    monkeypatch.setattr(pod_sums, "FEW_MOVES", (0, 32)[seed % 3 == 0])
    monkeypatch.setattr(node_table, "MAX_MOVES", 50)
    rng, profiles = Random(seed), default_config().profiles
    cores = [Scheduler(profiles, default_registry(), settings=Settings(oracle=oracle)) for oracle in (False, True)]
    hosts, templates = [Host(core) for core in cores], [some_pod(rng) for _ in range(8)]
    for number in range(60):
        verb, step = "add", rng.randrange(12)
        running = [pod for key in hosts[0].bindings if (pod := cores[0].pod(key))]
        if number < 5 or step == 0:
            obj = node(number)
        elif step == 1:
            obj = SelectorOwner(
                rng.choice(("Service", "ReplicaSet")), rng.choice(NAMESPACES), f"s{number % 4}", some_selector(rng)
            )
        elif step == 2 and running:
            verb, obj = "delete", rng.choice(running)
        elif step == 3 and running:
            verb, obj = "update", evolve(rng.choice(running), labels=some_labels(rng))
        else:
            obj = evolve(rng.choice(templates), name=f"p{number}", uid=f"p{number}")
        for core in cores:
            getattr(core, verb)(obj)
        while step_alike(cores, hosts):
            pass
    assert len(hosts[0].bindings) > 5


def test_the_index_returns_each_matching_selector_once_and_in_order():
    rng, index = Random(0), SelectorIndex()
    matchers = [compile_label_selector(some_selector(rng)) for _ in range(100)]
    for matcher in matchers:
        index.add(requirements_of(matcher, rng.choice((None, NAMESPACES))), matcher)
    for pod in (some_pod(rng) for _ in range(30)):
        found = [each for each in index.candidates(pod) if each.matches(pod.labels)]
        assert found == [each for each in matchers if each.matches(pod.labels)]


SERVICES = {
    "own label": lambda name: ("default", selector({"all": "same", "app": name})),
    "In": lambda name: ("default", LabelSelector((), (Requirement("app", "In", (name,)),))),
    "own namespace": lambda name: (name, selector({"all": "same"})),
}


@pytest.mark.quick(only=["own label"])
@pytest.mark.parametrize("service", SERVICES.values(), ids=SERVICES)
def test_unrelated_services_add_no_selector_matches_to_a_pod(service, monkeypatch):
    calls, matches = [], LabelMatcher.matches
    monkeypatch.setattr(LabelMatcher, "matches", lambda self, labels: calls.append(1) or matches(self, labels))
    monkeypatch.setattr(pod_sums, "FEW_MOVES", 2)

    def per_service(count):
        engine, templates = Engine(), []
        for number in range(3):
            engine.core.add(node(number))
        for name in (f"s{number}" for number in range(count)):
            namespace, selects = service(name)
            engine.core.add(SelectorOwner("Service", namespace, name, selects))
            pod = make_pod(name, namespace).label("all", "same").label("app", name)
            templates.append(pod.anti_affinity(HOST, selects, 100).obj())
        calls.clear()
        for number, pod in enumerate(templates * 2):  # the services take turns
            engine.core.add(evolve(pod, name=f"p{number}", uid=f"p{number}"))
            engine.run_ready()
        assert len(engine.bindings) == 2 * count
        return len(calls) / count

    assert per_service(32) < 1.2 * per_service(8)
