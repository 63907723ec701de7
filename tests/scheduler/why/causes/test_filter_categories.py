"""The category of a Filter or a predicate decides the cause, as it does in ``--causes``."""

import pytest

from gangsched import Engine
from gangsched_framework.status import unschedulable
from gangsched_framework.testing import make_node, make_pod, make_pod_group, make_pods

GANG = [make_pod_group("j").min_count(2).obj(), *make_pods(2, "j").requests(cpu=1).in_group("j").obj()]
KUBE = {"filter": lambda self, state, pod, node: unschedulable("over budget")}
VOLCANO = {"on_session_open": lambda self, session: session.add_predicate(lambda *_: unschedulable("over budget"))}


@pytest.mark.parametrize(
    ("category", "cause"), [("quota", "queue"), ("order", "queue"), ("capacity", "capacity"), ("other", "constraint")]
)
@pytest.mark.parametrize(
    ("methods", "objects"),
    [
        (KUBE, [make_pod("j").requests(cpu=1).obj()]),
        (KUBE, GANG),
        (VOLCANO, [make_pod("j").scheduler("volcano").requests(cpu=1).obj()]),
    ],
    ids=["pod", "gang", "volcano"],
)
def test_the_cause_follows_the_category(methods, objects, category, cause):
    engine = Engine(plugins=[type("Budget", (), {"refusal_category": category, **methods})])
    engine.apply(make_node("n").capacity(cpu=4, pods=9).obj(), *objects)
    engine.run()
    answer = engine.why("j")
    assert answer.cause == cause
    assert "over budget" in answer.summary


def refusing(scheduler, words, category="other"):
    """A plugin that refuses every node with these words."""
    methods = {"filter": lambda self, state, pod, node: unschedulable(words)}
    if scheduler == "volcano":
        methods = {"on_session_open": lambda self, session: session.add_predicate(lambda *_: unschedulable(words))}
    return type("Licenses", (), {"refusal_category": category, **methods})


@pytest.mark.parametrize("scheduler", ["default-scheduler", "volcano"])
@pytest.mark.parametrize(
    ("words", "category", "cause"),
    [
        ("Insufficient licenses", "other", "constraint"),
        ("Insufficient cpu", "quota", "queue"),
        ("Too many pods", "other", "constraint"),
    ],
)
def test_a_plugin_that_uses_the_words_of_a_built_in_one_keeps_its_cause_and_its_count(
    scheduler, words, category, cause
):
    engine = Engine(plugins=[refusing(scheduler, words, category)])
    roomy = [make_node(name).capacity(cpu=4, pods=9).obj() for name in "ab"]
    too_small = make_node("c").capacity(cpu=1, pods=9).obj()
    engine.apply(roomy, too_small, make_pod("j").scheduler(scheduler).requests(cpu=2).obj())
    engine.run()
    answer = engine.why("j")
    assert (answer.cause, answer.summary) == (cause, f"needs 1 pod of 2 CPUs; 0 fit. For j, on 2 nodes: {words}.")


def test_a_pre_filter_that_leaves_only_full_nodes_decides_the_cause():
    class Budget:
        refusal_category = "quota"

        def pre_filter(self, state, pod, nodes):
            return frozenset({"small"}), None

    engine = Engine(plugins=[Budget])
    engine.apply(make_node("small").capacity(cpu=1, pods=9).obj(), make_node("large").capacity(cpu=4, pods=9).obj())
    engine.apply(make_pod("j").requests(cpu=2).obj())
    assert engine.why("j").cause == "queue"
