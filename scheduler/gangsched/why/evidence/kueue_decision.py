"""Describes why Kueue admits a job or not. The simulation in ``host/kueue`` decides, and supplies the reasons."""

from __future__ import annotations

from collections.abc import Sequence

from gangsched.host.kueue.controller import Kueue
from gangsched.host.kueue.preemption import Protection
from gangsched.host.kueue.quota import Queue, QuotaNode
from gangsched.host.kueue.reasons import Barrier, Shortage, Unused, later_free_flavors, out_of_reach, ruled_out_flavors
from gangsched.host.kueue.workload import Workload
from gangsched.manifests.kueue.objects import LOWER_OR_NEWER, NEVER
from gangsched.why.evidence.kueue_quota import Wait, Waits
from gangsched.why.wording import amount, listed, number

_MOST_FLAVORS = 3


def admission_text(kueue: Kueue, workload: Workload) -> str:
    """Return a clause that says how Kueue admitted a Workload, such as "in flavor a100, by preempting job-b".

    The clause names the assigned flavors, the resources that the ClusterQueue borrows, and the preempted jobs.
    """
    queue = kueue.queues.all[workload.admitted_by]
    flavors = dict.fromkeys(flavor for flavor, _ in workload.usage)
    text = f"in flavor {listed(flavors)}" if flavors else "without any quota"
    if borrowed := dict.fromkeys(key[1] for key in workload.usage if queue.borrows([key])):
        text += f", where ClusterQueue {queue.name} then borrows {listed(borrowed)}"
    if victims := kueue.preempted.get(workload.key):
        text += f", by preempting {listed(victims, 8)}"
    stops = queue.spec.stops_at_preemption if victims else borrowed and queue.spec.stops_at_borrowing
    if stops and (free := later_free_flavors(kueue.assigner, workload, queue, may_borrow=bool(victims))):
        setting = "whenCanPreempt" if victims else "whenCanBorrow"
        text += f"; flavorFungibility.{setting} ends the search there, although flavor {free[0]} has free quota"
    return text


def retry_text(before: Kueue, after: Kueue, workload: Workload) -> str:
    """Return a sentence that says whether Kueue would now admit a pending Workload that seems to have enough quota.

    To find out, the caller copies the cluster and lets Kueue try all pending Workloads again. ``before`` is Kueue's
    original state, and ``after`` is its state in the copy after that retry. ``workload`` must come from ``after``.
    """
    if workload.admitted_by:
        return f"By the quotas in the input, Kueue could admit it now, {admission_text(after, workload)}."
    was_pending = (after.members.workloads.get(each.key) for each in before.queues.line_of)
    first = listed(each.name for each in was_pending if each is not None and each.admitted_by)
    outcome = f"would first admit {first}" if first else "would still not admit it"
    wait = Waits(after).of(workload)
    return f"By the quotas in the input, Kueue {outcome}{f', and then {wait.text}' if wait else ''}."


def unused_lines(kueue: Kueue, workload: Workload, queue: Queue, lacks: Sequence[Shortage]) -> list[str]:
    """Return sentences that name unused Kueue quota, and the rule that stops the Workload from using that quota."""
    short = {key: needed for each in lacks for key, needed in each.short.items()}
    by_barrier: dict[Barrier, list[str]] = {}
    for unused in out_of_reach(queue, short, kueue.queues.all.values()):
        by_barrier.setdefault(unused.barrier, []).append(_barrier_text(queue, unused))
    lines = [f"It cannot borrow {'; nor '.join(texts[:2])}." for texts in by_barrier.values()]
    ruled_out = ruled_out_flavors(kueue.assigner, workload, queue, short)
    lines += (f"Flavor {name} has free quota, but {why}." for name, why in list(ruled_out.items())[:_MOST_FLAVORS])
    for each in lacks:
        if each.is_passed_over:
            search = "Kueue's search (flavorFungibility) settles on another flavor, in which the job is not admitted"
            lines.append(f"Flavor {each.flavor} could admit it, but {search}.")
    return lines


