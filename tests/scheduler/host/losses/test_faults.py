"""``Engine.fail``, ``evict`` and ``drain``, and pods that are applied in the phase Failed."""

import pytest
from attrs import evolve

from gangsched import Engine, GangschedError, replay_trace
from gangsched.controllers import Controller
from gangsched_framework.testing import make_pod
from tests.scheduler.host.losses.test_lost_pods import job_spec, nodes, obj, running, template, warns
from tests.scheduler.replay.traces import add, update, write
from tests.scheduler.why.manifests import dumped, owned_by, vcjob, with_meta

DISRUPTED = {"type": "DisruptionTarget", "status": "True"}
IGNORES_DISRUPTIONS = {"rules": [{"action": "Ignore", "onPodConditions": [DISRUPTED]}]}
FAILS_ON_42 = {"rules": [{"action": "FailJob", "onExitCodes": {"operator": "In", "values": [42]}}]}


def job(**spec):
    return obj("batch/v1", "Job", **job_spec(completionMode="NonIndexed", **spec))


def uids(engine):
    return {key: pod.uid for key, pod in engine.cluster.pods.items()}


def after(engine, change):
    """The numbers of pods that run on, that are new, and that are gone."""
    before = uids(engine)
    change()
    engine.run()
    kept = len(before.items() & uids(engine).items())
    return kept, len(uids(engine)) - kept, len(before.keys() - uids(engine).keys())


def fail_first(engine, **keywords):
    return after(engine, lambda: engine.fail(min(engine.bindings), **keywords))


def pod_manifest(name, seconds=0, **status):
    return with_meta({"apiVersion": "v1", "kind": "Pod", **template(seconds)}, name=name) | {"status": status}


def failed(name, code=1, seconds=0, conditions=()):
    containers = [{"name": "main", "state": {"terminated": {"exitCode": code}}}]
    return pod_manifest(name, seconds, phase="Failed", containerStatuses=containers, conditions=list(conditions))


# --- the workload's rules ---------------------------------------------------------------------------------------------


def test_a_failure_counts_against_the_backoff_limit():
    engine = running(job(backoffLimit=1))
    assert fail_first(engine) == (1, 1, 0)
    assert engine.warnings == []
    assert fail_first(engine) == (0, 0, 2)
    assert warns(engine, "Job/default/a: the failure of a-00000 ends it (backoffLimit)")
    assert engine.evicted == {}


@pytest.mark.parametrize(("limit", "outcome"), [(2, (0, 2, 0)), (1, (0, 0, 2))])
def test_each_running_pod_of_a_named_job_fails(limit, outcome):
    engine = running(job(backoffLimit=limit))
    assert after(engine, lambda: engine.fail("job/a")) == outcome


def test_only_an_eviction_is_a_disruption():
    engine = running(job(backoffLimit=0, podFailurePolicy=IGNORES_DISRUPTIONS))
    assert after(engine, lambda: engine.evict("a-00000")) == (1, 1, 0)
    assert after(engine, lambda: engine.drain(engine.bindings["default/a-00000"])) == (1, 1, 0)
    assert fail_first(engine) == (0, 0, 2)


def test_the_exit_code_chooses_the_rule():
    engine = running(job(podFailurePolicy=FAILS_ON_42))
    assert fail_first(engine) == (1, 1, 0)
    assert fail_first(engine, exit_code=42) == (0, 0, 2)


@pytest.mark.parametrize(
    ("event", "call", "outcome"),
    [("PodFailed", "fail", (0, 2, 0)), ("PodEvicted", "fail", (1, 0, 1)), ("PodEvicted", "evict", (0, 2, 0))],
)
def test_volcano_tells_a_failed_pod_from_an_evicted_one(event, call, outcome):
    engine = running(vcjob("a", 2, template(), policies=[{"event": event, "action": "RestartJob"}]))
    assert after(engine, lambda: getattr(engine, call)("a-worker-0")) == outcome


def test_pods_that_fail_together_restart_their_job_once():
    engine = running(vcjob("a", 3, template(), maxRetry=2, policies=[{"event": "PodFailed", "action": "RestartJob"}]))
    assert after(engine, lambda: engine.fail("a")) == (0, 3, 0)
    assert fail_first(engine) == (0, 0, 3)


def test_a_timeout_remembers_the_exit_code_in_a_checkpoint(tmp_path):
    policies = [{"exitCode": 7, "action": "TerminateJob", "timeout": "1m"}]
    engine = running(vcjob("a", 2, template(), minAvailable=1, policies=policies), size=2)
    node = engine.cluster.nodes[engine.bindings["default/a-worker-0"]].node
    engine.apply(evolve(node, unschedulable=True))
    engine.fail("a-worker-0", exit_code=7)
    engine.save(tmp_path / "engine")
    loaded = Engine.load(tmp_path / "engine")
    assert len(loaded.cluster.pods) == 2
    loaded.run()
    assert not loaded.cluster.pods


