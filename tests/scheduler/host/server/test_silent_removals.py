"""A pod on a node that does not answer holds back the same pods, whoever removes it."""

import pytest

from gangsched import Engine, replay_trace
from tests import kueue_manifests as kueue
from tests.scheduler.host.running import HIGH, app, at, lasting, places, ran, then
from tests.scheduler.host.server.test_silent_nodes import ADVICE, DATABASE, OUT_OF_SERVICE, SILENT, node, plain_job
from tests.scheduler.why.manifests import job, pod, priority_class, quota, template, with_meta
from tests.training_manifests import job_set, leader_worker_set, replicated, train_job

ON_A = {"priorityClassName": "high", "tolerations": [{"operator": "Exists"}]}
ON_A["nodeSelector"] = {"kubernetes.io/hostname": "a"}
RECREATE = {"strategy": {"type": "Recreate"}}


def working(engine):
    """The nodes of the pods that are bound, and not terminating."""
    return sorted(each.node_name for each in engine.cluster.pods.values() if each.node_name and not each.deleting)


def just_silent(*workload):
    """The workload runs on a, which has fallen silent this instant. b is free."""
    engine = then(ran(node("a"), HIGH, *workload), node("b"))
    engine.apply(SILENT)
    return engine


def with_copies(engine, tmp_path):
    engine.save(tmp_path / "saved")
    return engine.fork(), Engine.load(tmp_path / "saved"), engine


# --- preemption -------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("urgent", [pod("urgent", **ON_A), job("urgent", 1, template(**ON_A))], ids=["pod", "gang"])
def test_a_preemptor_stays_nominated_until_the_victims_end_is_confirmed(urgent, tmp_path):
    engine = just_silent(DATABASE)
    engine.apply(urgent)
    for each in with_copies(at(engine, 100), tmp_path):
        [preemptor] = [pod for pod in at(each, 1000).cluster.pods.values() if pod.name != "j-0"]
        assert (working(each), preemptor.status.nominated_node_name) == ([], "a")
        assert each.api_server.lifecycle.victims.count == 1
        assert working(then(each, node("a"))) == ["a", "b"]


# --- rollouts and suspensions -----------------------------------------------------------------------------------------


def updated(kind, **spec):
    engine = just_silent(app(kind, "j", **spec))
    engine.apply(app(kind, "j", template(cpu=2), **spec))
    return at(engine, 1000)


@pytest.mark.parametrize(("kind", "spec"), [("StatefulSet", {}), ("Deployment", RECREATE)])
def test_a_rollout_waits_and_says_so(kind, spec, tmp_path):
    for each in with_copies(updated(kind, **spec), tmp_path):
        each.run()
        assert working(each) == []
        answer = each.why(f"{kind.lower()}/j")
        assert (answer.cause, ADVICE in answer.summary) == ("stalled", True)
        assert ADVICE in str(each.warnings)
        assert working(then(each, node("a", "Unknown", taints=[OUT_OF_SERVICE]))) == ["b"]
        assert ADVICE not in str(each.warnings)


def test_a_rolling_deployment_goes_on():
    assert working(updated("Deployment")) == ["b"]


def test_recreate_replaces_an_evicted_pod_of_the_same_template():
    assert working(at(just_silent(app("Deployment", "j", **RECREATE)), 1000)) == ["b"]


@pytest.mark.parametrize(
    ("strategy", "cpu", "nodes"), [("Recreate", 2, []), ("Recreate", 1, ["b"]), ("OnDelete", 2, ["b"])]
)
def test_under_recreate_each_pod_of_a_new_template_waits_for_every_old_one(strategy, cpu, nodes):
    def database(cpu, replicas):
        spec = {"replicas": replicas, "podManagementPolicy": "Parallel", "updateStrategy": {"type": strategy}}
        return app("StatefulSet", "j", template(cpu=cpu), **spec)

    engine = at(just_silent(database(1, 1)), 1000)
    assert working(then(engine, database(cpu, 2))) == nodes
    assert "b" in working(then(engine, node("a", "Unknown", taints=[OUT_OF_SERVICE])))


def test_a_new_workload_of_the_same_name_waits_for_nothing():
    engine = updated("Deployment", **RECREATE)
    engine.delete("deployment/j")
    assert working(then(engine, app("Deployment", "j", template(cpu=3), **RECREATE))) == ["b"]


@pytest.mark.parametrize(("spec", "nodes"), [({"podReplacementPolicy": "Failed"}, []), ({}, ["b"])])
def test_a_resumed_job_waits_if_it_replaces_only_failed_pods(spec, nodes):
    engine = just_silent(plain_job(**spec))
    engine.apply(plain_job(suspend=True, **spec))
    assert ADVICE not in str(at(engine, 10).warnings)
    engine.apply(plain_job(suspend=False, **spec))
    assert working(at(engine, 1000)) == nodes
    engine.delete("node/a")
    assert working(at(engine, 1100)) == ["b"]


