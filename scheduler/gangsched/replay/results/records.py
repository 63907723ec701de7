"""The plain records of a replay, which are all that reports read.

Times are in nanoseconds, and None if the event did not happen.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Literal, NamedTuple, Protocol

from attrs import define, field, frozen

from gangsched.replay.playing.gpu_time import GpuTime
from gangsched.replay.playing.ledger import Integrals
from gangsched.replay.playing.node_time import PoolSummary
from gangsched.traces.events import TraceHeader


class Span(NamedTuple):
    """A period of time."""

    start: int
    end: int


if TYPE_CHECKING:
    from gangsched.host.pools.deadlocks import Deadlock


@define(eq=False, weakref_slot=False)
class JobRecord:
    """One PodGroup, or one ungrouped pod with all its restarts. An ``orphan`` is a pod whose group is missing.

    The pods of one Workload in a history count as a ``gang`` too, even if they have no PodGroup.

    ``name`` and ``row`` are those in a job table, if there is one. ``own_queue`` is its ``queue``, or None if
    nothing names one. ``recorded_wait`` is the wait that the trace recorded. ``extra`` has a cell for each of
    ``Records.extra_columns``. ``why`` is the reason for never being placed.
    """

    kind: Literal["gang", "pod", "orphan"]
    key: str
    name: str
    row: int | None
    queue: str
    own_queue: str | None
    priority: int
    pods: int
    minimum: int
    gpus: float
    milli_cpu: int
    duration: int | None
    recorded_wait: int | None
    extra: Sequence[str]
    created: int
    placed: int | None = None
    finished: int | None = None
    deleted: int | None = None
    why: str | None = None
    in_line: Sequence[Span] = field(default=(), kw_only=True)
    """Set only if a pod was removed before its end. ``time_in_line.InLine`` has the spans of every job."""
    recorded_queued: int | None = field(default=None, kw_only=True)
    """The time queued that the history recorded. It is set only if the job was evicted there."""
    is_estimated: bool = field(default=False, kw_only=True)
    """Whether the history does not show its end, so that its duration is an estimate."""
    waited_as: str = field(default="", kw_only=True)
    """For a job that is no group: the key under which the scheduler knew the pod that it waited for longest."""
    root: str = ""
    """The CompositePodGroup at the top of its tree, if there is one."""
    failed: bool = False
    """Whether an eviction or a node's failure has ended it for good."""
    cluster_queue: str = ""
    workload: str = ""
    """``kind/namespace/name`` of the workload that has created it, if there is one."""
    lost_gpu_time: int = field(default=0, kw_only=True)
    """Its part of ``GpuTime.lost``, in milli-GPUs × nanoseconds."""


class PodRun(NamedTuple):
    """One run of a pod. ``queue`` is like a job's ``own_queue``, and ``job`` is the key of its JobRecord."""

    pod: str
    group: str | None
    node: str | None
    created: int
    bound: int | None
    finished: int | None
    deleted: int | None
    queue: str | None
    job: str | None
    gpus: float
    why: str | None
    lost_gpu_time: int = 0


@frozen
class NeverPlaced:
    """A gang or pod that was never placed, with the start of its wait and the reason.

    ``name`` is from the job table.
    """

    gang: str
    since: int
    why: str
    name: str = ""


@frozen
class Stuck:
    """A job that holds nodes at the end, but can never get the rest of its minimum."""

    job: str
    name: str
    pods_bound: int
    pods_needed: int
    gpus_held: float


class Pods(Protocol):
    """The pods of a replay. There can be millions, so they are listed only on request."""

    def runs(self) -> Iterator[PodRun]: ...
    def bindings(self) -> dict[str, str]: ...
    def counts(self) -> tuple[int, int, int]:
        """The numbers of submitted, placed and finished pods."""
        ...

    def never_placed(self) -> tuple[NeverPlaced, ...]:
        """The pods left without a node, apart from those of gangs that were never placed."""
        ...


@frozen(kw_only=True)
class Records:
    """One replay. ``whole`` and ``busy`` are the integrals up to ``end`` and up to the last arrival."""

    path: Literal["engine", "job-level"]
    header: TraceHeader
    jobs: Sequence[JobRecord]
    extra_columns: Sequence[str]
    pods: Pods
    capacity: Mapping[str, int]
    whole: Integrals
    busy: Integrals
    arrived: int
    end: int
    events: int
    skipped: int
    first_skipped: str
    cycles: int
    decisions: int
    decisions_hash: str
    gpu_time: GpuTime
    deadlock: Sequence[Stuck] = ()
    failed: int = 0
    """The number of jobs that failed. A workload or a tree counts once."""
    node_time: int = 0
    """The node-nanoseconds that are paid for."""
    pools: Sequence[PoolSummary] = ()
    pool_deadlocks: Sequence[Deadlock] = ()
    has_later_arrivals: bool = False
    """Whether ``until`` has ended the replay before the end of the trace."""
