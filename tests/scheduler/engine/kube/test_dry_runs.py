"""A dry run tells what the next cycle will do, and leaves no mark on that cycle."""

import pytest
from attrs import evolve

from gangsched import Engine, Scheduler
from gangsched.engine.inspection import Inspector
from tests.scheduler.engine.kube.cycles.harness import Cluster, leaf, node, pod, pods
from tests.scheduler.engine.kube.cycles.test_walk_steps import WITHOUT_PLACEMENTS
from tests.scheduler.engine.kube.test_permit_wait import cluster, held, waiting

SAMPLING = {
    "apiVersion": "kubescheduler.config.k8s.io/v1",
    "kind": "KubeSchedulerConfiguration",
    "percentageOfNodesToScore": 1,
}
MORE_THAN_A_SAMPLE = 102
DRY_RUNS = [Scheduler.evaluate, Scheduler.rehearse]
FULL_NODE = [node("n", cpu=2), pod("low", cpu=2, on="n")]
JOBS = {
    "a pod that fits": [pod("p"), node("n")],
    "a pod that preempts": [pod("p", priority=5), *FULL_NODE],
    "a gang that fits": [leaf("g", 2), *pods("g", 2), node("n")],
    "a gang that preempts": [leaf("g", 2, priority=5), *pods("g", 2, priority=5), *FULL_NODE],
    "a gang with a terminating pod": [
        leaf("g", 1),
        pod("g-0", "g"),
        evolve(pod("g-1", "g"), deletion_timestamp=1),
        node("n"),
    ],
}


def engine_with(objects, **options):
    engine = Engine(**options)
    engine.apply(objects)
    return engine


@pytest.mark.quick(every=1)
@pytest.mark.parametrize("tracing", [False, True])
@pytest.mark.parametrize("objects", JOBS.values(), ids=JOBS)
def test_the_next_cycle_is_the_same_after_dry_runs(objects, tracing):
    asked, untouched = (engine_with(objects, tracing=tracing) for _ in range(2))
    for dry_run in (*DRY_RUNS, Scheduler.evaluate):  # a rehearsal takes the steps that an evaluation has left
        dry_run(asked.core, asked.core.peek())
        asked.core._check()
    report, expected = asked.step(), untouched.step()
    assert (report.decisions, report.trace) == (expected.decisions, expected.trace)


@pytest.mark.parametrize("objects", JOBS.values(), ids=JOBS)
def test_a_rehearsal_has_the_steps_of_the_next_cycle(objects):
    core = Cluster(objects).core
    rehearsed = core.rehearse(core.peek())
    _pop, *steps = core.step().trace
    assert list(rehearsed) == steps


def test_dry_runs_do_not_move_the_sample_of_nodes():
    nodes = [node(f"n{at:03}") for at in range(MORE_THAN_A_SAMPLE)]
    engine = engine_with([*nodes, pod("p")], config=SAMPLING)
    for dry_run in DRY_RUNS:
        dry_run(engine.core, engine.core.peek())
    assert engine.step().pods["default/p"].node == "n000"


@pytest.mark.parametrize("dry_run", DRY_RUNS)
def test_a_plugin_can_allow_a_waiting_pod_after_a_dry_run(dry_run):
    engine = cluster(held().obj())
    engine.apply(pod("other"))
    dry_run(engine.core, pod("other").entity_key)
    waiting(engine)["p"].allow("Hold")
    engine.run_ready()
    assert "default/p" in engine.bindings


def test_an_evaluation_says_that_a_failed_gang_keeps_no_pod():
    result = Cluster(node("n", cpu=1), leaf("g", 2), pods("g", 2), gates=WITHOUT_PLACEMENTS).core.evaluate(
        leaf("g").key
    )
    assert (len(result.found()), result.any_scheduled) == (1, False)


def test_a_watcher_is_called_before_each_choice_and_gets_its_outcome():
    core, seen = Cluster(node("n"), leaf("g", 2), pods("g", 2)).core, []

    def at_choice(info, placement):
        seen.append(info.pod.name)
        return (lambda outcome: seen.append(outcome.node)) if info.pod.name == "g-0" else None

    Inspector(core).try_popped(core.pop().entity, at_choice)
    assert seen == ["g-0", "n", "g-1"]


@pytest.mark.parametrize(("ranking", "chosen"), [(["gone", "2", "1"], "b"), (["gone"], "a")])
def test_a_ranked_group_is_tried_in_its_best_domain_that_exists(ranking, chosen):
    group = leaf("g", 1, topology="rack")
    core = Cluster(node("a", rack="1"), node("b", rack="2"), group, pods("g", 1)).core
    result = Inspector(core).try_in_domains(group.key, {group.key: ranking})
    assert [each.node for each in result.placed()] == [chosen]
