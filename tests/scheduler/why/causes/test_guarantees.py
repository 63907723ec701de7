"""Another queue's guarantee keeps a job from idle nodes, in the kube cycle as in Volcano's sessions."""

import pytest

from gangsched_framework.objects import QUEUE_NAME
from tests.scheduler.why.causes.test_queue_limits import FAIR, TREE, guaranteed, job, limited
from tests.scheduler.why.manifests import GPU, loaded, node, queue, with_meta
from tests.scheduler.why.readings import composite, gang, lines, profile
from tests.scheduler.why.situations import starts_with

NODES = node("n1"), node("n2")
CAPACITY = profile(plugins={"queueSort": {"enabled": [{"name": "Capacity"}]}})
HIERARCHY = profile(
    plugins={"queueSort": {"enabled": [{"name": "Capacity"}]}},
    pluginConfig=[{"name": "Capacity", "args": {"hierarchical": True}}],
)
FLAT = guaranteed("research", 8), queue("batch")
TOP = limited("root", 16), guaranteed("research", 8, parent="root")
NESTED = *TOP, queue("org", parent="root"), queue("batch", parent="org")
RESERVED = "These amounts are guaranteed to other queues, even when unused: 8 GPUs to queue research."


def queued(root, *others, to="batch"):
    return [with_meta(root, annotations={QUEUE_NAME: to}), *others]


GANG = queued(*gang(4, 4, 4, name="j"))
TWO_OF_THREE = queued(composite("j", 2), *(each for name in "abc" for each in gang(6, name=name, parent="j")))
GROWING = queued(*gang(4, 4, 4, name="j", minimum=2))


@pytest.mark.quick(only=["proportion"])
@pytest.mark.parametrize(
    ("config", "queues", "manifests"),
    [
        (FAIR, FLAT, GANG),
        (FAIR, FLAT, TWO_OF_THREE),
        (FAIR, FLAT, GROWING),
        (CAPACITY, FLAT, GANG),
        (HIERARCHY, NESTED, GANG),
        (TREE, NESTED, job("j", "batch", 4, 4, 4)),
    ],
    ids=["proportion", "tree", "growth", "capacity", "hierarchy", "hierarchy in sessions"],
)
def test_the_guarantee_is_named_and_lowering_it_starts_the_job(config, queues, manifests):
    engine = loaded(*NODES, *queues, *manifests, config=config)
    answer = engine.why("j")
    assert answer.cause == "queue"
    assert answer.summary.endswith(f"above its realCapability limit of 8. {RESERVED}")
    assert answer.remedies[0].text == "lower the guarantee of queue research to 4 GPUs"
    answer.remedies[0].apply(engine)
    engine.run()
    assert sum(engine.core.pod(key).incoming.requested.get(GPU) for key in engine.bindings) == 12


def test_no_guarantee_is_blamed_if_the_weights_hold_the_job():
    rival = queued(*gang(8, 8, name="rival"), to="heavy")
    running = queued(*gang(4, name="earlier"))
    queues = guaranteed("research", 2), queue("batch"), queue("heavy", weight=3)
    engine = loaded(*NODES, *queues, *running, config=FAIR)
    engine.run()
    engine.apply([*rival, *queued(*gang(8, name="j"))])
    answer = next(each for each in engine.why() if each.job == "podgroup/default/j")
    assert "would exceed deserved" in answer.summary
    assert "guaranteed" not in " ".join(lines(answer))


def test_a_guarantee_outside_an_ancestor_with_a_lower_capability_is_not_blamed():
    inside = limited("org", 6, parent="root"), queue("batch", parent="org"), guaranteed("lab", 4, parent="org")
    engine = loaded(*NODES, *TOP, *inside, *queued(*gang(4, name="j")), config=HIERARCHY)
    answer = engine.why("j")
    assert answer.summary.endswith("guaranteed to other queues, even when unused: 4 GPUs to queue lab.")
    assert starts_with(engine, answer.remedies[0], "j")
