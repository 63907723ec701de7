"""On a node that does not answer, an evicted pod stays terminating, so some controllers create no replacement."""

from pathlib import Path

import pytest

from gangsched import Engine, replay_trace
from tests import kueue_manifests as kueue
from tests.dump_manifests import dumped
from tests.pool_manifests import pool
from tests.scheduler.host.running import app, at, lasting, places, ran, then
from tests.scheduler.why import manifests
from tests.scheduler.why.manifests import job, template, vcjob, with_meta
from tests.training_manifests import job_set, kubeflow, leader_worker_set, replicated, role, train_job

OUT_OF_SERVICE = {"key": "node.kubernetes.io/out-of-service", "value": "nodeshutdown", "effect": "NoExecute"}
IGNORE_DISRUPTIONS = {"rules": [{"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget"}]}]}
DATABASE = app("StatefulSet", "j")


def node(name, ready="True", **spec):
    manifest = manifests.node(name, **spec)
    manifest["status"]["conditions"] = [{"type": "Ready", "status": ready}]
    return manifest


SILENT = node("a", "Unknown")


def training(policy="OnFailure", pods=1):
    return kubeflow("PyTorchJob", {"Worker": role(pods, template(), restartPolicy=policy)})


def plain_job(**spec):
    return job("j", 1, scheduling=None, **spec)


def jobs_in_set(**spec):
    return job_set(replicated("w", 1, template(), job=spec))


def beside_a_free_node(*workload, **options):
    """The workload runs on the node a, and b is free."""
    return then(ran(node("a"), *workload, **options), node("b"))


def after_silence(*workload, **options):
    return then(beside_a_free_node(*workload, **options), SILENT)


def nodes_of(engine):
    return sorted(places(engine).values())


WAITING = {
    "StatefulSet": [DATABASE],
    "PyTorchJob": [training()],
    "Volcano Job": [vcjob("j", 1)],
    "LeaderWorkerSet": [leader_worker_set(template(), template(), size=1)],
    "Job with podFailurePolicy": [plain_job(podFailurePolicy=IGNORE_DISRUPTIONS)],
    "Job with podReplacementPolicy": [plain_job(podReplacementPolicy="Failed")],
    "JobSet of such Jobs": [jobs_in_set(podReplacementPolicy="Failed")],
    "TrainJob of such Jobs": train_job(jobs_in_set(podReplacementPolicy="Failed")),
}
MOVING_ON = {
    "Deployment": app("Deployment", "j"),
    "Job": plain_job(),
    "indexed Job": plain_job(completionMode="Indexed"),
    "JobSet": jobs_in_set(),
}


@pytest.mark.quick(only=["Job with podFailurePolicy"])
@pytest.mark.parametrize("workload", WAITING.values(), ids=WAITING)
def test_a_controller_that_waits_replaces_the_pod_only_when_the_node_is_deleted(workload):
    engine = at(after_silence(*workload), 3600)
    assert [(pod.node_name, pod.deleting) for pod in engine.cluster.pods.values()] == [("a", True)]
    engine.delete("node/a")
    engine.run()
    assert nodes_of(engine) == ["b"]


@pytest.mark.parametrize("workload", MOVING_ON.values(), ids=MOVING_ON)
def test_other_controllers_replace_it_after_five_minutes(workload):
    engine = after_silence(workload)
    assert (nodes_of(engine), engine.now) == (["b"], 300 * 10**9)


def test_a_node_that_says_it_is_not_ready_confirms_the_end():
    assert nodes_of(then(beside_a_free_node(DATABASE), node("a", "False"))) == ["b"]


@pytest.mark.parametrize(
    "update", [node("a", unschedulable=True), node("a", "False"), node("a", "Unknown", taints=[OUT_OF_SERVICE])]
)
def test_an_answer_or_the_taint_out_of_service_ends_the_wait(update, tmp_path):
    engine = after_silence(DATABASE)
    engine.save(tmp_path / "saved")
    for each in (engine.fork(), Engine.load(tmp_path / "saved"), engine):
        assert nodes_of(then(each, node("a", "Unknown", labels={"seen": "no"}))) == ["a"]
        assert nodes_of(then(each, update)) == ["b"]
        assert not each.warnings


def test_a_job_under_never_fails_only_when_its_pod_is_gone():
    engine = at(after_silence(training("Never")), 3600)
    assert engine.job_state("pytorchjob/j") == "active"
    engine.delete("node/a")
    assert engine.job_state("pytorchjob/j") == "failed"


def test_a_drain_cannot_end_the_pod_either():
    engine = beside_a_free_node(DATABASE)
    engine.apply(SILENT)
    engine.drain("a")
    assert nodes_of(at(engine, 3600)) == ["a"]


def test_a_users_evict_sees_the_victim_once_its_end_is_confirmed():
    engine, seen = beside_a_free_node(DATABASE), []
    engine.host.evict = lambda evict: (seen.append(evict.pod), engine.host.delete_victim(evict))
    assert (nodes_of(then(engine, SILENT)), seen) == (["a"], [])
    assert (nodes_of(then(engine, node("a", "False"))), seen) == (["b"], ["default/j-0"])


