"""Finds out why no trial in HyperNodes worked: the cluster is short, or the network topology is in the way."""

from __future__ import annotations

from gangsched.engine.volcano.actions.hypernode_trials import HyperNodeTrials, Trial
from gangsched.engine.volcano.actions.placing import still_needed, unrecorded
from gangsched.engine.volcano.actions.sub_job_sheet import SubJobSheet
from gangsched.engine.volcano.search import Search
from gangsched_framework.volcano import HyperNodeInfo, JobInfo, Refusal, Session, Statement, SubJobInfo, TaskInfo
from gangsched_framework.volcano.reasons import Shortfall
from gangsched_framework.volcano.topology import TOP


class _Anywhere(HyperNodeTrials):
    """Ignores the subgroups' network topologies."""

    def for_sub_job(self, sub_job: SubJobInfo, tasks: list[TaskInfo], within: HyperNodeInfo) -> Trial | None:
        return self.sub_job_in(sub_job, tasks, within)


class _Measuring(HyperNodeTrials):
    """Measures the shortfall of the first subgroup that its topology blocks, with the earlier subgroups placed."""

    shortfall: Shortfall | None = None

    def for_sub_job(self, sub_job: SubJobInfo, tasks: list[TaskInfo], within: HyperNodeInfo) -> Trial | None:
        trial = super().for_sub_job(sub_job, tasks, within)
        if trial is None and self.shortfall is None and sub_job.tier is not None:
            self.shortfall = _measure(self.session, self.search, sub_job, tasks[::-1])
        return trial


def explain_failure(session: Session, search: Search, job: JobInfo, sheet: SubJobSheet) -> None:
    """Fill in the job's diagnosis. Changes nothing else."""
    top, anywhere, measuring = session.topology.top, _Anywhere(session, search), _Measuring(session, search)

    def works(trials: HyperNodeTrials) -> bool:
        trial = trials.job_in(job, sheet, top)
        if trial is not None:
            trial.statement.revert()
        return trial is not None

    def measured() -> Shortfall:
        of_sub_job = measuring.shortfall if job.group.sub_groups and not works(measuring) else None
        tasks = [task for _, _, sub_job in sheet.line(session) for task in reversed(sheet.tasks[sub_job])]
        return of_sub_job or _measure(session, search, job, tasks)

    shortfall = also = None
    with unrecorded(session):
        if session.callbacks["hypernode_gradients"]:
            if works(anywhere):
                shortfall = measured()
            elif session.explaining:
                also = measured()
    if also is not None and also.tier < top.tier and also.fits < also.needed:
        session.changed[job].topology_limit = _message(session, job, also)
    if shortfall is None:
        works(anywhere)  # this time the refusals of queue and nodes are recorded
        return
    session.changed[job].shortfall = shortfall
    plugin = session.callbacks["hypernode_gradients"][0][0]
    session.refuse(job, Refusal("NetworkTopology", _message(session, job, shortfall), plugin=plugin))


def _measure(session: Session, search: Search, of: JobInfo | SubJobInfo, tasks: list[TaskInfo]) -> Shortfall:
    topology = session.topology
    tier = topology.top.tier if of.tier is None else of.tier
    allowed = [each for gradient in reversed(topology.allowed(topology.top, tier, of.hypernode)) for each in gradient]
    best, most = "", -1
    for hypernode, bound in sorted(zip(allowed, search.room(tasks, allowed), strict=True), key=lambda pair: -pair[1]):
        if bound <= most:
            break
        statement = Statement(session)
        for task in tasks:
            if (node := search.best_node(task, None, hypernode.placement)) is not None:
                (statement.allocate if task.fits(node.idle) else statement.pipeline)(task, node)
        if len(statement.tasks) > most:
            best, most = hypernode.name, len(statement.tasks)
        statement.revert()
    name, policy = (of.name, of.policy) if isinstance(of, SubJobInfo) else ("", None)
    return Shortfall(name, policy, tier, best, max(most, 0), still_needed(of), len(tasks))


def _message(session: Session, job: JobInfo, short: Shortfall) -> str:
    who = f"subgroup {short.sub_job}" if short.sub_job else "the job"
    rule = f"{who} must fit into one HyperNode of tier {short.tier} or lower"
    if short.hypernode == TOP:
        rule = f"{who} has a networkTopology"
    running = any(each.hypernode for each in job.sub_jobs if short.sub_job in ("", each.name))
    if not short.hypernode:
        return f"{rule}, and " + ("none holds all its running pods" if running else "there is none")
    best = f"{short.hypernode}, where it runs," if running else f"the best, {short.hypernode},"
    text = f"{rule}; {'the whole cluster' if short.hypernode == TOP else best} has free capacity for {short.fits} of"
    if short.fits < short.needed:
        beside = ", beside any subgroups placed before it" if short.sub_job and not job.is_ready else ""
        return f"{text} the {short.needed} needed{beside}"
    if job.group.sub_groups and not short.sub_job:
        return f"{text} {short.pending} pods, but not for the subgroups that it needs"
    if not _has_min_resources(session, job, short.hypernode):
        return f"{text} {short.pending} pods, and Volcano wants free capacity for its minResources"
    return f"{text} {short.pending} pods, but not for those that it needs"


def _has_min_resources(session: Session, job: JobInfo, name: str) -> bool:
    """Whether the free capacity of the HyperNode ``name`` covers the job's minResources."""
    topology = session.topology
    rows = [row for each in topology.hypernodes if each.name == name for row in topology.rows(each)]
    for resource, amount in enumerate(job.min_resources or ()):
        if amount > max(0, sum(session.nodes[row].future_idle[resource] for row in rows)):
            return False
    return True