def test_an_eviction_by_kueue_keeps_the_pod_terminating():
    waiting = kueue.job("j", "q", podReplacementPolicy="Failed")
    engine = just_silent(kueue.kueue("ResourceFlavor", "a"), *kueue.queue("q", 8), waiting)
    engine.apply(*kueue.queue("q", 8, stopPolicy="HoldAndDrain"))
    assert [(each.node_name, each.deleting) for each in at(engine, 10).cluster.pods.values()] == [("a", True)]


# --- the other pods of a JobSet or a LeaderWorkerSet ------------------------------------------------------------------


def two_jobs(restarts=3, backoff_limit=0, **spec):
    jobs = replicated("w", 2, template(), job={"backoffLimit": backoff_limit, **spec}, replicas=2)
    return job_set(jobs, failurePolicy={"maxRestarts": restarts})


def after_losing(prefix, *workload, until=1000):
    """The workload fills four nodes, and that of one pod falls silent. Returns the engine and that node."""
    engine = ran(*map(node, "abcd"), *workload)
    lost = engine.bindings[min(key for key in engine.bindings if key.startswith(f"default/{prefix}"))]
    engine.apply(node(lost, "Unknown"), node("e"))
    return at(engine, until), lost


def names_at_work(engine):
    return sorted(each.name for each in engine.cluster.pods.values() if each.node_name and not each.deleting)


def jobs_at_work(engine):
    return [name[: len("j-w-0")] for name in names_at_work(engine)]


@pytest.mark.parametrize("workload", [[two_jobs()], train_job(two_jobs())], ids=["JobSet", "TrainJob"])
def test_a_failed_jobs_pods_go_at_once_and_the_set_restarts_after_the_last(workload, tmp_path):
    engine, lost = after_losing("j-w-0", *workload)
    for each in with_copies(engine, tmp_path):
        assert jobs_at_work(at(each, 2000)) == ["j-w-1"] * 2
        each.delete(f"node/{lost}")
        assert jobs_at_work(at(each, 2100)) == ["j-w-0"] * 2 + ["j-w-1"] * 2
        assert each.api_server.lifecycle.victims.used_by(f"{workload[-1]['kind']}/default/j")["restarts"] == 1


def test_a_set_without_restarts_fails_only_after_the_last():
    engine, lost = after_losing("j-w-0", two_jobs(restarts=0))
    assert engine.job_state("jobset/j") == "active"
    engine.delete(f"node/{lost}")
    assert (engine.job_state("jobset/j"), dict(engine.cluster.pods)) == ("failed", {})


def test_a_job_that_counts_no_terminating_pod_keeps_its_others():
    engine, _ = after_losing("j-w-0", two_jobs(podReplacementPolicy="Failed"))
    assert jobs_at_work(engine) == ["j-w-0", "j-w-1", "j-w-1"]


def test_deleting_the_terminating_pod_by_force_ends_the_wait():
    engine, _ = after_losing("j-w-0", two_jobs())
    [terminating] = [each for each in engine.cluster.pods.values() if each.deleting]
    engine.delete(f"pod/{terminating.name}")
    assert len(working(at(engine, 1100))) == 4


def test_a_restart_for_another_pod_does_not_bring_back_the_silent_pods_job():
    engine, lost = after_losing("j-w-0", two_jobs(), until=10)
    engine.fail(f"pod/{names_at_work(engine)[-1]}")
    assert jobs_at_work(at(engine, 1000)) == ["j-w-1"] * 2
    engine.delete(f"node/{lost}")
    assert len(working(at(engine, 1100))) == 4


def test_a_silent_workers_group_frees_its_nodes_and_returns_whole():
    engine, lost = after_losing("j-0-1", leader_worker_set(template(), template(), size=2, replicas=2))
    assert names_at_work(engine) == ["j-1", "j-1-1"]
    assert ADVICE.replace(" a,", f" {lost},") in engine.why("lws/j").summary
    engine.delete(f"node/{lost}")
    assert names_at_work(at(engine, 1100)) == ["j-0", "j-0-1", "j-1", "j-1-1"]


def test_a_silent_leader_keeps_its_workers():
    engine, _ = after_losing("j-0", leader_worker_set(template(), template(), size=2))
    assert names_at_work(engine) == ["j-0-1"]


def test_in_a_trace_a_rival_gets_the_freed_node_and_the_set_restarts_after_the_repair():
    jobs = replicated("w", 2, template(), job={"backoffLimit": 0})
    training = with_meta(job_set(jobs, failurePolicy={"maxRestarts": 1}), **lasting(600))
    events = [
        {"t": 0, "add": [node("a"), node("b"), training]},
        {"t": 1, "add": pod("rival", meta=lasting(50))},
        {"t": 100, "update": SILENT},
        {"t": 5000, "update": node("a")},
    ]
    replay = replay_trace([{"gangsched_trace": 1}, *events], quiet=True)
    assert sorted(each["finished"] for each in replay.whole_jobs) == [100 + 300 + 50, 5000 + 600]