@pytest.mark.parametrize(
    ("policy", "code", "cleaning", "outcome"),
    [
        ("OnFailure", 1, None, (1, 1, 0)),
        ("ExitCode", 128, None, (1, 1, 0)),
        ("ExitCode", 127, None, (1, 0, 1)),
        ("Never", 137, None, (1, 0, 1)),
        ("Never", 1, "Running", (0, 0, 2)),
    ],
)
def test_a_pytorch_job_follows_its_restart_policy(policy, code, cleaning, outcome):
    each = template()
    each["spec"]["containers"][0]["name"] = "pytorch"
    replicas = {"Worker": {"replicas": 2, "restartPolicy": policy, "template": each}}
    run_policy = {"cleanPodPolicy": cleaning} if cleaning else {}
    engine = running(obj("kubeflow.org/v1", "PyTorchJob", pytorchReplicaSpecs=replicas, runPolicy=run_policy))
    assert fail_first(engine, exit_code=code) == outcome
    assert warns(engine, "the failure of") == bool(outcome[2])


def test_a_bare_pod_stays_gone_and_a_controller_sees_its_phase():
    seen = []

    class Watcher(Controller):
        def deleted(self, pod):
            seen.append((pod.name, pod.status.phase, pod.status.exit_code))

    engine = Engine(plugins=[Watcher])
    engine.apply(nodes(1), pod_manifest("p"))
    engine.run()
    assert fail_first(engine, exit_code=3) == (0, 0, 1)
    assert seen == [("p", "Failed", 3)]


@pytest.mark.parametrize("call", ["fail", "evict"])
def test_many_requests_are_no_eviction_loop(call):
    engine = running(job(backoffLimit=100))
    for _ in range(12):
        assert after(engine, lambda: getattr(engine, call)("a-00000")) == (1, 1, 0)
    assert engine.warnings == []


@pytest.mark.parametrize(("call", "cause"), [("fail", "exit"), ("evict", "eviction")])
def test_why_tells_what_happened(call, cause):
    engine = running(job(backoffLimit=0))
    getattr(engine, call)("a-00000")
    happened = engine.why("job/a").happened
    assert (happened.outcome, happened.cause, happened.rule) == ("failed", cause, "backoffLimit")


# --- drains -----------------------------------------------------------------------------------------------------------


def test_a_drain_leaves_a_terminating_pod_to_end_in_its_own_time():
    engine = running(job(), size=2)
    pod = evolve(next(iter(engine.cluster.pods.values())), deletion_timestamp=1)
    engine.apply(pod)
    engine.drain(pod.node_name)
    assert uids(engine).get(pod.key) == pod.uid


def test_a_drained_node_takes_no_pod_until_it_is_applied_again():
    engine = running(job(), size=2)
    engine.drain("node/n0")
    engine.run()
    assert list(engine.bindings.values()) == ["n1"]
    engine.apply(nodes(1))
    engine.run()
    assert sorted(engine.bindings.values()) == ["n0", "n1"]


@pytest.mark.parametrize("evict", [lambda engine: engine.drain("n0"), lambda engine: engine.evict("a")])
def test_a_disruption_budget_causes_a_warning(evict):
    engine = running(job(), obj("policy/v1", "PodDisruptionBudget", maxUnavailable=0, selector={}), size=2)
    evict(engine)
    assert warns(engine, "a PodDisruptionBudget covers default/a-")


# --- bad requests -----------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("request_", "message"),
    [
        (lambda engine: engine.fail("a-000000"), 'did you mean "a-00000"'),
        (lambda engine: engine.fail("a-00001"), r"fail: a-00001 is not running; call run\(\) first to schedule it"),
        (lambda engine: engine.evict("a-00001"), "evict: a-00001 is not running"),
        (lambda engine: engine.evict("n0"), "n0 is a Node; only a pod or a job can be evicted"),
        (lambda engine: engine.fail(None), "fail takes a pod, a group or a name, not a NoneType"),
        *(
            (lambda engine, code=code: engine.fail("a-00000", exit_code=code), "1 to 255")
            for code in (0, 256, "1", True)
        ),
        (lambda engine: engine.drain("n00"), 'drain: node n00 is not known; did you mean "n0"'),
        (lambda engine: engine.drain(["n0"]), "drain: found a list, but expected a node or its name"),
    ],
)
def test_a_bad_request_changes_nothing(request_, message):
    engine = running(job(), size=1)
    before = uids(engine), dict(engine.bindings), dict(engine.cluster.nodes)
    with pytest.raises(GangschedError, match=message):
        request_(engine)
    assert (uids(engine), engine.bindings, dict(engine.cluster.nodes)) == before


