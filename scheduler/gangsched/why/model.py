"""What ``Engine.why`` returns, and what this package needs of an engine."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Literal, Protocol, Self

from attrs import frozen

from gangsched.engine.scheduler import Scheduler
from gangsched.why.documents import manifest_of, reference
from gangsched.why.wording import fitted
from gangsched_framework.accounting.shares import SharesView
from gangsched_framework.objects import ClusterObject, EntityKey

Cause = Literal[
    "quorum",
    "gated",
    "no-scheduler",
    "queue",
    "pod-too-large",
    "capacity",
    "fragmentation",
    "constraint",
    "topology",
    "invalid",
]
MAX_LINES = 15


class Simulator(Protocol):
    """The part of ``gangsched.Engine`` that is used here."""

    core: Scheduler

    def fork(self) -> Self: ...
    def apply(self, *sources: ClusterObject) -> None: ...
    def delete(self, source: ClusterObject) -> None: ...
    def run(self) -> object: ...
    def shares(self) -> SharesView: ...
    @property
    def evicted(self) -> Mapping[str, EntityKey]: ...


@frozen
class Change:
    """Objects to create, update and delete. An update is the new object and the JSON merge patch that leads to it."""

    add: tuple[ClusterObject, ...] = ()
    patch: tuple[tuple[ClusterObject, Mapping[str, Any]], ...] = ()
    delete: tuple[ClusterObject, ...] = ()

    @property
    def put(self) -> tuple[ClusterObject, ...]:
        """The created and the updated objects."""
        return (*self.add, *(obj for obj, _ in self.patch))

    def apply(self, engine: Simulator) -> None:
        for obj in self.delete:
            engine.delete(obj)
        engine.apply(*self.put)

    def document(self) -> dict[str, Any]:
        return {
            "add": [manifest_of(obj) for obj in self.add],
            "patch": [{**reference(obj), "patch": patch} for obj, patch in self.patch],
            "delete": [reference(obj) for obj in self.delete],
        }


@frozen
class Remedy:
    """A change that starts the job. ``count`` is the smallest number that works, or the largest minimum."""

    kind: str
    text: str
    change: Change
    count: int | None = None

    def apply(self, engine: Simulator) -> None:
        """Make the change. The job starts in the engine's next ``run``."""
        self.change.apply(engine)

    def document(self) -> dict[str, Any]:
        count = {} if self.count is None else {"count": self.count}
        return {"kind": self.kind, **count, "text": self.text, "change": self.change.document()}


@frozen
class Answer:
    """Where a job stands once the scheduler has done all it can.

    ``state`` is ``running``, ``partly running``, ``waiting``, ``evicted`` or ``finished``. ``cause`` is None if
    nothing waits. ``trials`` counts the forks that the search for remedies ran; it is None if there was no search.
    """

    job: str
    state: str
    bound: int
    pods: int
    cause: Cause | None = None
    summary: str = ""
    details: tuple[str, ...] = ()
    preemption: str = ""
    failed_group: str = ""
    rolled_back: tuple[str, ...] = ()
    remedies: tuple[Remedy, ...] = ()
    trials: int | None = None

    @property
    def brief(self) -> str:
        return f"{self.cause}: {self.summary}" if self.cause else self.summary

    def text(self, width: int = 120) -> str:
        """At most 15 lines of ``width`` columns."""
        head = f"{self.job} is {self.state} ({self.bound}/{self.pods} pods bound)"
        lines = [f"{head}: {self.cause}" if self.cause else head]
        lines += [f"  {line}" for line in (self.summary, *self.details, self.preemption) if line]
        if self.remedies:
            lines.append("What would start it (each was tried on a copy of the cluster):")
            lines += [f"  {number}. {remedy.text}" for number, remedy in enumerate(self.remedies, 1)]
        elif self.trials is not None:
            lines.append(f"The search found no single change that starts it ({self.trials} tried).")
        return "\n".join(fitted(lines, width, MAX_LINES))

    def __str__(self) -> str:
        return self.text()

    def document(self) -> dict[str, Any]:
        """For JSON and YAML."""
        return {
            "job": self.job,
            "state": self.state,
            "bound": self.bound,
            "pods": self.pods,
            "cause": self.cause,
            "summary": self.summary,
            "details": list(self.details),
            "preemption": self.preemption or None,
            "failedGroup": self.failed_group or None,
            "rolledBack": list(self.rolled_back),
            "remedies": [remedy.document() for remedy in self.remedies],
            "trials": self.trials,
        }
