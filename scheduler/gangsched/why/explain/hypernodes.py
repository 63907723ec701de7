"""For ``explain``: the nodes that a pod's network topology allows."""

from __future__ import annotations

from gangsched.engine.volcano.actions.hypernode_trials import HyperNodeTrials
from gangsched.engine.volcano.actions.placing import unrecorded
from gangsched.engine.volcano.actions.shortfall import explain_failure
from gangsched.engine.volcano.actions.sub_job_sheet import SubJobSheet
from gangsched.engine.volcano.search import EVERYWHERE, Search
from gangsched_framework.placement import Placement
from gangsched_framework.status import Status, unschedulable
from gangsched_framework.volcano import Session, TaskInfo
from gangsched_framework.volcano.tiers import NETWORK_TOPOLOGY_AWARE


def allowed_nodes(session: Session, search: Search, task: TaskInfo) -> tuple[Placement, Status | None]:
    """The nodes of the HyperNode that the task's gang runs in or would get, and the status for all other nodes."""
    job, sub_job = task.job, task.sub_job
    if sub_job is None or task.best_effort or not job.has_topology or not session.callbacks["hypernode_gradients"]:
        return EVERYWHERE, None
    within = session.topology.top
    for of in (job, sub_job):
        if of.tier is not None and of.hypernode is not None:
            within = next((each for each in reversed(of.hypernode.path) if each.tier <= of.tier), of.hypernode)
    sheet = SubJobSheet.of(session, job)
    if task in sheet.tasks.get(sub_job, ()):
        if session.job_ready(job):
            sheet.tasks = {sub_job: sheet.tasks[sub_job]}
        with unrecorded(session):
            trial = HyperNodeTrials(session, search).for_job(job, sheet)
        if trial is not None:
            trial.statement.revert()
            within = trial.chosen.get(sub_job, trial.hypernode)
        else:
            explain_failure(session, search, job, sheet)
            if session.changed[job].shortfall is not None:
                return Placement("", ()), unschedulable(
                    "node(s) in no HyperNode that holds the gang", plugin=NETWORK_TOPOLOGY_AWARE
                )
    sub_job.near = sub_job.hypernode
    return within.placement, unschedulable(f"node(s) outside {within}", plugin=NETWORK_TOPOLOGY_AWARE)
