"""Adds a job's outstanding lifecycle steps to an answer, so that a blocked job is not simply called running."""

from __future__ import annotations

from attrs import evolve

from gangsched.host.jobs.index import state_of
from gangsched.manifests.dumps.facts import has_server_uid
from gangsched.manifests.workloads.keys import workload_key
from gangsched.why.answers.case import Case
from gangsched.why.answers.walk import Walk
from gangsched.why.happened.dumped import NO_CAUSE
from gangsched.why.happened.removers import sentence
from gangsched.why.model import Answer, Cause, Forecast, OpenStep


def walk_of(case: Case, cause: Cause | None = None) -> Walk:
    question, groups = case.question, [group for job in case.jobs for group in job.groups]
    family = question.families.of((case.workload, *map(workload_key, groups)), case.pods)
    pods = family.pods if case.is_named and case.part is None else case.pods
    return Walk(question.families.traces, family, pods, groups, cause)


def open_steps(case: Case, cause: Cause | None = None) -> list[OpenStep]:
    """Return the steps that the job still has to go through, such as admission or pod creation.

    The steps are read from the statuses in a cluster dump, so the list is empty for plain manifests, which have no
    status. The list is also empty once the simulation has placed pods of the job, because the dumped statuses are then
    out of date.

    These are no open steps: a completed child workload, a replaced pod, a container that is ready again, a failed index
    of a Job, an unready worker of a RayService, and a pod that is unready because one container has completed. An init
    container that has run for 5 minutes gives its job the cause ``not-started``.
    """
    given = case.question.as_read
    is_outdated = any(
        pod.node_name and (pod.key in given.engine.bindings or not has_server_uid(pod)) for pod in case.pods
    )
    return walk_of(case, cause).steps() if given.facts.is_dump and not is_outdated else []


def with_steps(case: Case, answer: Answer) -> Answer:
    """Add to an answer of ``gangsched why`` the steps that the job still has to go through, and return the new answer.

    The given answer describes a job as running as soon as all its pods have nodes. Such a job can still be blocked, for
    example if a kubelet never starts one of the pods. The new answer then has the cause "stalled", and its summary
    describes the first blocking step.
    """
    steps = open_steps(case, answer.cause)
    answer = _with_faults(case, evolve(answer, steps=tuple(steps)))
    # The pods of a Workload may all have ended while the Workload has not.
    if answer.cause or not steps or not (answer.state == "running" or case.name.startswith("workload/")):
        return answer
    if (first := next((step for step in steps if step.blocks), None)) is None:
        return evolve(answer, summary=answer.summary.replace("Nothing waits:", "No pod waits for a node:"))
    return evolve(
        answer,
        state=state_of(answer.bound, answer.bound + 1),
        cause="stalled",
        summary=first.line(),
        reported=walk_of(case).recent_warnings(),
        forecast=answer.forecast and Forecast(reason="the model cannot tell when this cause ends"),
    )


def _with_faults(case: Case, answer: Answer) -> Answer:
    """Return the answer with hints on why the job failed, if the answer says that the input names no cause.

    The hints replace that statement. They name up to two failed child workloads, failed pods or Warning events. Any
    other answer is returned unchanged.
    """
    if answer.happened is None or not answer.happened.unknown.startswith(NO_CAUSE):
        return answer
    faults = " ".join(map(sentence, walk_of(case).faults()[:2]))
    if not (faults or answer.happened.losses):
        return answer
    head = "The input does not show for certain what has ended it"
    unknown = f"{head}, but {faults}" if faults else f"{head}: no loss above is dated shortly before its end."
    return evolve(answer, happened=evolve(answer.happened, unknown=unknown))
