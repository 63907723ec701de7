"""A dumped Job that has lost a pod, and the events, conditions and nodes that tell how."""

from gangsched.manifests.dumps.snapshots import Unread, snapshot_item
from gangsched.manifests.workloads.built_in import BUILT_IN
from tests.scheduler.why.manifests import dumped, job, loaded, node, obj, owned_by, pod

LOST = "train-x7k2p"
CORDON = "node.kubernetes.io/unschedulable"


def at(clock):
    return f"2026-03-02T{clock}Z"


def event(reason, message, clock="10:50:00", name=LOST, kind="Pod", uid=None, **more):
    subject = {"kind": kind, "name": name, "namespace": "default", "uid": name if uid is None else uid}
    fields = {"involvedObject": subject, "reason": reason, "message": message, "lastTimestamp": at(clock), **more}
    return dumped(obj("v1", "Event", f"{name}.{reason}.{clock}", **fields))


def condition(kind, reason, message="", clock="10:50:01", status="True"):
    return {"type": kind, "status": status, "reason": reason, "message": message, "lastTransitionTime": at(clock)}


def train(name="train", **spec):
    return job(name, 1, **{"scheduling": None, "backoffLimit": 0, **spec})


def failed(reason="BackoffLimitExceeded", clock="10:50:01", **spec):
    return dumped(train(**spec), failed=1, conditions=[condition("Failed", reason, clock=clock)])


def member(name=LOST, of="train", clock="10:00:00", on="n", gpus=0, **status):
    meta = {**owned_by("batch/v1", "Job", of), "creationTimestamp": at(clock)}
    return dumped(pod(name, gpus, meta=meta, nodeName=on, priority=0), **{"phase": "Running", **status})


def ended(reason="Error", code=137, state="state", **more):
    terminated = {"exitCode": code, "reason": reason, "finishedAt": at("10:50:00"), "message": "a line of the log"}
    return [{"name": "main", state: {"terminated": terminated}, **more}]


def disrupted(reason, message=""):
    return member(phase="Failed", conditions=[condition("DisruptionTarget", reason, message, "10:50:00")])


def cordoned(clock="10:49:58"):
    return dumped(
        node("m", unschedulable=True, taints=[{"key": CORDON, "effect": "NoSchedule", "timeAdded": at(clock)}])
    )


URGENT = dumped(
    pod("urgent-b", 0, meta=owned_by("batch/v1", "Job", "urgent"), nodeName="n", priority=9), phase="Running"
)
PREEMPTED = event("Preempted", "Preempted by pod urgent-b on node n")
PLACED = event("Scheduled", f"Successfully assigned default/{LOST} to m", "10:00:00")
STOPPED = event("Killing", "Stopping container main", source={"component": "kubelet", "host": "m"})
MARKED = event("TaintManagerEviction", f"Marking for deletion Pod default/{LOST}", uid="")
UNREACHABLE = dumped(node("m", taints=[{"key": "node.kubernetes.io/unreachable", "effect": "NoExecute"}]))


def cluster(*manifests):
    return loaded(dumped(node("n")), URGENT, *manifests)


def snapshot(*unread, time=None):
    """The item by which ``gangsched dump`` says that it has listed everything but the ``unread`` kinds."""
    gaps = [Unread(kind, f"{kind.lower()}s") for kind in unread]
    return snapshot_item(time or at("10:55:00"), (each.kind for each in BUILT_IN), (), gaps)


def of_node(reason, clock):
    return event(reason, f"Node m status is now: {reason}", clock, "m", "Node")


def of_job(reason, message, clock="10:50:00", **more):
    return event(reason, message, clock, "train", "Job", **more)


def undated(manifest):
    return {key: value for key, value in manifest.items() if key != "lastTimestamp"}


def happened(*manifests, name="train"):
    return cluster(*manifests).why(name).happened
