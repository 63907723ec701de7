"""If any object of a job is suspended, failed, evicted or overdue, ``why`` does not simply call the job running."""

import random

import pytest

from gangsched.manifests.workloads.built_in import BUILT_IN
from tests.scheduler.why.loss_records import at, condition, ended
from tests.scheduler.why.whole_jobs import CHAINS, WholeJob, Wrapper, event_on, running_pod

HOURS_AGO, MINUTES_AGO = "08:00:00", "11:50:00"
WITHOUT_SUSPEND = "apps/v1", "v1", "batch.volcano.sh/v1alpha1", "grove.io/v1alpha1", "nvidia.com/v1beta1"


def add_condition(manifest, kind, clock, status="True"):
    others = [each for each in manifest["status"].get("conditions", ()) if each["type"] != kind]
    manifest["status"]["conditions"] = [*others, condition(kind, kind, clock=clock, status=status)]
    return manifest


# --- each fault edits one object, and returns it ----------------------------------------------------------------------


def suspended_child(job, draw, clock):
    child = job.add_job("submitter")
    child["spec"]["suspend"] = True
    return add_condition(child, "Suspended", clock)


def suspended_workload(job, draw, clock):
    if (workload := draw.choice(job.workloads))["apiVersion"] in WITHOUT_SUSPEND:
        return suspended_child(job, draw, clock)
    kind = Wrapper() if workload["kind"] == "Wrapper" else BUILT_IN.of_manifest(workload)
    *path, field = kind.suspend_path
    holder = workload
    for step in path:
        holder = holder.setdefault(step, {})
    holder[field] = True
    return add_condition(workload, "Suspended", clock)


def failed_child(job, draw, clock):
    return add_condition(job.add_job("launcher"), draw.choice(["Failed", "FailureTarget"]), clock)


def child_without_pods(job, draw, clock):
    return job.add_job("launcher", clock)


def unsettled_status(job, draw, clock):
    return add_condition(job.top, *draw.choice([("Restarting", clock), ("Ready", clock, "False")]))


def undeleted_workload(job, draw, clock):
    job.top["metadata"] |= {"deletionTimestamp": at(clock), "finalizers": ["example.com/keep"]}
    return job.top


def stopped_by_kueue(job, draw, clock):
    return add_condition(job.queued, draw.choice(["Evicted", "Finished", "WaitingForReplacementPods"]), clock)


def evicted_pod(job, draw, clock):
    return add_condition(draw.choice(job.pods), "DisruptionTarget", clock)


def unready_pod(job, draw, clock):
    return add_condition(draw.choice(job.pods), "Ready", clock, "False")


def crashed_container(job, draw, clock):
    pod = unready_pod(job, draw, clock)
    waiting = {"name": "main", "restartCount": 3, "state": {"waiting": {"reason": "CrashLoopBackOff"}}}
    pod["status"]["containerStatuses"] = draw.choice([[waiting], ended()])
    return pod


def failed_pod(job, draw, clock):
    job.others.append(pod := running_pod(job.add_job("launcher"), "launcher-x7k2p"))
    job.pods.append(running_pod(job.workloads[-1], "j-worker-2"))
    pod["status"] |= {"phase": "Failed", "containerStatuses": ended()}
    return add_condition(pod, "Ready", clock, "False")


def undeleted_pod(job, draw, clock):
    (pod := draw.choice(job.pods))["metadata"]["deletionTimestamp"] = at(clock)
    return pod


def lost_node(job, draw, clock):
    job.node["spec"]["taints"] = [{"key": "node.kubernetes.io/unreachable", "effect": "NoExecute"}]
    return unready_pod(job, draw, clock)


FAULTS = (
    *(suspended_child, suspended_workload, failed_child, child_without_pods, unsettled_status, undeleted_workload),
    *(stopped_by_kueue, evicted_pod, unready_pod, crashed_container, failed_pod, undeleted_pod, lost_node),
)


def add_harmless_past(job, draw):
    """Add some of what a healthy job leaves behind."""
    if draw.random() < 0.5:
        add_condition(job.add_job("setup", succeeded=1), "Complete", "06:01:00")
    if draw.random() < 0.5:
        job.others.append(event_on(draw.choice(job.workloads), "FailedValidation", "05:59:00"))
    if draw.random() < 0.5:
        job.others.append(old := running_pod(job.workloads[-1], "j-x7k2p", "05:00:00"))
        old["status"] |= {"phase": "Failed", "reason": "Evicted"}
    if draw.random() < 0.5:
        job.pods[0]["status"]["containerStatuses"][0] |= ended(state="lastState", restartCount=2)[0]
    if draw.random() < 0.5:
        add_condition(job.queued, "Evicted", "06:00:00", "False")
        add_condition(job.top, "Suspended", "06:00:00", "False")


def test_every_kind_is_covered():
    assert {kind.name for kind in BUILT_IN} <= CHAINS.keys()


@pytest.mark.quick(only=["Job"])
@pytest.mark.parametrize("kind", CHAINS)
def test_a_healthy_job_draws_no_alarm(kind):
    draw, job = random.Random(kind), WholeJob(kind)
    add_harmless_past(job, draw)
    engine = job.engine(is_filtered=draw.random() < 0.5)
    answer = engine.why(job.name)
    assert (answer.state, answer.summary, answer.steps) == ("running", "Nothing waits: it is on n.", ())
    assert engine.why() == []


@pytest.mark.quick(only=["2", "5", "7", "8", "10"])
@pytest.mark.parametrize("seed", range(2 * len(CHAINS)))
def test_a_job_with_a_fault_is_not_called_running(seed):
    draw, job = random.Random(seed), WholeJob([*CHAINS][seed % len(CHAINS)])
    add_harmless_past(job, draw)
    clock = draw.choice([HOURS_AGO, MINUTES_AGO])
    faulty = FAULTS[seed % len(FAULTS)](job, draw, clock)
    engine = job.engine(is_filtered=draw.random() < 0.5)
    answer = engine.why(job.name)
    assert answer.state != "running"
    assert "Nothing waits" not in answer.text()
    step = next(each for each in answer.steps if each.subject.endswith(f"/{faulty['metadata']['name']}"))
    assert (step.since, step.state) == (at(clock), "stuck" if clock == HOURS_AGO else "blocked")
    assert len(engine.why()) == 1
    assert engine.why("pod/j-worker-0").state != "running"
