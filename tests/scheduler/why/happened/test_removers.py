"""The sentence on who has stopped a pod, its time, and what the job's rules then see of that pod."""

import pytest

from gangsched_framework.errors import GangschedError
from tests.scheduler.why.loss_records import (
    LOST,
    MARKED,
    PLACED,
    PREEMPTED,
    STOPPED,
    at,
    cluster,
    condition,
    cordoned,
    disrupted,
    ended,
    event,
    failed,
    happened,
    member,
    of_node,
    snapshot,
    train,
    undated,
)
from tests.scheduler.why.manifests import dumped, node, pod, priority_class, with_meta

POD = f"pod/{LOST}"
LOW = "The node was low on resource: memory."
FULL = "Pod ephemeral local storage usage exceeds the total limit of containers 1Gi."
SHUTDOWN = "Pod was terminated in response to imminent node shutdown."
BY_KUEUE = "Preempted to accommodate a workload (UID: 7, JobUID: 8)"
IGNORE = "If its podFailurePolicy begins with Ignore for DisruptionTarget, such a loss does not count."
RETRY = "A backoffLimit of 2 would have allowed another try."
WRITE_LESS = "Raise that limit in the pod's spec, or make it write less."
BUDGET = "A PodDisruptionBudget that allows no disruption makes a drain wait for its pods."
KEEP = 'Karpenter keeps an underused node if a pod on it has the annotation karpenter.sh/do-not-disrupt: "true".'
MORE = "Raise that container's memory {}, or make it use less. The input does not show how much it needs."


def marked(reason, message="", clock="10:50:00"):
    return [condition("DisruptionTarget", reason, message, clock)]


def crashed(*statuses, **status):
    return member(phase="Failed", containerStatuses=[each for some in statuses for each in some], **status)


def deleting(manifest):
    return with_meta(manifest, deletionTimestamp=at("10:50:30"))


def with_memory_limit(manifest):
    manifest["spec"]["containers"][0]["resources"]["limits"]["memory"] = "2Gi"
    return manifest


