"""Why evictions did not start a job that still waits after the scheduler has done all it can."""

from __future__ import annotations

from collections import Counter

from gangsched.why.cluster import Cluster, Finding
from gangsched.why.jobs import Goal
from gangsched.why.wording import counted, listed
from gangsched_framework.volcano import Diagnosis


def why_no_preemption(cluster: Cluster, goal: Goal, finding: Finding) -> str:
    """Empty for a job that is not tried at all."""
    if not finding.needed:
        return ""
    if finding.cause == "pod-too-large":
        return "Preemption cannot help: the pod fits no empty node."
    if cluster.jobs.in_sessions(goal.pending[0]):
        return _in_session(cluster, cluster.session.get(cluster.entity_of(goal)) or Diagnosis())
    reclaim = " Only Volcano sessions reclaim from other queues." if finding.cause == "queue" and finding.left else ""
    return f"Preemption does not help: {_in_cycle(cluster, goal, finding)}.{reclaim}"


def _in_cycle(cluster: Cluster, goal: Goal, finding: Finding) -> str:
    pod = goal.pending[0]
    root, profile = cluster.root_of(pod), cluster.core.frameworks[pod.scheduler_name].profile
    plugins = profile.points.get("postFilter" if root is None else "podGroupPostFilter", ())
    if all(plugin.name == "DynamicResources" for plugin in plugins):  # its PostFilter only frees claims
        return "the profile has no preemption plugin"
    if "Never" in (pod.preemption_policy, (root or pod).preemption_policy):
        return "its preemptionPolicy is Never"
    if nominated := sorted({each.status.nominated_node_name for each in goal.pending} - {""}):
        return f"it is already nominated to {listed(nominated)}, and waits for the victims to end"
    priority = pod.priority if root is None else root.effective_priority
    lower = sum(count for other, count in cluster.priorities.items() if other < priority)
    if not lower:
        return f"no running pod has a priority below {priority}"
    if finding.cause == "queue" and not finding.left:
        return "evictions would not end the queue's refusal"
    return f"it would not fit even without the {counted(lower, 'pod')} of lower priority"


def _in_session(cluster: Cluster, diagnosis: Diagnosis) -> str:
    assert cluster.core.volcano is not None
    actions = cluster.core.volcano.config.actions
    if "preempt" not in actions and "reclaim" not in actions:
        return "Nothing is evicted: Volcano's actions include neither preempt nor reclaim."
    if diagnosis.refusals.keys() & {"session", "enqueue"}:
        return "Nothing is evicted: preempt and reclaim serve only jobs that their queue has admitted."
    sentences = []
    for action in ("preempt", "reclaim"):
        vetoes = Counter(veto.plugin for veto in diagnosis.vetoes if veto.action == action and veto.plugin)
        if action not in actions:
            reason = "it is not among Volcano's actions"
        elif vetoes:
            reason = listed(f"plugin {plugin} protects {counted(count, 'pod')}" for plugin, count in vetoes.items())
        else:
            reason = str(diagnosis.refusals.get(action, "it serves only jobs below their minimum"))
        sentences.append(f"No {action}: {reason}.")
    return " ".join(sentences)
