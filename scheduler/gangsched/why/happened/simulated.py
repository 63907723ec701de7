"""Tells what the simulation itself has done to a workload or a pod."""

from __future__ import annotations

from gangsched.host.eviction_effects import EVICTION_API, Removal
from gangsched.host.pod_failure import EXIT
from gangsched.why.happened.kueue import SUSPENDS
from gangsched.why.model import Happened, Loss, LossCause
from gangsched.why.state.cluster import Cluster
from gangsched.why.state.times import of_engine, written


def happened_in_model(cluster: Cluster, holder: str, pod: str = "") -> Happened | None:
    """``holder`` is a key of ``EvictionEffects.removals``. ``pod`` limits the answer to the pod with that key."""
    effects = cluster.engine.api_server.eviction_effects
    removals = [pair for pair in effects.removals.get(holder, {}).items() if pod in ("", pair[0])]
    if not removals:
        return None
    removals.sort(key=lambda pair: pair[1].time)
    losses = tuple(_loss(cluster, *pair) for pair in removals)
    # When one victim restarts or ends its job, the rules are not asked about the others.
    latest = [each for _, each in removals if each.time == removals[-1][1].time]
    ruled = next((each for each in latest[::-1] if each.reaction), latest[-1])
    cause, _, gist = _worded(cluster, "", ruled)
    return Happened(
        outcome="failed" if holder in effects.failed else "",
        time=losses[-1].time if holder in effects.failed else None,
        cause=cause,
        after=gist,
        losses=losses,
        rule=ruled.rule,
        reaction=SUSPENDS if ruled.is_suspended else ruled.reaction,
    )


def _loss(cluster: Cluster, pod: str, removal: Removal) -> Loss:
    cause, text, _ = _worded(cluster, f"pod/{pod.partition('/')[2]}", removal)
    time = written(of_engine(cluster, removal.time))
    return Loss(cause, text, pod, removal.node, "" if cause == "exit" else removal.by, time, simulated=True)


def _worded(cluster: Cluster, pod: str, removal: Removal) -> tuple[LossCause, str, str]:
    """The cause, the sentence and the gist."""
    by, node = cluster.titles.get(removal.by, removal.by), removal.node
    if removal.is_suspended:
        motive = {"localqueue": f"by a rule of {by}", "node": f"because {by} has failed"}.get(by.partition("/")[0])
        where = f"on {node}" if node else "before it had a node"
        return "kueue", f"Kueue evicted {pod} {where}, {motive or f'for {by}'}.", "an eviction by Kueue"
    if not by:
        return "lost-node", f"Node {node} failed, and {pod} with it.", f"the loss of node {node}"
    if (code := by.removeprefix(f"{EXIT}/")) != by:
        return "exit", f"A container of {pod} exited with code {code}.", f"an exit with code {code}"
    if by == EVICTION_API:
        return "eviction", f"A call of the Eviction API evicted {pod} on {node}.", "an eviction"
    if by.startswith("node/"):
        return "drain", f"A drain of {node} evicted {pod}.", f"a drain of {node}"
    return "preemption", f"The scheduler evicted {pod} on {node} for {by}.", f"a preemption by {by}"