# --- the room of a pod that its owner does not wait for ---------------------------------------------------------------

TOLERANT = {"priorityClassName": "high", "tolerations": [{"operator": "Exists"}]}
LOW = priority_class("low", 1)
REPLACED_AT_ONCE = {"Deployment": app("Deployment", "j"), "Job": plain_job(), "bare pod": pod("j")}


@pytest.mark.parametrize("victim", REPLACED_AT_ONCE)
def test_a_preemptor_waits_even_if_the_victims_owner_does_not(victim, tmp_path):
    engine = just_silent(REPLACED_AT_ONCE[victim], quota(16))
    engine.apply(pod("urgent", **ON_A))
    for each in with_copies(at(engine, 100), tmp_path):
        assert working(at(each, 1000)) == ([] if victim == "bare pod" else ["b"])
        assert "keeps its room there" in str(each.warnings)
        assert then(each, node("a")).bindings["default/urgent"] == "a"
        assert not any(pod.deleting for pod in each.cluster.pods.values())


def test_a_preemptor_that_waits_evicts_nobody_else():
    engine = then(ran(node("a"), HIGH, pod("first")), node("b"), pod("second", priorityClassName="low"), LOW)
    engine.apply(SILENT, pod("urgent", **TOLERANT))
    assert dict(at(engine, 1000).bindings) == {"default/second": "b"}


def test_the_old_pod_is_no_job_in_an_answer():
    engine = then(just_silent(pod("j")), pod("urgent", **ON_A))
    assert [each.job for each in engine.why()] == ["pod/default/urgent"]
    assert "default.j stays terminating" in str(engine.why("pod/urgent"))
    assert "default.j" not in str(engine.whatif(delete="node/a"))


@pytest.mark.parametrize("victim", [pod("j"), DATABASE], ids=["a placeholder", "a victim that stays"])
def test_the_preemptors_answer_names_the_silent_node_and_forecasts_no_start(victim):
    engine = then(just_silent(victim), pod("urgent", **ON_A))
    answer = engine.why("pod/urgent")
    assert answer.forecast.starts_in_seconds is None
    assert OUT_OF_SERVICE["key"] in answer.preemption
    assert "stays terminating on a," in answer.preemption


def test_the_room_uses_no_quota_of_a_namespace_named_terminating():
    engine = then(just_silent(pod("j")), pod("urgent", **ON_A))
    own = [with_meta(each, namespace="terminating") for each in (quota(8), pod("mine"))]
    assert dict(then(engine, *own).bindings) == {"terminating/mine": "b"}


def test_the_room_is_listed_only_when_a_pod_could_take_it(tmp_path):
    engine = at(just_silent(app("Deployment", "j")), 1000)
    assert list(places(engine).values()) == ["b"]
    for each in with_copies(engine, tmp_path):
        assert working(then(each, pod("late", **ON_A))) == ["b"]
        each.delete("node/a")
        assert sorted(places(at(each, 2000)).values()) == ["", "b"]


def test_the_restart_of_its_group_frees_no_silent_node_for_a_preemptor():
    engine = ran(node("a"), node("b"), HIGH, leader_worker_set(template(), template(), size=2))
    silent = engine.bindings["default/j-0"]
    engine.apply(node(silent, "Unknown"), job("urgent", 2, template(**TOLERANT)))
    assert working(at(engine, 1000)) == []
    assert names_at_work(then(engine, node(silent))) == ["urgent-00000", "urgent-00001"]


@pytest.mark.parametrize("options", [{}, {"grace": "30s"}])
def test_in_a_trace_a_preemptor_starts_after_the_repair(options):
    events = [
        {"t": 0, "add": [node("a"), HIGH, pod("old", meta=lasting(1000))]},
        {"t": 100, "update": SILENT},
        {"t": 110, "add": pod("urgent", meta=lasting(50), **ON_A)},
        {"t": 5000, "update": node("a")},
    ]
    replay = replay_trace([{"gangsched_trace": 1}, *events], quiet=True, **options)
    assert {each["name"]: each["placed"] for each in replay.whole_jobs} == {"old": 0, "urgent": 5000}


def test_a_run_ends_although_kueue_admits_a_job_with_a_terminating_pod_again_and_again():
    waiting = kueue.job("j", "q", seconds=5000, podReplacementPolicy="Failed")
    engine = Engine()
    engine.apply(node("a"), kueue.kueue("ResourceFlavor", "a"), *kueue.queue("q", 8), waiting)
    at(engine, 10).apply(SILENT, *kueue.queue("q", 8, stopPolicy="HoldAndDrain"))
    at(engine, 20).apply(*kueue.queue("q", 8, stopPolicy="None"))
    assert "Kueue evicts job/default/j again and again" in str(at(engine, 50_000).warnings)
    engine.run()
    assert then(engine, node("a")).job_state("job/j") == "complete"
