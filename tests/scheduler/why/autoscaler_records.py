"""A gang that waits in a dump, and what cluster-autoscaler and Karpenter write about it."""

import json

from tests.scheduler.why.manifests import GPU, dumped, node, obj, pod

KARPENTER = "karpenter.sh/v1"
FULL = "pod didn't trigger scale-up: 1 max node group size reached"
WOULD_NOT_FIT = "pod didn't trigger scale-up (it wouldn't fit if a new node is added)"


def at(minute):
    return f"2026-03-01T10:{minute:02}:00Z"


def waiting(name, reason="Unschedulable", **spec):
    return dumped(pod(name, **spec), conditions=[{"type": "PodScheduled", "status": "False", "reason": reason}])


def gang(size, minimum=None):
    policy = {"schedulingPolicy": {"gang": {"minCount": minimum or size}}}
    pods = [waiting(f"g-{n}", schedulingGroup={"podGroupName": "g"}) for n in range(size)]
    return [dumped(obj("scheduling.k8s.io/v1beta1", "PodGroup", "g", spec=policy)), *pods]


def event(name, reason, message, minute=30):
    said = {"reason": reason, "message": message, "lastTimestamp": at(minute)}
    return obj("v1", "Event", f"{name}.{reason}", involvedObject={"kind": "Pod", "name": name}, **said)


def triggered(name, before, target, most, minute=30):
    return event(
        name, "TriggeredScaleUp", f"pod triggered scale-up: [{{gpu {before}->{target} (max: {most})}}]", minute
    )


def status_of(text):
    return obj("v1", "ConfigMap", "cluster-autoscaler-status", {"namespace": "kube-system"}, data={"status": text})


def status(ready, target, most, name="gpu", minute=30, unready=0, suspended=0, health="Healthy", **scale_up):
    counts = {"registered": {"ready": ready, "unready": {"total": unready}, "suspended": suspended}}
    sizes = {"nodeCounts": counts, "cloudProviderTarget": target, "maxSize": most}
    group = {"name": name, "health": {"status": health, **sizes}}
    time = f"2026-03-01 10:{minute:02}:00 +0000 UTC"
    return status_of(json.dumps({"time": time, "nodeGroups": [{**group, "scaleUp": scale_up}]}))


def claim(minute=29, **conditions):
    written = [{"type": name, "status": state, "reason": reason} for name, (state, reason) in conditions.items()]
    made = obj(KARPENTER, "NodeClaim", "gpu-x7k2p", {"creationTimestamp": at(minute)})
    return dumped(made, conditions=written, allocatable={"cpu": "32", GPU: "8"})


NOW = event("other", "Scheduled", "")
NOMINATED = event("g-0", "Nominated", "Pod should schedule on: nodeclaim/gpu-x7k2p")
SMALL = [node("system", 0), NOW, *gang(1)]
BUSY = [node("gpu-1"), dumped(pod("old", nodeName="gpu-1"), phase="Running"), NOW, *gang(1)]


def karpenter_refuses(text):
    return event("g-0", "FailedScheduling", f"Failed to schedule pod, {text}")
