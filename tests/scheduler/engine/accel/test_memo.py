"""A failure is cached only for the cluster in which it was found."""

from gangsched import Engine
from gangsched_framework.testing import make_node, make_pod, make_pod_group


def test_a_failure_is_not_cached_if_a_node_was_freed_during_its_cycle():
    core, running = Engine().core, make_pod("running").requests(cpu=4).node("n").obj()
    core.add(make_node("n").capacity(cpu=4, pods=9).obj())
    core.add(running)
    for name in "ab":
        core.add(make_pod_group(name).min_count(1).obj())
        core.add(make_pod(name).requests(cpu=4).in_group(name).obj())
    cycle = core.pop()
    cycle.decide()
    core.delete(running)
    assert cycle.submit().pods["default/a"].node is None
    assert core.step().pods["default/b"].node == "n"


def test_caching_a_new_failure_does_not_revive_one_from_before_a_node_was_freed():
    core, running = Engine().core, make_pod("running").requests(cpu=4).node("n").obj()
    core.add(make_node("n").capacity(cpu=4, pods=9).obj())
    core.add(running)

    def attempt(name, cpu):
        core.add(make_pod_group(name).min_count(1).obj())
        core.add(make_pod(name).requests(cpu=cpu).in_group(name).obj())
        return core.step().pods[f"default/{name}"].node

    assert attempt("before", cpu=4) is None
    core.delete(running)
    assert attempt("too-large", cpu=5) is None
    assert attempt("after", cpu=4) == "n"