REMOVALS = {
    "reclaim": (
        [event("Evict", "Pod is evicted, because of reclaim")],
        f"Volcano's reclaim action evicted {POD} for a job of another queue. It does not record for which job.",
        "an eviction by Volcano (reclaim)",
        (IGNORE, RETRY),
    ),
    "preempt": (
        [PLACED, event("Evict", "Pod is evicted, because of preempt")],
        f"Volcano's preempt action evicted {POD} on m. It does not record for which job.",
        "an eviction by Volcano (preempt)",
        (IGNORE, RETRY),
    ),
    "shuffle": (
        [event("Evict", "Pod is evicted, because of shuffle")],
        f"Volcano's shuffle action evicted {POD}.",
        "an eviction by Volcano (shuffle)",
        (IGNORE, RETRY),
    ),
    "preemptor by uid": (
        [PREEMPTED],
        f"The scheduler preempted {POD} on n for job/default/urgent.",
        "a preemption by job/default/urgent",
        ("With a priority of 9 or more, job/default/urgent could not preempt it.", IGNORE, RETRY),
    ),
    "preemptor by name": (
        [
            priority_class("top", 20),
            dumped(pod("vip", 0, nodeName="n", priorityClassName="top", priority=20), phase="Running"),
            event("Preempted", "Preempted by default/vip on node n"),
        ],
        f"The scheduler preempted {POD} on n for pod/default/vip.",
        "a preemption by pod/default/vip",
        ("With a priority of 20 or more (class top), pod/default/vip could not preempt it.", IGNORE, RETRY),
    ),
    "unnamed preemptor": (
        [event("Preempted", "Preempted by a pod on node n")],
        f"The scheduler preempted {POD} on n. The input does not say for which job.",
        "a preemption",
        (IGNORE, RETRY),
    ),
    "named scheduler": (
        [disrupted("PreemptionByScheduler", "batch: preempting to accommodate a higher priority pod")],
        f"The scheduler batch preempted {POD} on n. The input does not say for which job.",
        "a preemption",
        (IGNORE, RETRY),
    ),
    "kueue": (
        [event("Stopped", BY_KUEUE)],
        f"Kueue preempted {POD} for a Workload that the input lacks (UID 7).",
        "an eviction by Kueue",
        (RETRY,),
    ),
    "underused node": (
        [event("Evicted", "Evicted pod: Underutilized")],
        f"Karpenter evicted {POD}, to remove the node (Underutilized).",
        "an eviction by Karpenter",
        (KEEP, IGNORE, RETRY),
    ),
    "drifted node": (
        [event("Evicted", "Evicted pod: Drifted")],
        f"Karpenter evicted {POD}, to remove the node (Drifted).",
        "an eviction by Karpenter",
        (IGNORE, RETRY),
    ),
    "karpenter without a motive": (
        [event("Evicted", "Evicted pod")],
        f"Karpenter evicted {POD}, to remove the node.",
        "an eviction by Karpenter",
        (IGNORE, RETRY),
    ),
    "grace period of the node": (
        [event("Disrupted", "Deleting the pod to accommodate the terminationTime of the node")],
        f"Karpenter evicted {POD}, at the end of the node's terminationGracePeriod.",
        "an eviction by Karpenter",
        (RETRY,),
    ),
    "vertical autoscaler": (
        [event("EvictedByVPA", "Pod was evicted by VPA Updater")],
        f"vertical-pod-autoscaler evicted {POD}, to change its requests.",
        "an eviction by vertical-pod-autoscaler",
        (IGNORE, RETRY),
    ),
    "descheduler without a strategy": (
        [event("NotSet", "pod eviction from n node by sigs.k8s.io/descheduler")],
        f"The descheduler evicted {POD}.",
        "an eviction by the descheduler",
        (IGNORE, RETRY),
    ),
    "pressure, by the event": (
        [event("Evicted", LOW)],
        f"The kubelet evicted {POD}: {LOW}",
        "an eviction by the kubelet",
        (IGNORE, RETRY),
    ),
    "pressure, by the status, which outranks the event": (
        [
            member(phase="Failed", reason="Evicted", message=LOW, conditions=marked("TerminationByKubelet")),
            event("Evicted", "Older words"),
        ],
        f"The kubelet evicted {POD} on n: {LOW}",
        "an eviction by the kubelet",
        (IGNORE, RETRY),
    ),
    "pressure without the condition": (
        [member(phase="Failed", reason="Evicted", message=LOW), STOPPED],
        f"The kubelet evicted {POD} on n: {LOW}",
        "an eviction by the kubelet",
        (RETRY,),
    ),
    "storage limit": (
        [event("Evicted", FULL)],
        f"The kubelet evicted {POD}: {FULL}",
        "an eviction by the kubelet",
        (WRITE_LESS,),
    ),
    "shutdown": (
        [disrupted("TerminationByKubelet", SHUTDOWN)],
        f"The kubelet evicted {POD} on n: {SHUTDOWN}",
        "an eviction by the kubelet",
        (IGNORE, RETRY),
    ),
    "refusal that speaks of a limit": (
        [
            member(phase="Failed", reason="OutOfpods", message="It exceeds the pod limit", startTime=at("10:00:00")),
            STOPPED,
        ],
        f"The kubelet refused {POD} on n: It exceeds the pod limit.",
        "a refusal by the kubelet (OutOfpods)",
        (RETRY,),
    ),
    "deadline of the pod": (
        [event("DeadlineExceeded", "Pod was active on the node longer than the specified deadline")],
        f"The kubelet stopped {POD} at the pod's activeDeadlineSeconds.",
        "the deadline of a pod",
        (),
    ),
    "lost node": (
        [member(phase="Failed", reason="NodeLost"), STOPPED],
        f"Node n was lost or deleted, and {POD} with it.",
        "the loss of node n",
        (IGNORE, RETRY),
    ),
    "another controller": (
        [disrupted("ByOperator", "It makes room")],
        f"A controller removed {POD} on n (ByOperator): It makes room.",
        "a disruption (ByOperator)",
        (IGNORE, RETRY),
    ),
    "exit": (
        [crashed(ended(code=3, restartCount=0))],
        f"Container main of {POD} on n exited with code 3.",
        "an exit with code 3",
        (),
    ),
    "exit after an earlier OOM kill": (
        [crashed([ended(code=3, restartCount=1)[0] | ended("OOMKilled", state="lastState")[0]])],
        f"Container main of {POD} on n exited with code 3. The kubelet has restarted it 1 time.",
        "an exit with code 3",
        (),
    ),
    "OOM kill of a child process, which outranks an exit": (
        [crashed(ended(code=1), ended("OOMKilled", 0, name="loader"), ended("Completed", 0, name="log"))],
        f"Container loader of {POD} on n ran out of memory (OOMKilled). It has no limit.",
        "an OOM kill",
        (MORE.format("request"),),
    ),
    "OOM kill of a pod that is being deleted": (
        [deleting(with_memory_limit(crashed(ended("OOMKilled"))))],
        f"Container main of {POD} on n ran out of memory (OOMKilled). Its limit is 2Gi.",
        "an OOM kill",
        (MORE.format("limit"),),
    ),
}


