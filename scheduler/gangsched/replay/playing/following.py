"""Keeps the history of an engine whose clock a program moves. It finds the ends of the instants by itself."""

from __future__ import annotations

from attrs import define, evolve, field

from gangsched.engine.model.report import CycleReport
from gangsched.host.jobs.owners import belongs_to_node
from gangsched.host.observer import Observer
from gangsched.replay.playing.recording import Recording, ReplayResult
from gangsched.replay.playing.share_series import ShareSeries
from gangsched.replay.playing.unreplaced import Unreplaced
from gangsched_framework.objects import ClusterObject, Pod


@define(eq=False)
class Follower(Recording):
    """Does for a program's engine what a ``Player`` does between its steps. It makes no request, and moves no clock."""

    series: ShareSeries | None = field(default=None, init=False)
    unreplaced: Unreplaced = field(init=False)
    _last_change: int = field(default=0, init=False)
    _is_played_out: bool = field(default=False, init=False)
    _has_news: bool = field(default=True, init=False)  # whether anything has happened since the shares were logged
    _edits_seen: int = field(default=0, init=False)
    _empty_requests: int = field(default=0, init=False)  # before this instant
    _earlier_retries: int = field(default=0, init=False)

    def connect(self, other: Observer) -> None:
        """Start to record. ``other`` hears of the objects that the engine has, and of all that follows."""
        engine = self.engine
        api = engine.api_server
        self._earlier_retries = engine.core._unreported_retries
        self._empty_requests = self._count_empty_requests()
        self.ledger.advance(engine.now)
        if engine.shares_fairly or engine.config.queues_in_kueue:
            self.series = ShareSeries(engine)
        self.unreplaced = Unreplaced(api)
        api.watch(self.unreplaced)
        self._observe(api.objects(), other)
        self._evictions.meter.keeps_saved_progress = True
        self._follow_running_jobs()
        self._note_change()
        engine.core.world.before_clock_moves.append(self._pass_time)

    def _follow_running_jobs(self) -> None:
        """A program may have started jobs at time 0, before it made the recorder."""
        self._evictions.meter.follow_running_work()
        api = self.engine.api_server
        jobs = dict.fromkeys(map(api.job_records.of_pod, api.jobs.pods()))
        for job in filter(None, jobs):
            if self.series is not None:
                self.series.job_gained_minimum(job)

    @property
    def is_connected(self) -> bool:
        """False once ``Engine.reconfigure`` has replaced the parts that were observed."""
        return self.engine.api_server.is_watched_by(self)

    # --- time ---------------------------------------------------------------------------------------------------------

    def _pass_time(self, time: int) -> None:
        if time > self.ledger.now:
            self.engine.api_server.progress.end_instant()
            self._close_books()
            self._is_played_out = False
            self._empty_requests = self._count_empty_requests()
            self.ledger.advance(time)

    def _close_books(self) -> None:
        """Record what is known only after the requests and the cycles of an instant. More of those may follow."""
        api = self.engine.api_server
        if api.edits != self._edits_seen:
            self._edits_seen = api.edits
            self._has_news = True
            if api.statements.last_request_time == self.ledger.now:
                self._note_arrival()
                self._note_change()
        if not self._has_news:  # so a program that moves the clock in small steps pays little for each
            return
        self._has_news = False
        api.job_records.settle()
        self._listener.end_instant()
        self.unreplaced.end_instant()
        if self.series is not None:
            self.series(self)

    # --- what the host tells ------------------------------------------------------------------------------------------

    def _note_change(self) -> None:
        """The changes that count here are those by which a ``Playback`` finds the end of a replay."""
        self._last_change = self.ledger.now
        self._has_news = True

    def applied(self, obj: ClusterObject) -> None:
        self._is_played_out = False
        if self.engine.api_server.is_controller_acting:
            self._note_change()

    deleted = applied

    def cycle_ended(self, report: CycleReport) -> None:
        super().cycle_ended(report)
        self._has_news = True
        if report.changed:
            self._note_change()

    def replaced(self, old: Pod, new: Pod) -> None:
        self._is_played_out = False
        if old.node_name:
            self._note_change()

    def lost(self, pod: Pod) -> None:
        self._is_played_out = False
        self._note_change()

    def succeeded(self, pod: Pod) -> None:
        self._note_change()

    def played_out(self) -> None:
        self._is_played_out = True

    # --- the result ---------------------------------------------------------------------------------------------------

    def result(self) -> ReplayResult:
        """Return the history so far. Its ledger goes on changing with the engine."""
        self._has_news = True  # the shares last until now
        self._close_books()
        self._listener.note_end()
        # A replay knows that more jobs will come. Here, only a program that has just looked for arrivals shows that.
        awaits_arrivals = self._count_empty_requests() > self._empty_requests
        is_cut = (awaits_arrivals or self.has_jobs()) and not self._is_played_out
        end = self.ledger.now if is_cut else self._last_change
        result = self._result_at(end, self._evictions.copy_to_close(self.unreplaced.given_up()))
        return evolve(result, tries=result.tries - self._earlier_retries, has_later_arrivals=is_cut)

    def _count_empty_requests(self) -> int:
        api = self.engine.api_server
        return api.requests - api.edits

    def has_jobs(self) -> bool:
        """Return whether a pod waits or runs that somebody has submitted. Nobody submits the pod of a DaemonSet."""
        return not all(map(belongs_to_node, self.engine.api_server.jobs.pods()))
