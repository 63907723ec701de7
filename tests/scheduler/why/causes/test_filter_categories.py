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
