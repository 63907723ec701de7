"""``make_queue`` and ``in_queue``."""

from collections import Counter

import pytest

from gangsched import Engine, GangschedError
from gangsched_framework.objects import Queue
from gangsched_framework.testing import make_composite_pod_group, make_node, make_pod_group, make_pods, make_queue

TEAM = make_queue("team")


def loose_pods(name, queue):
    return make_pods(16, name).requests(gpu=1).in_queue(queue).obj()


def gang(name, queue):
    pods = make_pods(16, name).requests(gpu=1).in_group(name)
    return [make_pod_group(name).min_count(1).in_queue(queue).obj(), pods.obj()]


def tree(name, queue):
    root = make_composite_pod_group(name).min_group_count(1).in_queue(queue).obj()
    pods = make_pods(16, name).requests(gpu=1).in_group(name)
    return [root, make_pod_group(name).parent(root).min_count(1).obj(), pods.obj()]


@pytest.mark.parametrize("job", [loose_pods, gang, tree])
@pytest.mark.parametrize(
    ("policy", "team", "gpus"),
    [
        ("drf", TEAM.weight(3), 12),
        ("proportion", TEAM.guarantee(gpu=12), 12),
        ("proportion", TEAM.capability(gpu=3), 3),
    ],
)
def test_a_built_queue_gets_its_share(job, policy, team, gpus):
    engine = Engine(policy=policy)
    engine.apply(make_node("n").capacity(gpu=16, pods=110).obj(), team.obj(), make_queue("other").obj())
    engine.apply(job("team", team.obj()), job("other", "other"))
    engine.run()
    assert Counter(pod.partition("-")[0] for pod in engine.bindings)["default/team"] == gpus


def test_the_fields_of_a_child_queue():
    queue = make_queue("child").parent(TEAM.obj()).priority(2).deserved(cpu="500m", pods=3).obj()
    assert (queue.parent, queue.priority, queue.deserved) == ("team", 2, {"cpu": 5 * 10**8, "pods": 3 * 10**9})


@pytest.mark.parametrize("given", [("root/lab/team", "1/2/3"), ("lab/team", "2/3")])
def test_a_hierarchy_starts_at_the_root(given):
    annotations = TEAM.hierarchy(*given).obj().annotations
    assert annotations == {"volcano.sh/hierarchy": "root/lab/team", "volcano.sh/hierarchy-weights": "1/2/3"}


@pytest.mark.parametrize(
    ("mistake", "message"),
    [
        (lambda: TEAM.weight(0), "at least 1"),
        (lambda: TEAM.weight(1.5), "^weight: found 1.5"),
        (lambda: TEAM.capability(gpus=4), "found resource 'gpus'"),
        (lambda: TEAM.guarantee(gpu=8).capability(gpu=4).obj(), "gpu of guarantee exceeds that of capability"),
        (lambda: TEAM.hierarchy("root//team", "1/1/1"), "names with / between them"),
        (lambda: TEAM.hierarchy("root/team", "1"), "for each level"),
        (lambda: TEAM.hierarchy("root/team", "1/0"), "a positive number"),
        (lambda: make_pods(1).in_queue(TEAM), r"forget \.obj\(\)"),
    ],
)
def test_a_mistake_is_named(mistake, message):
    with pytest.raises(GangschedError, match=message):
        mistake()


def engine_with_text(policy, field):
    engine = Engine(policy=policy)
    engine.apply(make_node("n").capacity(gpu=16, pods=110).obj(), Queue("team", **{field: {"nvidia.com/gpu": "4"}}))
    engine.apply(gang("team", "team"))
    engine.run()
    return engine


@pytest.mark.parametrize("field", ["capability", "guarantee"])
@pytest.mark.parametrize("policy", ["proportion", "volcano", "kueue"])
def test_text_in_the_class_gets_an_error_that_names_the_builder(policy, field):
    with pytest.raises(GangschedError, match=r"found the text '4'.*nano-units.*make_queue"):
        engine_with_text(policy, field)


def test_text_that_the_policy_never_reads_breaks_no_program_and_no_checkpoint(tmp_path):
    engine_with_text("fifo", "capability").save(tmp_path / "saved")
    assert len(Engine.load(tmp_path / "saved").bindings) == 16


@pytest.mark.parametrize("policy", ["proportion", "volcano", "kueue"])
def test_the_error_for_text_names_the_queue_and_leaves_the_engine_usable(policy):
    engine = Engine(policy=policy)
    engine.apply(make_node("n").capacity(memory="64Gi", pods=110).obj())
    with pytest.raises(GangschedError, match="Queue/team: capability: memory: found the text"):
        engine.apply(Queue("team", capability={"memory": "8Gi"}))
    engine.apply(make_node("n").capacity(gpu=16, pods=110).obj(), Queue("team"), gang("team", "team"))
    engine.run()
    assert engine.bindings


@pytest.mark.parametrize("field", ["capability", "guarantee"])
@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize(("policy", "resource"), [("kueue", "cpu"), ("kueue", "gpu"), ("proportion", "gpu")])
def test_text_for_a_resource_that_is_not_counted_only_gets_a_warning(policy, resource, field):
    engine = Engine(policy=policy)
    engine.apply(make_node("n").capacity(gpu=16, pods=110).obj(), Queue("team", **{field: {resource: "4"}}))
    engine.apply(gang("team", "team"))
    engine.run()
    assert len(engine.bindings) == 16
    assert any("which is no number" in text for text in engine.warnings)


@pytest.mark.parametrize("weights", [[1, 2, 3], (1, 2, 3)])
def test_the_weights_of_a_hierarchy_may_be_numbers(weights):
    queue = make_queue("b").hierarchy("root/a/b", weights).obj()
    assert queue.annotations["volcano.sh/hierarchy-weights"] == "1/2/3"