# --- the phase Failed -------------------------------------------------------------------------------------------------


def as_failed(pod):
    return evolve(pod, status=evolve(pod.status, phase="Failed"))


def test_an_object_in_the_phase_failed_is_a_failure():
    engine = running(job(backoffLimit=1))
    assert after(engine, lambda: engine.apply(as_failed(engine.cluster.pods["default/a-00000"]))) == (1, 1, 0)
    assert after(engine, lambda: engine.apply(as_failed(engine.cluster.pods["default/a-00000"]))) == (0, 0, 2)


def test_the_status_of_a_manifest_says_how_the_pod_has_failed():
    policy = {"rules": [*IGNORES_DISRUPTIONS["rules"], *FAILS_ON_42["rules"]]}
    engine = running(job(podFailurePolicy=policy))
    labels = engine.cluster.pods["default/a-00000"].labels
    assert after(engine, lambda: engine.apply(failed("a-00000", 42, conditions=[DISRUPTED]))) == (1, 1, 0)
    assert engine.cluster.pods["default/a-00000"].labels == labels
    assert after(engine, lambda: engine.apply(failed("a-00000", 42))) == (0, 0, 2)


def of_cluster(manifest):
    pod = dumped(with_meta(manifest, **owned_by("batch/v1", "Job", "a")), **manifest["status"])
    return pod | {"spec": {**pod["spec"], "nodeName": "n0"}}


def test_a_cluster_replaces_its_own_failed_pods():
    """A watch goes on to show the real replacement, so a second one would take its capacity."""
    engine = running(dumped(job(parallelism=1, completions=1)), of_cluster(pod_manifest("a-x", phase="Running")))
    fork = engine.fork()
    assert after(engine, lambda: engine.apply(of_cluster(failed("a-x")))) == (0, 0, 1)
    assert after(fork, lambda: fork.apply(as_failed(fork.cluster.pods["default/a-x"]))) == (0, 1, 0)


def test_a_victim_that_ends_as_failed_comes_back_as_a_victim():
    engine = running(job(backoffLimit=0, podFailurePolicy=IGNORES_DISRUPTIONS))
    engine.host.evict = lambda evict: engine.apply(evolve(engine.cluster.pods[evict.pod], deletion_timestamp=1))
    engine.evict("a-00000")
    assert after(engine, lambda: engine.apply(as_failed(engine.cluster.pods["default/a-00000"]))) == (1, 1, 0)


def test_a_pod_that_arrives_failed_is_ignored():
    engine = running(job())
    assert after(engine, lambda: engine.apply(as_failed(make_pod("other").obj()))) == (2, 0, 0)


def replayed(tmp_path, workload, failure, recorded=False, **options):
    events = [add(0, nodes(1)[0]), add(0, workload), update(130, failure)]
    trace = write(tmp_path / "t.jsonl", events, {"gangsched_trace": 1, "recorded": recorded})
    return replay_trace(trace, quiet=True, check=True, **options)


def runs(replay):
    return [(row["bound"], row["finished"]) for row in sorted(replay.pods, key=lambda row: row["bound"])]


@pytest.mark.parametrize("evicted", ["restart", "lost"])
def test_a_job_in_a_trace_makes_up_for_its_failed_pod(tmp_path, evicted):
    replay = replayed(tmp_path, job(seconds=100, parallelism=1, completions=3), failed("a-00001"), evicted=evicted)
    assert runs(replay) == [(0, 100), (100, None), (130, 230), (230, 330)]
    assert replay.figures.preemption is None


@pytest.mark.parametrize(
    ("workload", "name"),
    [(job(seconds=200, parallelism=1, completions=3, backoffLimit=0), "a-00000"), (pod_manifest("p", 200), "p")],
)
def test_a_replay_counts_a_failed_job_as_failed_and_not_as_finished(tmp_path, workload, name):
    replay = replayed(tmp_path, workload, failed(name))
    assert runs(replay) == [(0, None)]
    assert replay.figures.records.failed == 1


def test_a_failed_pod_of_a_recording_has_done_its_work(tmp_path):
    replay = replayed(tmp_path, pod_manifest("p"), failed("p"), recorded=True)
    assert runs(replay) == [(0, 130)]


@pytest.mark.parametrize("call", [Engine.fail, Engine.evict])
def test_a_terminating_pod_does_not_end_again(call):
    engine = running(pod_manifest("p"))
    engine.apply(evolve(engine.cluster.pods["default/p"], deletion_timestamp=30 * 10**9))
    with pytest.raises(GangschedError, match="is terminating already"):
        call(engine, "pod/p")
    assert engine.cluster.pods["default/p"].deleting
