"""CycleReport: everything one cycle did, as a value and as text."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from textwrap import shorten
from typing import ClassVar, NamedTuple

from attrs import field, frozen

from gangsched.engine.model.decisions import (
    Bind,
    Decision,
    Evict,
    RecordEvent,
    SetCondition,
    SetGroupCondition,
    SetGroupPhase,
)
from gangsched.engine.model.trace import TraceStep
from gangsched.engine.model.trace_text import INDENT, step_lines
from gangsched_framework.durations import go_duration
from gangsched_framework.errors import on_one_line
from gangsched_framework.objects import EntityKey
from gangsched_framework.reprs import counted
from gangsched_framework.status import Code, Status
from gangsched_framework.text import duration
from gangsched_framework.values import value

SESSION = EntityKey("session//volcano")
"""The ``entity`` in the report of a Volcano session."""

_LONGEST_REASON = 160


@value
class Refused:
    """The result for a pod that got no node. ``status.message`` says why, and ``plugins`` names who rejected it.

    ``nominated`` is the node that this attempt nominated, not one kept from an earlier attempt. If the code of
    ``status`` is Wait, the pod waits at Permit for ``plugins``, and a later report gives its final verdict.
    """

    status: Status
    nominated: str = ""
    plugins: tuple[str, ...] = ()
    node: ClassVar[None] = None


PodVerdict = Bind | Refused
"""A pod's outcome. A bound pod has a ``node`` and a rejected one a ``status``; the other is None."""


@value
class GroupVerdict:
    """The result of a scheduling attempt for one group.

    ``waiting_on_preemption`` is True if victims are being evicted for the hierarchy that the group belongs to.
    """

    status: Status
    waiting_on_preemption: bool = False


class _WithRequeue:
    """Holds the last line of a traced report's text. It is no field, so that ``asdict`` and ``==`` do not see it."""

    __slots__ = ("_requeue",)

    def _set_requeue(self, text: str) -> None:
        self._requeue = text


@value
class CycleReport(_WithRequeue):
    """The result of one scheduling cycle, or of one Volcano session.

    Attributes:
        time: Engine time in nanoseconds.
        entity: The key of the pod or root group that was tried.
        early: True if the tree failed before any pod was tried.
        root: The root group's status before preemption. It decides how the tree is requeued.
        raw: The status code of each group that was evaluated.
        groups: The final verdict of each group.
        pods: The verdict of each pod by ``namespace/name``, in the order they were handled.
        decisions: What the host must carry out.
        trace: The steps of the cycle, if tracing is on. ``print(report)`` then shows them as ``--trace`` does.
        jobs: For a session, the keys in ``pods`` of each job that changed.
        ends_waits: True if nothing was popped, and the report is on pods whose wait at Permit has ended.
    """

    cycle: int
    time: int
    entity: EntityKey
    attempt: int
    early: bool = False
    root: Status | None = None
    raw: Mapping[EntityKey, Code] = field(factory=dict)
    groups: Mapping[EntityKey, GroupVerdict] = field(factory=dict)
    pods: Mapping[str, PodVerdict] = field(factory=dict)
    decisions: tuple[Decision, ...] = ()
    trace: tuple[TraceStep, ...] = ()
    jobs: Mapping[EntityKey, tuple[str, ...]] | None = None
    ends_waits: bool = False

    def __repr__(self) -> str:
        bound = sum(verdict.node is not None for verdict in self.pods.values())
        parts = [f"{bound} of {counted(len(self.pods), 'pod')} bound"]
        if evicted := sum(isinstance(decision, Evict) for decision in self.decisions):
            parts.append(f"{evicted} evicted")
        if reason := main_refusal(self.pods):
            parts.append(repr(shorten(reason, _LONGEST_REASON, placeholder=" …")))
        return f"<CycleReport {self.cycle} at {go_duration(self.time)}, {self.entity}: {', '.join(parts)}>"

    def __str__(self) -> str:
        return cycle_text(self) if self.trace or hasattr(self, "_requeue") else repr(self)

    @property
    def changed(self) -> bool:
        """True if the cycle bound, nominated or evicted a pod."""
        return any(map(changes, self.decisions))

    def with_decisions(self, decisions: tuple[Decision, ...]) -> CycleReport:
        """This report with other decisions."""
        return CycleReport(  # five times as fast as attrs.evolve
            self.cycle,
            self.time,
            self.entity,
            self.attempt,
            self.early,
            self.root,
            self.raw,
            self.groups,
            self.pods,
            decisions,
            self.trace,
            self.jobs,
            self.ends_waits,
        )

    def per_job(self) -> list[CycleReport]:
        """Split the report of a Volcano session into one report for each job.

        A kube-scheduler cycle's report is not split.
        """
        if self.jobs is None:
            return [self]
        reports = []
        for key, names in self.jobs.items():
            groups = {key: self.groups[key]} if key in self.groups else {}
            root, pods = groups[key].status if groups else None, {name: self.pods[name] for name in names}
            reports.append(CycleReport(self.cycle, self.time, key, self.attempt, root=root, groups=groups, pods=pods))
        return reports


