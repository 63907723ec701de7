"""Tries a job, and inside that each of its subgroups, in HyperNodes (allocateForJob, allocateForSubJob)."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from heapq import heappop, heappush
from operator import attrgetter

from attrs import define, field

from gangsched.engine.volcano.actions.placing import place_tasks
from gangsched.engine.volcano.actions.sub_job_sheet import SubJobSheet
from gangsched.engine.volcano.search import Search
from gangsched_framework.volcano import HyperNodeInfo, JobInfo, Session, Statement, SubJobInfo, TaskInfo


@define(eq=False)
class Trial:
    """A placement that works. ``left``: the tasks not tried yet. ``chosen``: each placed subgroup's HyperNode."""

    hypernode: HyperNodeInfo
    statement: Statement
    left: dict[SubJobInfo, list[TaskInfo]]
    score: float = 0.0
    chosen: dict[SubJobInfo, HyperNodeInfo] = field(factory=dict)


@define(eq=False)
class HyperNodeTrials:
    """Tries jobs and subgroups in HyperNodes.

    A method that returns a Trial leaves its steps in the session. One that returns None has changed nothing.
    """

    session: Session
    search: Search

    def for_job(self, job: JobInfo, sheet: SubJobSheet) -> Trial | None:
        return self._best(job, self.session.topology.top, lambda hypernode: self.job_in(job, sheet, hypernode))

    def for_sub_job(self, sub_job: SubJobInfo, tasks: list[TaskInfo], within: HyperNodeInfo) -> Trial | None:
        return self._best(sub_job, within, lambda hypernode: self.sub_job_in(sub_job, tasks, hypernode))

    def job_in(self, job: JobInfo, sheet: SubJobSheet, hypernode: HyperNodeInfo) -> Trial | None:
        """Place subgroups in the HyperNode until the job is ready.

        The trial's score is the sum of the subgroups' scores.
        """
        session = self.session
        trial, line = Trial(hypernode, Statement(session), dict(sheet.tasks)), sheet.line(session)
        before: dict[SubJobInfo, HyperNodeInfo | None] = {}
        while line:
            sub_job = heappop(line)[2]
            part = self.for_sub_job(sub_job, trial.left.pop(sub_job), hypernode)
            if part is None:
                continue
            before.setdefault(sub_job, sub_job.hypernode)
            sub_job.hypernode = trial.chosen[sub_job] = part.hypernode.joined(sub_job.hypernode)
            trial.statement.merge(part.statement)
            trial.score += part.score
            trial.left |= part.left
            if session.job_ready(job):
                break
            if part.left:
                heappush(line, sheet.entry(session, sub_job))
        for sub_job, earlier in before.items():
            sub_job.hypernode = earlier
        if trial.chosen and (session.job_ready(job) or session.rejection("job_pipelined", job) is None):
            return trial
        trial.statement.discard()
        return None

    def sub_job_in(self, sub_job: SubJobInfo, tasks: list[TaskInfo], hypernode: HyperNodeInfo) -> Trial | None:
        session, left = self.session, list(tasks)
        statement = place_tasks(session, self.search, left, set(), hypernode.placement)
        if statement.tasks and (session.sub_job_ready(sub_job) or session.sub_job_pipelined(sub_job)):
            return Trial(hypernode, statement, {sub_job: left} if left else {})
        statement.discard()
        return None

    def _best(
        self, of: JobInfo | SubJobInfo, within: HyperNodeInfo, attempt: Callable[[HyperNodeInfo], Trial | None]
    ) -> Trial | None:
        """The trial with the highest score in the first gradient that has any. A tie goes to the first HyperNode."""
        for gradient in self.session.gradients(of, within):
            hypernodes = self.search.worth_trying(of, gradient)
            scores = self.search.foreseen_scores(of, hypernodes)
            if scores is None:
                if (trial := self._try_all(of, hypernodes, attempt)) is not None:
                    return trial
                continue
            for at in sorted(range(len(scores)), key=scores.__getitem__, reverse=True):
                if (trial := attempt(hypernodes[at])) is not None:
                    if isinstance(of, SubJobInfo):
                        trial.score = scores[at]
                    return trial
        return None

    def _try_all(
        self,
        of: JobInfo | SubJobInfo,
        hypernodes: Sequence[HyperNodeInfo],
        attempt: Callable[[HyperNodeInfo], Trial | None],
    ) -> Trial | None:
        trials = []
        for trial in filter(None, map(attempt, hypernodes)):
            trial.statement.revert()
            trials.append(trial)
        if not trials:
            return None
        if isinstance(of, SubJobInfo):
            scores = self.session.hypernode_scores(of, [trial.hypernode for trial in trials])
            for trial, score in zip(trials, scores.tolist(), strict=True):
                trial.score = score
        best = max(trials, key=attrgetter("score"))
        best.statement.redo()
        return best
