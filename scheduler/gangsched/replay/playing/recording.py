"""Connects the observers that keep the history of one engine, and collects what they have seen."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence

from attrs import define, field, frozen

from gangsched.api import Engine
from gangsched.engine.model.report import CycleReport
from gangsched.host.observer import Observer
from gangsched.replay.playing.decision_log import DecisionHash, OutcomeLog
from gangsched.replay.playing.evictions import Evictions
from gangsched.replay.playing.failures import Failures
from gangsched.replay.playing.gpu_time import GpuTime
from gangsched.replay.playing.ledger import Ledger
from gangsched.replay.playing.listener import Listener
from gangsched.replay.playing.node_time import NodeTime
from gangsched.replay.playing.reasons import Cause, Record
from gangsched.traces.complaints import Complaints
from gangsched.traces.events import TraceHeader
from gangsched_framework.objects import ClusterObject
from gangsched_framework.queue_state import QueueState


@frozen
class ReplayResult:
    """The result of a replay. Times are in engine nanoseconds.

    ``arrived`` is the time of the trace's last event. ``end`` is the time of the last change, or the time at which the
    replay was cut off. ``tries`` counts cycles. ``waiting`` is the final state of the queue. ``evictions`` holds the
    victims.
    """

    header: TraceHeader
    ledger: Ledger
    decisions_hash: str
    decisions: int
    tries: int
    arrived: int
    end: int
    waiting: QueueState
    events: int
    skipped: int
    first_skipped: str
    evictions: Evictions
    skipped_loops: bool = False
    """Whether the replay has jumped over a part of an eviction loop, or has ended in one."""
    gpu_time: GpuTime | None = None
    failures: Failures | None = None
    work_left: bool = False
    """Whether some job was still making progress at the end."""
    node_time: NodeTime | None = field(default=None, kw_only=True)
    stuck_at_permit: Sequence[str] = field(default=(), kw_only=True)
    """The pods that the replay has given up on, because each of their waits at Permit ended in a rejection."""
    has_later_arrivals: bool = field(default=False, kw_only=True)
    has_unplayed_events: bool = field(default=False, kw_only=True)
    """Whether the replay has ended before an event that ``until`` does not leave out."""
    causes: Mapping[Record, Cause | None] = field(factory=dict, kw_only=True, eq=False, repr=False)
    """The cause in the last cycle of each gang, and of each waiting pod of a gang that has started."""
    holds: Mapping[Record, Cause] = field(factory=dict, kw_only=True, eq=False, repr=False)
    """What held each gang or pod that was deleted before its first cycle."""
    refused_trees: Sequence[str] = field(default=(), kw_only=True, eq=False, repr=False)
    """A warning for each job that has never started, and whose last cycle has found its tree invalid."""
    misplaced: Sequence[str] = field(default=(), kw_only=True, eq=False, repr=False)
    """A sentence for each node that the trace has overfilled, or has named while it did not exist."""

    @property
    def bindings(self) -> dict[str, str]:
        """The node of every pod that was ever bound, including finished pods.

        For a reused name, the last pod counts.
        """
        return {record.pod.key: record.node for record in self.ledger.all_pods() if record.bound is not None}


@define(eq=False)
class Recording(Observer):
    """The history of one engine. A ``Player`` moves that engine's clock, and a ``Follower`` lets a program move it."""

    engine: Engine
    header: TraceHeader
    complaints: Complaints
    check: bool = field(default=False, kw_only=True)
    log: OutcomeLog | None = field(default=None, kw_only=True)
    ledger: Ledger = field(factory=Ledger, init=False)
    events: int = field(default=0, init=False)
    tries: int = field(default=0, init=False)
    arrived: int = field(default=0, init=False)
    before_instant: Callable[[int], None] | None = field(default=None, kw_only=True)
    """Is called with the time of the next instant, before the clock moves to it."""
    _hash: DecisionHash = field(factory=DecisionHash, init=False)
    _evictions: Evictions = field(init=False)
    _node_time: NodeTime = field(init=False)
    _listener: Listener = field(init=False)

    def _observe(self, earlier: Sequence[ClusterObject], other: Observer) -> None:
        """Start the observers, with ``other`` among them, and tell them of the ``earlier`` objects."""
        engine = self.engine
        api = engine.api_server
        self._listener = Listener(self.ledger, api, self._hash, self.log, self.check)
        self._evictions = Evictions(engine, self.ledger)
        self._evictions.meter.spares_services = self.header.recorded
        self._node_time = NodeTime(self.ledger)
        engine.on_skipped.append(self._listener.skipped)
        for key in api.workloads.applied:
            self._listener.workload_applied(key)
        observers = (self._listener, other, self._evictions, self._node_time, self)
        for observer in observers:
            api.watch(observer)
        # Object by object, as for later ones. An observer that reads the ledger must know all that it finds there.
        for obj in earlier:
            for observer in observers:
                observer.applied(obj)

    def cycle_ended(self, report: CycleReport) -> None:
        self.tries += 1

    def _note_arrival(self) -> None:
        self.arrived = self.ledger.now
        self.ledger.mark_arrival()

    def _has_end_ahead(self) -> bool:
        api = self.engine.api_server
        return api.progress.next_due() is not None or api.controllers.deadlines.next_due() is not None

    def _result_at(self, end: int, evictions: Evictions) -> ReplayResult:
        """Return the history up to ``end``. This closes the meter of ``evictions``."""
        waiting = self.engine.queue_state()  # first, since it catches up on the skipped retries
        return ReplayResult(
            header=self.header,
            ledger=self.ledger,
            decisions_hash=self._hash.hex,
            decisions=self._hash.count,
            tries=self.tries + self.engine.core._unreported_retries,
            arrived=self.arrived,
            end=end,
            waiting=waiting,
            events=self.events,
            skipped=self.complaints.skipped,
            first_skipped=self.complaints.first,
            evictions=evictions,
            gpu_time=evictions.meter.close(self.ledger.integrals_at(end)),
            work_left=self._has_end_ahead(),
            node_time=self._node_time,
            causes=self._listener.evidence.causes,
            holds=self._listener.evidence.holds,
            refused_trees=list(self._listener.evidence.refused_trees.values()),
            misplaced=list(self._listener.misplaced.values()),
        )
