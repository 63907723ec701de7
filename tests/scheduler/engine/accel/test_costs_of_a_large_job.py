"""The work for one large job grows with its pods, and not with their square. Work is counted in calls."""

import itertools
import sys
import tracemalloc

import pytest

from benchmarks.large_job import CASES, HOST, OWN_PODS, Case, cluster, evicted, gang, preempts
from gangsched_framework.preemption.base import guard_preemption
from gangsched_framework.testing import make_pod, make_pod_group
from gangsched_plugins.common.kept_counts import SharedCounts
from tests.properties.preemption_story import budget


def gang_evicts_gang(size):
    engine = cluster(size, gang(make_pod_group("old").disruption("all"), size))
    return Case(engine, [gang(make_pod_group("train"), size, 9)], running=size, evicted=size)


def spare_pods(size):
    return preempts(size, gang(make_pod_group("train"), 2 * size, 9, minimum=8))


def spread_over_racks(size):
    return preempts(size, gang(make_pod_group("train"), size, 9, rule=lambda pods: pods.spread("rack", OWN_PODS)))


def spread_over_selected_hosts(size):
    def rule(pods):
        return pods.spread(HOST, OWN_PODS).node_affinity("rack", operator="Exists")

    return preempts(size, gang(make_pod_group("train"), size, 9, rule=rule))


def evicted_beside_budget_and_unknown_node(size):
    case = evicted(size)
    case.engine.apply(budget("train", OWN_PODS, 1), make_pod("stray").node("gone").obj())
    return case._replace(running=len(case.engine.bindings) - size + 1)


def evicted_in_a_real_cluster(size):
    class Guard:
        def protected(self):
            return ()

        def refusal(self, preemptor_uid):
            return ""

    case = evicted(size)
    for framework in case.engine.core.frameworks.values():
        guard_preemption(framework.plugins.values(), Guard())
    return case


def evicted_while_tracing(size):
    return evicted(size, tracing=True)


def calls(case):
    count, previous = itertools.count(), sys.getprofile()
    sys.setprofile(lambda *_: next(count))
    try:
        case.run()
    finally:
        sys.setprofile(previous)
    case.check()
    return next(count)


@pytest.mark.quick(only=["anti_affinity_preempts", "spare_pods"])
@pytest.mark.parametrize(
    "build",
    [
        *CASES.values(),
        gang_evicts_gang,
        spare_pods,
        spread_over_racks,
        spread_over_selected_hosts,
        evicted_beside_budget_and_unknown_node,
        evicted_in_a_real_cluster,
        evicted_while_tracing,
    ],
)
def test_four_times_the_pods_take_about_four_times_the_calls(build):
    build(32).run()  # imports modules
    assert calls(build(192)) / calls(build(48)) < 4.8


def test_the_members_of_a_gang_do_not_each_store_every_domain():
    counts, copies = SharedCounts(), []
    tracemalloc.start()
    try:
        for domain in range(2000):
            counts.set(domain, 1)
            copies.append(counts.copy())
        used, _ = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert used < 10e6  # whole copies take about 80 MB
