"""A built pod replaces the pod of its name, whether by a slip or as a correction."""

import pytest
from attrs import evolve

from gangsched import Engine
from gangsched_framework.objects import PodStatus
from gangsched_framework.testing import make_composite_pod_group, make_pod_group, make_pods, make_queue
from tests.scheduler.why.manifests import node

WARNING = (
    "Pod/default/pod-0: it replaces a pod of the same name in another group or queue; if both should exist, give each "
    'set of pods its own prefix, as in make_pods(2, "train")'
)
PODS = make_pods(2).requests(gpu=1)
IN_A, IN_B = (PODS.in_group(name).obj() for name in "ab")
OF_X, OF_Y = (PODS.in_queue(name).obj() for name in "xy")
NAMED = make_pods(2, "train").requests(gpu=1)
MIRRORED = [evolve(pod, uid=f"4f2a-{pod.name}") for pod in IN_A]
SUCCEEDED = [pod.with_status(PodStatus(phase="Succeeded")) for pod in IN_A]


def after(*requests):
    engine = Engine(policy="drf")
    engine.apply(node("n"), [make_queue(name).obj() for name in "xy"])
    engine.apply(make_pod_group(name).min_count(2).in_queue("x").obj() for name in "ab")
    for request in requests:
        engine.apply(request)
        engine.run()
    return len(engine.bindings), list(engine.warnings)


@pytest.mark.parametrize(
    "requests", [[OF_X + OF_Y], [IN_A + IN_B], [[IN_A, node("m"), IN_B]], [IN_A, IN_B], [IN_A, OF_X], [OF_X, OF_Y]]
)
def test_pods_that_take_the_names_of_another_job_get_one_warning(requests):
    assert after(*requests) == (2, [WARNING])


def test_the_advised_prefix_gives_both_jobs_their_pods():
    assert after(OF_X + make_pods(2, "train").requests(gpu=1).in_queue("y").obj()) == (4, [])


def test_a_rebuilt_running_pod_gets_one_warning():
    _, (warning,) = after(IN_A, IN_A)
    assert warning.startswith("Pod/default/pod-0: it replaces a running pod of the same name")


def test_the_advised_copy_keeps_its_node_and_the_advised_deletion_restarts_in_silence():
    engine = Engine(policy="drf")
    engine.apply(node("n"), [make_queue(name).obj() for name in "xy"], OF_X)
    engine.run()
    engine.apply([evolve(pod, annotations=OF_Y[0].annotations) for pod in engine.cluster.pods.values()])
    assert (len(engine.bindings), engine.warnings) == (2, [])
    engine.delete(OF_X)
    engine.apply(OF_X)
    assert (len(engine.bindings), engine.warnings) == (0, [])


DELIBERATE = {
    "an override": [IN_A + IN_A],
    "an override that names the queue": [IN_A + PODS.in_group("a").in_queue("x").obj()],
    "a later override on the same node": [IN_A, PODS.in_group("a").node("n").obj()],
    "a corrected group": [PODS.in_group("missing").obj(), IN_A],
    "a later move to another queue": [NAMED.in_queue("x").gate("hold").obj(), NAMED.in_queue("y").obj()],
    "a corrected queue": [PODS.in_queue("missing").obj(), OF_Y],
    "a restart after an end in the same call": [IN_A, SUCCEEDED + IN_A],
    "a cluster's pods that are still pending there": [MIRRORED, MIRRORED],
    "a finished pod's name": [IN_A, SUCCEEDED, IN_B],
    "a name that the same call frees": [IN_A, SUCCEEDED + IN_B],
    "a new uid": [IN_A, [evolve(pod, uid=f"{pod.uid}+") for pod in IN_B]],
}


@pytest.mark.parametrize("case", DELIBERATE)
def test_a_deliberate_replacement_gets_no_warning(case):
    assert after(*DELIBERATE[case]) == (2, [])


@pytest.mark.parametrize("policy", ["kube", "fifo", "drf"])
@pytest.mark.parametrize("in_tree", [False, True])
@pytest.mark.parametrize("written", ["trian", "other"])
def test_a_corrected_group_starts_the_gang_as_a_new_pod_would(policy, in_tree, written):
    engine, group = Engine(policy=policy), make_pod_group("train").min_count(2)
    engine.apply(node("n"), node("m"), make_pod_group("other").min_count(3).obj())
    if in_tree:
        engine.apply(make_composite_pod_group("root").min_group_count(1).obj())
        engine.apply(make_pod_group("spare").min_count(1).parent("root").obj())
        group = group.parent("root")
    first, second = PODS.in_group("train").obj()
    stray = PODS.in_group(written).obj()[1]
    engine.apply(group.obj(), first, stray)
    engine.run()
    recreated = engine.fork()
    recreated.delete(stray)
    for each in (engine, recreated):
        each.apply(second)
        each.run()
    assert len(engine.bindings) == 2
    assert (engine.bindings, engine.now) == (recreated.bindings, recreated.now)
