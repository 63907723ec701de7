"""What the scheduler itself finds when it tries a job now, in one form for the kube cycle and for Volcano."""

from __future__ import annotations

from collections import Counter
from collections.abc import Container

from attrs import define, field

from gangsched.engine.kube.evaluate import Evaluation
from gangsched.engine.kube.reconcile import TreeError
from gangsched.engine.model.results import GroupResult, PodOutcome
from gangsched.why.state.jobs import Goal
from gangsched_framework.objects import EntityKey, Pod
from gangsched_framework.status import Code, GroupedRefusals
from gangsched_framework.volcano import Diagnosis, Limit
from gangsched_framework.volcano.infos import PIPELINED

_QUEUE_PLUGINS = ("Proportion", "Capacity")


@define(eq=False)
class Attempt:
    """The result of trying a job once.

    ``pod`` is the first pod that found no node, and ``group`` is its group. ``placed`` counts the pods of that group
    that found a node. ``reasons`` counts the nodes that refused ``pod``, by reason.

    ``refusal`` is a rejection that concerns no single node, such as PreFilter's. ``queue`` is a rejection by the job's
    queue or by the order of jobs. ``rolled_back`` counts the reverted pods of each group. ``pipelined`` means that the
    job fits once terminating pods are gone.
    """

    fits: bool = False
    pipelined: bool = False
    error: str = ""
    pod: Pod | None = None
    group: EntityKey | None = None
    placed: int = 0
    reasons: dict[str, int] = field(factory=dict)
    refusal: str = ""
    queue: str = ""
    limit: Limit | None = None
    plugin: str = ""
    """The plugin behind ``queue`` or ``refusal``."""
    enqueued: bool = True
    """False if Volcano's enqueue has refused the job."""
    rolled_back: dict[EntityKey, int] = field(factory=dict)


def of_cycle(evaluation: Evaluation, goal: Goal) -> Attempt:
    if evaluation is None or isinstance(evaluation, TreeError):
        return Attempt(error=str(evaluation or ""))
    if isinstance(evaluation, PodOutcome):
        return Attempt(fits=True) if evaluation.placed else _refused(evaluation)
    if evaluation.status.code is Code.ERROR:
        return Attempt(error=evaluation.status.message)
    wanted = {pod.key for pod in goal.pending}
    if any(outcome.info.pod.key in wanted for outcome in evaluation.placed()):
        return Attempt(fits=True)
    results = evaluation.by_key()
    failed = _failed(results.get(goal.group or evaluation.info.key, evaluation), {p.group_key for p in goal.pending})
    outcome = next((each for each in failed.pods if not each.placed), None)
    attempt = _refused(outcome) if outcome else Attempt(refusal=failed.status.message, plugin=failed.status.plugin)
    placed = {key: sum(each.placed for each in result.pods) for key, result in results.items()}
    attempt.group, attempt.placed = failed.info.key, placed.pop(failed.info.key)
    attempt.rolled_back = {key: count for key, count in placed.items() if count and results[key].ok}
    return attempt


def _failed(result: GroupResult, leaves: Container[EntityKey | None]) -> GroupResult:
    """Descend to the group to blame: a child that failed on a pod comes before one that was never tried."""
    children = [child for child in result.children if any(leaf.key in leaves for leaf in child.info.leaves())]
    if not children:
        return result
    return _failed(min(children, key=lambda child: (child.ok, not (child.pods or child.children))), leaves)


def _refused(outcome: PodOutcome) -> Attempt:
    assert outcome.status is not None
    pod, error = outcome.info.pod, outcome.fit_error
    if outcome.status.code is Code.ERROR:
        return Attempt(error=outcome.status.message)
    if error is not None and outcome.clear_nomination:  # Reserve has rejected it on one node
        (status,) = error.node_statuses.values()
        return Attempt(pod=pod, refusal=status.message, plugin=status.plugin)
    if error is None or error.pre_filter is not None:
        status = (error.pre_filter if error else None) or outcome.status
        if status.plugin in _QUEUE_PLUGINS:
            return Attempt(pod=pod, queue=status.message)
        return Attempt(pod=pod, refusal=status.message, plugin=status.plugin)
    statuses = error.node_statuses
    if isinstance(statuses, GroupedRefusals):
        reasons = statuses.reason_counts()
    else:
        reasons = Counter(reason for status in statuses.values() for reason in status.reasons)
    if error.excluded is not None and error.excluded_count:
        reasons[error.excluded.message] = error.excluded_count
    return Attempt(pod=pod, reasons=reasons)


def of_session(diagnosis: Diagnosis, goal: Goal) -> Attempt:
    attempt = Attempt(group=goal.job.root, placed=len(diagnosis.discarded))
    attempt.pod = next((pod for pod in goal.pending if pod.key in diagnosis.fit_errors), None)
    if attempt.pod is not None:
        attempt.reasons = dict(diagnosis.fit_errors[attempt.pod.key].reasons)
    if (cause := diagnosis.cause) is not None:
        attempt.queue, attempt.limit, attempt.plugin = str(cause), cause.limit, cause.plugin
        attempt.enqueued = "enqueue" not in diagnosis.refusals
    attempt.fits = not (cause or diagnosis.fit_errors or diagnosis.discarded)
    if attempt.fits and diagnosis.kept:
        attempt.fits, attempt.pipelined = False, PIPELINED in diagnosis.kept.values()
        if not attempt.pipelined:
            attempt.refusal = "its pods find nodes, but the job_ready callback of a plugin refuses to bind them"
    return attempt
