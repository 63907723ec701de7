"""pdb: vetoes the evictions of preempt and reclaim that a PodDisruptionBudget does not allow."""

from __future__ import annotations

from collections.abc import Sequence

from gangsched_framework.volcano import (
    JobInfo,
    Session,
    TaskInfo,
)
from gangsched_framework.volcano.budgets import over_budget
from gangsched_plugins.volcano.base import InTreePlugin


class Pdb(InTreePlugin):
    name = "pdb"

    def on_session_open(self, session: Session) -> None:
        # Unlike the eviction API, Volcano ignores a budget with an empty selector.
        self._budgets = [each for each in session.disruption_budgets if each.selector and not each.selector.empty]
        self._unlabelled: dict[JobInfo, TaskInfo] = {}
        session.add_preemptable(self._within_budgets)
        session.add_reclaimable(self._within_budgets)

    def _within_budgets(self, preemptor: TaskInfo, candidates: Sequence[TaskInfo]) -> list[TaskInfo]:
        """As in Volcano, every call starts from the full budgets, and a pod without labels is never a victim."""
        job = preemptor.job
        for task in candidates:
            if not task.pod.labels and (task.job.queue is not job.queue or task.job.priority < job.priority):
                self._unlabelled.setdefault(job, task)
        labelled = [task for task in candidates if task.pod.labels]
        protected = over_budget(self._budgets, labelled)
        return [task for task in labelled if task not in protected]

    def on_session_close(self, session: Session) -> None:
        for job, task in self._unlabelled.items():
            if job.counts.pending:
                text = f"the plugin pdb protects every pod without labels, such as {task.pod.key}; give it a label"
                session.warn(job, "pdb labels", text)
