"""A Volcano gang never forms if it needs pods that its controller creates only after the others have their nodes."""

import pytest

from gangsched import Engine
from tests.scheduler.host.running import ran
from tests.scheduler.why.manifests import conf, template, with_meta
from tests.training_manifests import (
    EXCLUSIVE_GROUPS,
    EXCLUSIVE_JOBS,
    after,
    job_set,
    kubeflow,
    leader_worker_set,
    racks,
    replicated,
    role,
    train_job,
)

EACH = template(1, schedulerName="volcano")
NODES = racks(a=1)


def exclusive_job(minimum):
    step = replicated("w", 3, EACH)
    step["template"]["metadata"] = {"annotations": {"scheduling.volcano.sh/group-min-member": str(minimum)}}
    return [job_set(step, annotations=EXCLUSIVE_JOBS)]


def mpi_job(**run_policy):
    roles = {"Launcher": role(1, EACH), "Worker": role(2, EACH)}
    return [kubeflow("MPIJob", roles, spec={"launcherCreationPolicy": "WaitForWorkersReady"}, **run_policy)]


STEPS = job_set(replicated("first", 1, EACH), replicated("node", 2, EACH, dependsOn=after("first", "Complete")))
ASSUMED = {"lws/j": [leader_worker_set(EACH, EACH, annotations=EXCLUSIVE_GROUPS)], "mpijob/j": mpi_job()}
WORKLOADS = {**ASSUMED, "jobset/j": exclusive_job(3), "trainjob/j": train_job(STEPS, podGroupPolicy={"volcano": {}})}


@pytest.mark.parametrize("name", WORKLOADS)
def test_a_stated_gang_waits_for_ever(name, tmp_path):
    engine = ran(*NODES, *WORKLOADS[name], config=conf(), operator_gangs="always")
    engine.save(tmp_path / "saved")
    for each in (engine, engine.fork(), Engine.load(tmp_path / "saved")):
        each.run_until("1h")
        assert each.bindings == {}
    assert "while their gang waits for this pod" in str(engine.why(name))
    assert not [warning for warning in engine.warnings if "no effect" in warning]


@pytest.mark.parametrize("name", WORKLOADS)
def test_without_the_plugin_gang_the_later_pods_follow_the_first(name):
    config = {"actions": "enqueue, allocate", "tiers": [{"plugins": [{"name": "predicates"}]}]}
    assert len(ran(*NODES, *WORKLOADS[name], config=config, operator_gangs="always").bindings) == 3


@pytest.mark.parametrize("name", ASSUMED)
def test_an_assumed_gang_runs_with_a_warning(name):
    engine = ran(*NODES, *ASSUMED[name], config=conf())
    assert len(engine.bindings) == 3
    assert any("the gang needs pods that come later" in warning for warning in engine.warnings)


CURED = {
    "LeaderReady": [leader_worker_set(EACH, EACH, annotations=EXCLUSIVE_GROUPS, startupPolicy="LeaderReady")],
    "a minimum of 1": exclusive_job(1),
    "no exclusive topology": [with_meta(exclusive_job(3)[0], annotations={})],
    "no minimum": [job_set(replicated("w", 3, EACH), annotations=EXCLUSIVE_JOBS)],
    "no order": train_job(job_set(replicated("a", 1, EACH), replicated("b", 2, EACH)), podGroupPolicy={"volcano": {}}),
    "minAvailable": mpi_job(schedulingPolicy={"minAvailable": 2}),
    "no WaitForWorkersReady": [kubeflow("MPIJob", {"Launcher": role(1, EACH), "Worker": role(2, EACH)})],
}


def test_a_train_job_starts_without_the_policy():
    assert len(ran(*NODES, *train_job(STEPS), config=conf()).bindings) == 3


@pytest.mark.parametrize("cure", CURED)
def test_a_gang_whose_first_pods_make_its_minimum_starts(cure):
    manifests = CURED[cure]
    assert len(ran(*NODES, *manifests, config=conf(), operator_gangs="always").bindings) == 3