def _barrier_text(queue: Queue, unused: Unused) -> str:
    barrier, node, (flavor, resource), stored = unused
    if barrier is Barrier.BORROWING_LIMIT:
        limit = number(resource, stored)
        return f"enough {resource} in flavor {flavor}, because the borrowingLimit of {_title(node)} is {limit}"
    what = f"the {amount(resource, stored)} in flavor {flavor} that {_title(node)} leaves unused"
    if barrier is Barrier.LENDING_LIMIT:
        limit = number(resource, node.quotas[unused.key].lending_limit or 0)
        return f"{what}, because the lendingLimit of {node.name} is {limit}"
    if barrier is Barrier.UNLISTED_FLAVOR:
        return f"{what}, because {_title(queue)} does not list that flavor (a nominalQuota of 0 is enough)"
    if alone := next((each for each in (queue, node) if each.parent is None and not each.children), None):
        return f"{what}, because {_title(alone)} is in no cohort"
    return f"{what}, because that is in cohort {node.root.name}, and {_title(queue)} is in {queue.root.name}"


def _title(node: QuotaNode) -> str:
    return f"{'Cohort' if node.children else 'ClusterQueue'} {node.name}"


def preemption_text(workload: Workload, queue: Queue, wait: Wait) -> str:
    """Return text that explains which rules stop Kueue from preempting other jobs to admit this Workload.

    The text has one sentence for each ResourceFlavor in which the Workload lacks quota, for at most three flavors.
    """
    sentences = []
    for lack in wait.shortages:
        by_rule: dict[Protection, list[Workload]] = {}
        for holder in (each for each in dict.fromkeys((*wait.holders, *lack.holders)) if each in lack.holders):
            by_rule.setdefault(lack.holders[holder], []).append(holder)
        if by_rule and not lack.is_too_small and not lack.is_passed_over:
            clauses = (_rule_text(rule, by_rule[rule], workload, queue, lack) for rule in Protection if rule in by_rule)
            what = (
                "free capacity" if wait.unplaced and lack is wait.shortages[0] else listed(key[1] for key in lack.short)
            )
            sentences.append(f"For {what} in flavor {lack.flavor}, {'; '.join(clauses)}.")
    return " ".join(sentences[:_MOST_FLAVORS])


def _rule_text(rule: Protection, holders: Sequence[Workload], workload: Workload, queue: Queue, lack: Shortage) -> str:
    spec, names = queue.spec, listed(each.name for each in holders)
    borrowed = listed(f"{resource} in flavor {flavor}" for flavor, resource in lack.must_borrow)
    if rule is Protection.NONE:
        return f"what Kueue may preempt of {names} frees too little quota"
    if rule is Protection.NOT_BORROWING:
        return f"it cannot reclaim from {names}, whose queue or cohort does not borrow that quota"
    if rule is Protection.ABOVE_NOMINAL:
        policies = (
            "reclaimWithinCohort and borrowWithinCohort are" if spec.reclaim == NEVER else "borrowWithinCohort is"
        )
        why = f"it must borrow {borrowed} even if its queue is empty, and {policies} Never"
    elif rule is Protection.FAIR_SHARE:
        why = "fair sharing does not allow it: with this job, its own queue or cohort would have too high a share"
    elif rule is Protection.WHILE_BORROWING:
        policy = "is Never"
        if spec.preempts_while_borrowing:
            policy = f"allows only priorities below its own ({workload.priority})"
            if spec.max_priority_threshold is not None:
                policy += f" and up to the maxPriorityThreshold of {spec.max_priority_threshold}"
        why = f"it must borrow {borrowed}, and borrowWithinCohort {policy}"
    else:
        is_own = rule is Protection.WITHIN_QUEUE
        policy = spec.within_queue if is_own else spec.reclaim
        why = f"{'withinClusterQueue' if is_own else 'reclaimWithinCohort'} is {policy}"
        if policy != NEVER:
            why += f", and its own priority ({workload.priority}) is not higher"
            why += ", nor is it an older job of equal priority" if policy == LOWER_OR_NEWER else ""
    return f"it cannot preempt {names}, because {why}"