@pytest.mark.parametrize(("records", "text", "after", "prevention"), REMOVALS.values(), ids=REMOVALS)
def test_a_removal_is_told_with_its_time_and_the_advice_that_fits_it(records, text, after, prevention):
    found = happened(failed(), *records)
    assert [(loss.text, loss.time, loss.certain) for loss in found.losses] == [(text, at("10:50:00"), True)]
    assert (found.after, found.prevention) == (after, prevention)


NO_REMOVALS = {
    "Evict of another program": [event("Evict", "Pod is evicted")],
    "Stopped for no preemption": [event("Stopped", "Not admitted by cluster queue")],
    "Disrupted for another reason": [event("Disrupted", "Something else")],
    "cancelled deletion": [event("TaintManagerEviction", f"Cancelling deletion of Pod default/{LOST}")],
    "exit of a pod that is being deleted": [deleting(crashed(ended(code=143)))],
    "container that has succeeded": [crashed(ended("Completed", 0))],
    "failed pod on a cordoned node": [cordoned(), member(on="m", phase="Failed")],
}


@pytest.mark.parametrize("records", NO_REMOVALS.values(), ids=NO_REMOVALS)
def test_a_record_that_only_resembles_a_removal_is_no_loss(records):
    assert happened(failed(), *records).losses == ()


def test_a_refused_eviction_does_not_hide_the_restarts_of_a_running_pod():
    restarted = member(containerStatuses=ended(code=3, state="lastState", restartCount=2))
    found = happened(
        dumped(train(backoffLimit=6), active=1), restarted, event("ScaleDown", "deleting pod for node scale down")
    )
    assert found.lines() == [
        f"{at('10:50:00')}: Container main of {POD} on n exited with code 3. The kubelet has restarted it 2 times."
    ]


@pytest.mark.parametrize(
    ("record", "code", "rule"),
    [
        (crashed(ended(code=42)), 42, "podFailurePolicy"),
        (crashed(ended(code=42)), 143, "backoffLimit"),
        (PREEMPTED, 143, "podFailurePolicy"),
    ],
)
def test_a_policy_sees_the_recorded_exit_code_or_else_that_of_sigterm(record, code, rule):
    policy = {"rules": [{"action": "FailJob", "onExitCodes": {"operator": "In", "values": [code]}}]}
    assert happened(failed(podFailurePolicy=policy), record).rule == rule


@pytest.mark.parametrize("case", ["deadline of the pod", "storage limit"])
def test_a_policy_for_disruptions_does_not_match_a_limit_of_the_pod_itself(case):
    policy = {"rules": [{"action": "FailJob", "onPodConditions": [{"type": "DisruptionTarget"}]}]}
    assert happened(failed(podFailurePolicy=policy), *REMOVALS[case][0]).rule == "backoffLimit"


# --- nodes ------------------------------------------------------------------------------------------------------------

DELETED = f"The taint manager deleted {POD} on m"
NOT_READY = f"{DELETED}, because the node was not ready or unreachable."
TAINTED = f"{DELETED}. The node has the NoExecute taint team."
UNTAINTED = f"{DELETED}, for a NoExecute taint that the input no longer shows. A node that is not ready gets one."


def tainted(clock="10:49:59", effect="NoExecute"):
    return dumped(node("m", taints=[{"key": "team", "effect": effect, "timeAdded": at(clock)}]))


@pytest.mark.parametrize(
    ("records", "text"),
    [
        ([MARKED, tainted()], TAINTED),
        ([MARKED, tainted("10:50:30")], TAINTED),  # the clocks of two programs may differ by that much
        ([MARKED, tainted("10:50:31")], UNTAINTED),
        ([MARKED, tainted(effect="NoSchedule")], UNTAINTED),
        ([MARKED, tainted(), of_node("NodeNotReady", "10:45:00")], TAINTED),
        ([MARKED, of_node("NodeNotReady", "10:50:00")], NOT_READY),
        ([MARKED, of_node("NodeNotReady", "10:50:01")], UNTAINTED),
        ([member(on="m", phase="Failed", conditions=marked("DeletionByTaintManager")), tainted()], TAINTED),
        ([undated(event("TaintManagerEviction", MARKED["message"])), tainted()], TAINTED),
        ([undated(event("TaintManagerEviction", MARKED["message"])), of_node("NodeNotReady", "10:45:00")], UNTAINTED),
    ],
)
def test_the_taint_manager_is_explained_by_what_the_node_had_at_that_time(records, text):
    assert [loss.text for loss in happened(failed(), PLACED, *records).losses] == [text]