def main_refusal(verdicts: Mapping[str, PodVerdict]) -> str:
    """Return the message that best says why some of a cycle's pods are not bound, or '' if all are.

    A pod that plugins rejected has the cause. The other pods of its gang only say that the gang failed.
    """
    refused = [verdict for verdict in verdicts.values() if isinstance(verdict, Refused)]
    return max(refused, key=lambda each: bool(each.plugins)).status.brief if refused else ""


def changes(decision: Decision) -> bool:
    """Whether a decision changes anything another attempt could see: a binding, a nomination or an eviction."""
    if isinstance(decision, SetCondition):
        return decision.nominated_node is not None
    return not isinstance(decision, (RecordEvent, SetGroupCondition))


@frozen(eq=False)
class SkippedRetries:
    """Retries of one entity that were counted but not run: how many, the time of the last, and how it would have ended.

    ``serial`` orders that last retry in time. It is above every earlier value of ``Scheduler.idle_retries``, and at
    most every later one.
    """

    entity: EntityKey
    count: int
    last: int
    serial: int
    groups: Mapping[EntityKey, GroupVerdict]
    pods: Mapping[str, Refused]


class NewOutcome(NamedTuple):
    """A skipped retry of a gang that fails at another pod than the attempt before it, which was at ``previous``.

    ``skipped`` counts the gang's retries since its last real attempt, this one included. They all appear in a later
    ``SkippedRetries``. ``refusals`` has the code and the rejecting plugins for each of ``pods``.
    """

    entity: EntityKey
    cycle: int
    attempt: int
    time: int
    previous: int
    skipped: int
    code: Code
    pods: Sequence[str]
    refusals: Sequence[tuple[Code, frozenset[str]]]


def cycle_text(report: CycleReport) -> str:
    """The cycle as lines that are indented by tree level."""
    return "\n".join(map(on_one_line, _lines(report)))


def _lines(report: CycleReport) -> Iterator[str]:
    if report.jobs is not None:
        yield f"cycle {report.cycle} at {duration(report.time)}: Volcano session"
        yield from step_lines(report.trace)
        phases = (each for each in report.decisions if isinstance(each, SetGroupPhase))
        yield from (f"{INDENT}close: job {each.group.full_name} is {each.phase}" for each in phases)
        return
    yield f"cycle {report.cycle} at {duration(report.time)}: {report.entity}, attempt {report.attempt}"
    yield from step_lines(report.trace)
    if report.groups:
        yield f"{INDENT}complete:"
        for key, verdict in report.groups.items():
            yield INDENT * 2 + _group(key, report.raw.get(key), verdict)
    yield f"{INDENT}pods:" if report.pods else f"{INDENT}no pod was tried"
    for pod, outcome in report.pods.items():
        yield INDENT * 2 + _pod(pod, outcome)
    if requeue := getattr(report, "_requeue", ""):
        yield f"{INDENT}requeue: {requeue}"


def _group(key: EntityKey, raw: Code | None, verdict: GroupVerdict) -> str:
    status = verdict.status
    shown = status.code.value
    if raw is Code.SUCCESS and not status.ok:
        shown = f"S→F {shown}"
    elif raw is None and not status.ok:
        shown = f"not evaluated, {shown}"
    waiting = " (waits for preempted pods to leave)" if verdict.waiting_on_preemption else ""
    return f"{key}: {shown}{waiting}" + (f": {status.brief}" if status.brief else "")


def _pod(pod: str, outcome: PodVerdict) -> str:
    if isinstance(outcome, Bind):
        return f"{pod}: bound to {outcome.node}"
    nominated = f" (nominated to {outcome.nominated})" if outcome.nominated else ""
    message = f": {outcome.status.message}" if outcome.status.message else ""
    return f"{pod}: {outcome.status.code.value}{nominated}{message}"
