"""``why``, ``whatif`` and the warnings on trees that need only some of their children."""

import pytest
from attrs import evolve

from gangsched import Engine
from gangsched_framework.api import unresolvable
from gangsched_framework.objects import QUEUE_NAME, Pod, Queue
from gangsched_framework.testing import make_pod
from tests import kueue_manifests
from tests.tree_builders import gang, node, pod, tree, with_pods

BUSY = pod("busy", 8).node("n").obj()


def engine_with(*objects, **options):
    engine = Engine(**options)
    engine.apply(*objects)
    engine.run()
    return engine


def bare(objects):
    """The same pods without a controller."""
    return [
        evolve(make_pod(each.name).in_group(each.group_name).obj(), spec=each.spec) if isinstance(each, Pod) else each
        for each in objects
    ]


class NoLicence:
    def pre_filter(self, state, pod, nodes):
        return None, unresolvable("no licence") if pod.name == "a-licensed-0" else None


@pytest.mark.quick(only=["never3"])
@pytest.mark.parametrize(
    "never", [gang("a", 1, model="next"), gang("a", 9), gang("a", 1, topology="rack"), gang("a-licensed", 1)]
)
def test_why_passes_over_a_child_that_can_never_fit(never):
    nodes = [node("n"), node("m"), BUSY, pod("also-busy", 8).node("m").obj()]
    answer = engine_with(nodes, tree("t", 1, never, gang("b", 8, 8)), plugins=[NoLicence]).why("t")
    assert (answer.cause, answer.failed_group) == ("capacity", "podgroup/default/b")
    assert answer.summary.startswith("needs 2 pods of 8 GPUs")


def test_if_no_child_can_ever_fit_the_smallest_is_blamed():
    answer = engine_with(node("n"), tree("t", 1, gang("a", 9), gang("b", 1, model="next"))).why("t")
    assert (answer.cause, answer.failed_group) == ("constraint", "podgroup/default/b")


def test_an_optional_child_that_takes_the_room_of_the_needed_ones_is_named():
    engine = engine_with(node("n"), tree("t", 2, gang("a", 3, 3), gang("b", 4), gang("c", 4)))
    answer = engine.why("t")
    assert "which would fit, but the scheduler first places a-0" in answer.summary
    assert any("childOrder: name" in line for line in answer.details)
    (remedy,) = (each for each in answer.remedies if "childOrder: smallest" in each.text)
    remedy.apply(engine)
    engine.run()
    assert sorted(engine.bindings) == ["default/b-0", "default/c-0"]


def role(name, replicas):
    """It needs one of its replicas, each of which fills two nodes."""
    return tree(name, 1, *(gang(f"{name}-{at}", 8, 8) for at in range(replicas)))


def test_a_spare_replica_is_named_and_not_the_gang_whose_room_it_takes():
    nodes = [node(f"n{at}") for at in range(5)]
    answer = engine_with(nodes, tree("t", 2, role("decode", 2), role("prefill", 1))).why("t")
    assert answer.summary == (
        "needs 4 pods of 8 GPUs, which would fit, but the scheduler first places decode-1-1, which it can do without, "
        "and leaves no node for prefill-0-1."
    )
    assert any("childOrder: name" in line for line in answer.details)


def test_no_order_is_advised_if_each_role_has_a_spare_replica():
    nodes = [node(f"n{at}") for at in range(5)]
    answer = engine_with(nodes, tree("t", 2, role("decode", 2), role("prefill", 2))).why("t")
    (line,) = (line for line in answer.details if "childOrder" in line)
    assert line.endswith("and takes no choice back.")
    assert not any("childOrder" in remedy.text for remedy in answer.remedies)


def test_no_order_is_blamed_if_the_needed_children_do_not_fit():
    answer = engine_with(node("n"), tree("t", 2, gang("a", 6), gang("b", 5), gang("c", 5))).why("t")
    assert "childOrder" not in str(answer)


@pytest.mark.parametrize(
    ("job", "is_broken"),
    [
        (bare(gang("t", 8, 8)), True),
        (bare(tree("t", 2, gang("a", 8), gang("b", 8))), True),
        (bare(tree("t", 1, gang("a", 8), gang("b", 8))), False),
        (gang("t", 8, 8), False),
    ],
)
def test_a_job_that_an_eviction_leaves_below_its_minimum_for_good_has_failed(job, is_broken):
    engine = engine_with(node("n1"), node("n2"), node("n3"), job)
    assert bool(engine.whatif(drain=["n1"], fail_on=["failed"]).document()["failOn"]["failed"]) == is_broken
    engine.evict(min(engine.bindings))
    engine.run()
    answer = engine.fork().why("t")
    assert (answer.state, answer.cause) == (("partly running", "quorum") if is_broken else ("running", None))
    assert [each.cause for each in engine.why()] == ["quorum"] * is_broken


@pytest.mark.parametrize("minimum", [1, 2])
def test_fit_says_if_one_more_copy_would_start_in_part(minimum):
    fit = engine_with(node("n")).whatif(fit=bare(tree("t", minimum, gang("a", 8), gang("b", 8)))).document()["fit"]
    assert (fit["copies"], "would still start, with 1 of its 2 pods" in fit["summary"]) == (0, minimum == 1)


def test_the_shares_name_a_fair_order_that_sets_no_limit():
    assert engine_with(node("n"), policy="drf").shares().policy == "QueueDRF, Priority, DRF (Proportion measures)"


def test_volcano_warns_that_the_gangs_of_a_tree_leave_its_queue():
    root, *rest = with_pods(tree("t", 1, gang("a", 4), gang("b", 4)), scheduler_name="volcano")
    (warning,) = engine_with(node("n"), Queue("q"), evolve(root, annotations={QUEUE_NAME: "q"}), rest).surprises
    assert "goes to queue default, so the limits of queue q do not apply" in warning


@pytest.mark.parametrize("minimum", [1, 2])
def test_kueue_warns_that_it_asks_quota_for_optional_children(minimum):
    engine = engine_with(node("n"), tree("t", minimum, gang("a", 8), gang("b", 8)), policy="kueue")
    assert any("including the optional ones" in each for each in engine.warnings) == (minimum == 1)


@pytest.mark.parametrize("minimum", [1, 2])
def test_kueue_warns_that_it_admits_the_needed_parts_of_a_tree_apart(minimum):
    job = with_pods(bare(tree("t", minimum, gang("a", 8), gang("b", 8))), labels={"kueue.x-k8s.io/queue-name": "q"})
    engine = kueue_manifests.cluster(kueue_manifests.queue("q", {"a": 8}), job)
    assert any("as a Workload of its own" in each for each in engine.warnings) == (minimum == 2)
