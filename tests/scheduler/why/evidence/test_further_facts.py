"""``why`` names lost devices, a CronJob's skipped runs, and an admission that is overdue."""

import pytest

from gangsched.live.recording.events import is_about_scheduling
from tests import dump_manifests as d
from tests import kueue_manifests as k
from tests.scheduler.why import manifests as m


@pytest.mark.parametrize(("capacity", "gpus", "is_named"), [(8, 8, True), ("7", 8, False), (8, 0, False)])
def test_a_node_that_offers_fewer_devices_than_it_has_is_named_to_a_job_that_needs_them(capacity, gpus, is_named):
    node = m.node("a", 7)
    node["status"]["capacity"] = {m.GPU: capacity, "cpu": 64}
    engine = m.loaded(node, m.pod("j", gpus, cpu=40))
    assert ("Node a offers 7 of its 8 GPUs" in str(engine.why("j").details)) == is_named
    engine.apply(m.node("a", 7))
    assert "offers" not in str(engine.why("j").details)


def test_a_request_for_0_devices_needs_none():
    node, pod = m.node("a", 7), m.pod("j", nodeSelector={"disk": "ssd"})
    node["status"]["capacity"] = {m.GPU: 8}
    pod["spec"]["containers"][0]["resources"] = {"limits": {m.GPU: 0}}
    assert "offers" not in str(m.loaded(node, pod).why("j").details)


def test_a_remedy_tells_apart_two_rules_on_one_label():
    terms = [{"labelSelector": {"matchLabels": {"app": app}}, "topologyKey": "zone"} for app in ("web", "db")]
    pod = m.pod("j", 1, affinity={"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}})
    database = m.pod("db", 1, meta={"labels": {"app": "db"}}, nodeName="a")
    engine = m.loaded(m.with_meta(m.node("a"), labels={"zone": "z"}), database, pod)
    assert engine.why("j").remedies[0].text == "remove the required pod anti-affinity on app=db per zone"


def cron_job(policy, on=""):
    owner = d.dumped(m.obj("batch/v1", "CronJob", "c", spec={"concurrencyPolicy": policy}), active=[{"name": "c-1"}])
    job = d.dumped(m.job("c-1", 1, scheduling=None), owner=owner, active=1)
    return [owner, k.node(gpus=int(bool(on))), job, d.pod("c-1-a", owner=job, on=on)]


@pytest.mark.parametrize("on", ["", "n"])
@pytest.mark.parametrize("policy", ["Forbid", "Allow"])
def test_a_cron_job_skips_its_runs_while_one_is_active(policy, on):
    details = str(m.loaded(*cron_job(policy, on)).why("cronjob/c").details)
    assert ("Forbid, and job/c-1 has not ended" in details) == (policy == "Forbid")


def test_a_suspended_cron_job_would_skip_its_runs_under_any_policy():
    owner, *others = cron_job("Forbid")
    owner["spec"]["suspend"] = True
    assert "due, because it is suspended" in str(m.loaded(owner, *others).why("cronjob/c").details)


def test_the_event_of_a_skipped_run_is_dumped_and_quoted():
    about = {"apiVersion": "batch/v1", "kind": "CronJob", "name": "c"}
    event = m.obj("v1", "Event", "e", involvedObject=about, type="Normal", reason="JobAlreadyActive", message="Forbid")
    assert is_about_scheduling(event)
    assert "skipped a run (JobAlreadyActive" in str(m.loaded(*cron_job("Forbid")[1:], event).why("cronjob/c").details)
    missed = event | {"reason": "MissSchedule"}
    assert "MissSchedule" in str(m.loaded(*cron_job("Allow")[:2], missed).why("cronjob/c").details)


@pytest.mark.parametrize(
    ("pods", "created", "freed", "message", "state"),
    [
        (2, 0, 0, "", "blocked"),
        (2, 0, 0, "insufficient unused quota for cpu", "blocked"),
        (2, 49, 0, "", "under way"),
        (2, 0, 49, "", "under way"),
        (2, 0, 0, "a rule that the model lacks", "waiting"),
        (5, 0, 0, "", "waiting"),
    ],
)
def test_a_workload_that_has_long_fitted_its_quota_is_overdue(pods, created, freed, message, state):
    node = k.node()
    node["status"]["conditions"] = [d.condition("Ready", lastHeartbeatTime=d.at(50))]
    finished = d.admitted_job("old", 4, d.condition("Finished", since=d.at(freed)))[1]
    written = [d.condition("QuotaReserved", "False", message=message)] * bool(message)
    waiting = d.pending_job("j", pods, d.at(created), conditions=written)
    engine = m.loaded(*map(d.dumped, (node, k.flavor(), *k.queue("x", 4))), finished, *waiting)
    assert engine.why("job/j").steps[0].state == state