@pytest.mark.parametrize("workload", [DATABASE, training()], ids=["drained", "evicted first"])
def test_a_pool_removes_the_node_and_so_ends_the_wait(workload):
    engine = ran(pool(), workload)
    [(key, first)] = engine.bindings.items()
    uid = engine.cluster.pods[key].uid
    engine.apply(node(first, "Unknown", labels=dict(engine.core.node(first).labels)))
    at(engine, 3 * 3600)
    assert (list(engine.bindings), len(engine.cluster.nodes)) == ([key], 1)
    assert engine.cluster.pods[key].uid != uid


def test_kueue_lets_the_replacement_in_if_it_admits_the_job_in_the_same_instant():
    def host(ready):
        manifest = kueue.host("b1-r1-h1")
        manifest["status"]["conditions"] = [{"type": "Ready", "status": ready}]
        return manifest

    waiting = kueue.job("j", "q", podReplacementPolicy="Failed")
    engine = ran(host("True"), kueue.topology(), kueue.placing_flavor(), *kueue.queue("q", 4), waiting)
    then(engine, host("Unknown"))
    engine.drain("b1-r1-h1")  # Kueue finds no other node, and evicts the job
    assert [pod.deleting for pod in engine.cluster.pods.values()] == [True]
    then(engine, host("True") | {"spec": {"unschedulable": False}})
    assert [(pod.node_name, pod.deleting) for pod in engine.cluster.pods.values()] == [("b1-r1-h1", False)]


@pytest.mark.parametrize(("repair", "finished"), [([], None), ([{"t": 5000, "delete": "node/a"}], 5000 + 600)])
@pytest.mark.parametrize("options", [{}, {"grace": "30s"}])
def test_in_a_trace_the_job_hangs_until_the_node_is_deleted(repair, finished, options):
    events = [{"t": 0, "add": [node("a"), with_meta(training(), **lasting(600))]}, {"t": 1, "add": node("b")}]
    events += [{"t": 100, "update": SILENT}, *repair]
    replay = replay_trace([{"gangsched_trace": 1}, *events], quiet=True, **options)
    assert [each["finished"] for each in replay.whole_jobs] == [finished]


# --- answers ----------------------------------------------------------------------------------------------------------

ADVICE = "stays terminating on a, which does not answer, and its controller waits for its end; if that node is off, "
ADVICE += "delete it or taint it node.kubernetes.io/out-of-service"


@pytest.mark.parametrize("workload", [DATABASE, training()])
def test_why_and_a_warning_name_the_wait(workload):
    engine = after_silence(workload)
    for answer in (engine.why(f"{workload['kind'].lower()}/j"), *engine.why()):
        assert (answer.state, answer.cause, answer.bound) == ("waiting", "stalled", 0)
        assert ADVICE in answer.summary
    assert len(engine.why()) == 1
    assert ADVICE in str(engine.warnings)


def test_a_dumps_job_waits_once_its_silent_node_is_drained():
    owner = dumped(DATABASE)
    on_node = dumped(manifests.pod("j-0", nodeName="a", meta={"labels": {"app": "j"}}), owner=owner, phase="Running")
    engine = ran(dumped(SILENT), dumped(node("b")), owner, on_node)
    engine.drain("a")
    engine.run()
    answer = engine.why("statefulset/j")
    assert (answer.state, answer.cause, answer.bound) == ("waiting", "stalled", 0)


@pytest.mark.parametrize(("workload", "bound", "cause"), [(DATABASE, 0, "stalled"), (MOVING_ON["Job"], 1, None)])
def test_whatif_agrees_with_the_engine(workload, bound, cause):
    [row] = beside_a_free_node(workload).whatif(add=SILENT).document()["evicted"]
    assert (row["boundBefore"], row["bound"], row.get("cause")) == (1, bound, cause)


@pytest.mark.parametrize("change", [{"delete": "node/a"}, {"add": node("a", "Unknown", taints=[OUT_OF_SERVICE])}])
@pytest.mark.parametrize("second", [100, 400], ids=["before the eviction", "after it"])
def test_whatif_shows_that_the_advice_works(change, second):
    engine = beside_a_free_node(DATABASE)
    engine.apply(SILENT)
    answer = at(engine, second).whatif(**change).document()
    assert [row["bound"] for row in (*answer["starts"], *answer["evicted"], *answer["spared"])] == [1]


@pytest.mark.parametrize("update", [[], [node("a", "Unknown", labels={"seen": "no"})]])
def test_an_old_checkpoint_ends_its_loss_as_it_began(update, tmp_path):
    """2.0.0 saved this at second 100. Never write the file again.

    The node a has the pod of a StatefulSet, and the pod ``short`` of 200 seconds. It fell silent at second 60.
    """
    engine = Engine.load(Path(__file__).parent / "stored" / "silent-node-2.0.0.json.gz")
    engine.save(tmp_path / "saved")
    for each in (engine.fork(), Engine.load(tmp_path / "saved"), engine):
        each.apply(update)
        assert places(at(each, 200)) == {"db-0": "a"}
        assert places(at(each, 360)) == {"db-0": "b"}


def test_its_next_loss_follows_todays_rule():
    engine = Engine.load(Path(__file__).parent / "stored" / "silent-node-2.0.0.json.gz")
    engine.apply(node("a"))
    engine.apply(SILENT)
    assert places(at(engine, 3600)) == {"db-0": "a"}