EVICTED = (f"Somebody evicted {POD} on m by the Eviction API, as a drain or a descheduler does.", "an eviction", True)
DRAINED = (f"Node m was drained: it was cordoned, and the Eviction API evicted {POD}.", "a drain of m", True)
PROBABLY = (DRAINED[0].replace("was drained", "was probably drained"), "what was probably a drain of m", False)
CLOSED = dumped(node("m", unschedulable=True))
CORDON, UNCORDON = "NodeNotSchedulable", "NodeSchedulable"


@pytest.mark.parametrize(
    ("records", "expected"),
    [
        ([cordoned("09:50:00")], DRAINED),
        ([cordoned("09:49:59")], PROBABLY),
        ([CLOSED], PROBABLY),
        ([cordoned("08:00:00"), of_node(CORDON, "10:40:00")], DRAINED),
        ([of_node(CORDON, "10:40:00"), event(CORDON, "earlier", "08:00:00", "m", "Node")], DRAINED),
        ([of_node(CORDON, "10:40:00"), of_node(UNCORDON, "10:30:00")], DRAINED),
        ([of_node(CORDON, "10:40:00"), of_node(UNCORDON, "10:40:00")], DRAINED),
        ([of_node(CORDON, "10:40:00"), of_node(UNCORDON, "10:49:59")], EVICTED),
        ([of_node(CORDON, "10:40:00"), of_node(UNCORDON, "10:50:00")], DRAINED),
        ([undated(of_node(CORDON, "10:40:00"))], EVICTED),
    ],
)
def test_an_eviction_is_a_certain_drain_only_in_the_hour_after_a_cordon(records, expected):
    found = happened(failed(), member(on="m", phase="Failed", conditions=marked("EvictionByEvictionAPI")), *records)
    assert [(loss.text, found.after, loss.certain) for loss in found.losses] == [expected]
    assert (BUDGET in found.prevention) == (expected != EVICTED)


def test_an_eviction_of_unknown_time_is_no_certain_drain():
    mark = {"type": "DisruptionTarget", "status": "True", "reason": "EvictionByEvictionAPI"}
    [loss] = happened(
        failed(), member(on="m", phase="Failed", conditions=[mark]), cordoned(), of_node(UNCORDON, "10:55:00")
    ).losses
    assert (loss.text, loss.time, loss.certain) == (PROBABLY[0], None, False)


GONE = f"Node m was cordoned, and {POD} is gone from it. That was probably a drain."
REMOVED = f"Node m was deleted, and {POD} is gone with it."
ABSENT = f"Node m is not in the input, and {POD} is gone from it. It was probably deleted."


@pytest.mark.parametrize(
    ("records", "text", "clock"),
    [
        ([PLACED, cordoned("10:49:00")], GONE, "10:49:00"),
        ([PLACED, of_node(CORDON, "10:49:00")], GONE, "10:49:00"),
        ([event("Scheduled", PLACED["message"], "10:49:00"), cordoned("10:49:00")], GONE, "10:49:00"),
        ([PLACED, CLOSED, undated(of_node(CORDON, "10:49:00"))], GONE, None),
        ([undated(PLACED), cordoned("10:49:00")], GONE, "10:49:00"),
        ([STOPPED, CLOSED], GONE, "10:50:00"),
        ([STOPPED, cordoned("10:50:00")], GONE, "10:50:00"),
        ([STOPPED, cordoned("09:50:00")], GONE, "10:50:00"),
        ([STOPPED, cordoned("09:49:59")], None, None),
        ([STOPPED, cordoned("10:50:01")], None, None),
        ([PLACED, of_node("DeletingNode", "10:49:00"), of_node("RemovingNode", "10:49:05")], REMOVED, "10:49:00"),
        ([PLACED], ABSENT, None),
        ([PLACED, snapshot("Node")], None, None),
        ([PLACED, dumped(node("m"))], None, None),
        ([PLACED, STOPPED], None, None),
        ([event("Scheduled", "Bound")], None, None),
    ],
)
def test_the_node_of_a_pod_that_is_gone_only_suggests_a_cause(records, text, clock):
    found = happened(failed(), *records)
    assert [(loss.text, loss.time, loss.certain) for loss in found.losses] == [
        (text, clock and at(clock), False)
    ] * bool(text)
    gists = {None: "", GONE: "what was probably a drain of m"}
    assert found.after == gists.get(text, "what was probably the loss of node m")


def test_a_pod_that_only_its_node_tells_of_has_no_answer_of_its_own():
    with pytest.raises(GangschedError, match=LOST):
        cluster(PLACED, cordoned()).why(POD)
    namesake = event("Preempted", PREEMPTED["message"], "09:00:00", uid="earlier")
    assert cluster(PLACED, cordoned(), namesake).why(POD).happened.cause == "preemption"
