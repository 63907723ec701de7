"""What becomes of a PodGroup when its workload ends."""

import pytest

from gangsched import Engine
from tests.scheduler.host.running import HIGH, lasting, places, ran, then
from tests.scheduler.why.manifests import GPU, VOLCANO, conf, job, node, obj, queue, template, vcjob
from tests.training_manifests import kubeflow, role

EACH = template(2, schedulerName="volcano")
IN_TEAM = {"schedulingPolicy": {"queue": "team"}}
ENDS = {
    "PyTorchJob": ({"Master": role(1, EACH), "Worker": role(2, EACH, restartPolicy="Never")}, "fail", "j-worker-0"),
    "TFJob": ({"Worker": role(1, EACH), "PS": role(2, EACH)}, "finish", "j-worker-0"),
    "MPIJob": ({"Launcher": role(1, EACH), "Worker": role(2, EACH)}, "finish", "j-launcher"),
}


def ended(kind, actions="enqueue, allocate"):
    """The job has ended, and two of its pods hold 4 of the node's 16 GPUs. Its queue may use 6."""
    roles, call, name = ENDS[kind]
    team = queue("team", capability={GPU: 6})
    engine = ran(node("n", 16), HIGH, team, kubeflow(kind, roles, **IN_TEAM), config=conf(actions))
    getattr(engine, call)(name)
    engine.run()
    return engine


def running(engine, prefix):
    return sum(name.startswith(prefix) and bool(node_name) for name, node_name in places(engine).items())


@pytest.mark.quick(only=["PyTorchJob-3"])
@pytest.mark.parametrize(("kind", "next_pods"), [("PyTorchJob", 3), ("TFJob", 3), ("MPIJob", 0)])
def test_an_ended_jobs_pods_keep_their_nodes_but_leave_their_queue(kind, next_pods, tmp_path):
    """mpi-operator keeps the group, so its workers stay in the queue."""
    engine = ended(kind)
    engine.save(tmp_path / "saved")
    for each in (engine.fork(), Engine.load(tmp_path / "saved"), engine):
        then(each, vcjob("next", 3, EACH, queue="team"))
        assert (running(each, "j-"), running(each, "next")) == (2, next_pods)
        assert not [warning for warning in each.warnings if "is deleted" in warning]


def test_nobody_preempts_the_pods_that_have_left_their_queue():
    engine = ended("PyTorchJob", actions="allocate, preempt, reclaim")
    then(engine, vcjob("urgent", 8, EACH, priorityClassName="high"))
    assert (running(engine, "j-"), running(engine, "urgent")) == (2, 0)


# --- a group that the user has written --------------------------------------------------------------------------------


def job_in_group(name):
    member = template(2, meta={"annotations": {"scheduling.k8s.io/group-name": "mine"}}, schedulerName="volcano")
    return job(name, 2, member, scheduling=None, backoffLimit=0)


def after_failure(meta=None, **spec):
    group = obj(VOLCANO, "PodGroup", "mine", meta, spec={"minMember": 2, **spec})
    engine = ran(node("n"), group, job_in_group("first"), config=conf())
    engine.evict(min(places(engine)))
    assert engine.job_state("job/first") == "failed"
    return engine


def test_a_failed_job_leaves_a_hand_written_group_to_the_next_job():
    assert running(then(after_failure(), job_in_group("second")), "second") == 2


@pytest.mark.parametrize("fields", [{"minResources": {GPU: 4}}, {"meta": lasting(60)}], ids=["reserves", "is a job"])
def test_a_group_that_would_reserve_room_or_is_a_job_itself_goes(fields):
    assert list(after_failure(**fields).core.world.forest.groups()) == []
