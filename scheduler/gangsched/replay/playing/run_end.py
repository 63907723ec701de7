"""Decides when a run is over, and up to which time its figures count."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from warnings import catch_warnings

from gangsched.api import Engine
from gangsched.host.jobs.owners import belongs_to_node
from gangsched.host.time.held_jobs import has_opened_gate
from gangsched.host.time.playback import Playback
from gangsched.notes import without_logged_warnings
from gangsched.replay.playing.failures import Failures
from gangsched_framework.durations import SECOND
from gangsched_framework.errors import GangschedError
from gangsched_framework.objects import Pod

IDLE_HOURS = 25
"""That covers a daily window. A week would be slow, because each retry asks a spent budget about its whole backlog."""

_IDLE_TIME = IDLE_HOURS * 3600 * SECOND


class RunEnd:
    """The rule for the end of a run:

    1. A run is over when no arrival, end or timer is ahead, and every waiting job has been tried since the last change.
    2. If any plugin read the clock to refuse a waiting job, a replay retries every five minutes for 25 idle hours, and
       ``Engine.run`` warns.
    3. After those hours, and at ``until``, a repair counts only if a waiting job would start with the nodes back.
    4. Waiting in vain lengthens no figure.
    5. Every replay says how many jobs did not start.

    Idle hours count from when an arrival, an end, a listed repair or a repair that counts was last ahead. A deadline
    does not renew them, because it may be decades away.

    ``Playback`` finds the instants of the first sentence, also for ``Engine.run`` and for forecasts. ``HeldJobs`` knows
    whom the plugins refuse, and ``never_started`` words the last sentence.

    ``next_arrival`` returns the time of the trace's next event. The replay lasts at least up to ``lasts_until``.
    """

    def __init__(
        self,
        engine: Engine,
        *,
        until: int | None,
        failures: Failures | None = None,
        next_arrival: Callable[[], int | None] = lambda: None,
        lasts_until: int | None = None,
    ) -> None:
        self.playback = Playback(engine, has_end=until is not None)
        self._engine = engine
        self._held_jobs = engine.api_server.controllers.held_jobs
        self._until = until
        self._failures = failures
        self._next_arrival = next_arrival
        self._lasts_until = lasts_until
        self._idle_since = engine.now
        self._held_throughout: set[str] | None = None
        """The jobs that a plugin has held whenever a node was down in these idle hours. None if no node was down."""
        self._confirmed: set[tuple[str, str]] = set()
        """The held jobs with their plugins, at the latest instant of these idle hours."""
        self._never_opened: set[str] | None = None
        """The plugins that have held a job at each instant of these idle hours. None before the first."""
        self._has_tried_repairs = False
        self._helped_pod = ""
        """A pod that a trial has started with the nodes back. Every repair counts while it waits."""

    # --- what happens -------------------------------------------------------------------------------------------------

    def begin_instant(self, time: int) -> None:
        if self._is_busy() or self._awaits_repair_that_counts():
            self._restart_idle_hours(time)
        self.playback.pass_time(time)

    def end_instant(self, *, has_requeued: bool) -> None:
        """``has_requeued`` says that Kueue has evicted a job that only waited."""
        if self._is_busy():
            return
        if not self._has_idled_in_vain():  # no retry confirms a refusal after that
            self._confirmed = self._held_jobs.confirmed()
            self._never_opened = _in_both(self._never_opened, {plugin for _, plugin in self._confirmed})
        failures = self._failures
        if failures is None:
            return
        if has_requeued and not (self._has_work_ahead() or self._waits_for_time()):
            failures.timed_out_in_vain()
        if failures.awaits_repair():
            self._held_throughout = _in_both(self._held_throughout, {job for job, _ in self._confirmed})

    def note_progress(self) -> None:
        """Note that a job has arrived or succeeded. Random outages alone would keep a replay going for ever."""
        self._restart_idle_hours(self._engine.now)
        self._helped_pod = ""
        if self._failures is not None:
            self._failures.progressed()

    def note_lost_pod(self) -> None:
        self._restart_idle_hours(self._engine.now)

    def _restart_idle_hours(self, time: int) -> None:
        self._idle_since = time
        self._held_throughout = self._never_opened = None
        self._has_tried_repairs = False

    # --- the next instant ---------------------------------------------------------------------------------------------

    def next_instant(self) -> int | None:
        """Return the time of the next instant, or None if the replay is over."""
        time = self._next_change()
        if time is None and self._goes_on_for_running_pods():
            self._lasts_until = self._until
            time = self._next_change()
        if time is None:
            self._warn_of_held_jobs()
        return time

    def _next_change(self) -> int | None:
        if self.has_given_up():
            return None
        if self._held_throughout is not None and self._has_idled_in_vain() and self._held_jobs.exist():
            self._try_repairs()
        for_time = self._waits_for_time()
        outage = self._next_outage(for_time=for_time)
        arrival = self._next_arrival()
        for other in (outage, self._lasts_until if self._must_last_longer() else None):
            if other is not None and (arrival is None or other < arrival):
                arrival = other
        is_only_outage_ahead = outage is not None and not self._has_work_ahead()
        time = self.playback.next_instant(arrival, is_outage=is_only_outage_ahead, for_time=for_time)
        return None if time is None or (self._until is not None and time > self._until) else time

    def _next_outage(self, *, for_time: bool) -> int | None:
        """The time of the next failure or repair. None once no job can be affected, as random outages never run out."""
        if self._failures is None:
            return None
        if for_time or self._has_work_ahead() or self._waits_for_repair() or self.playback.next_instant() is not None:
            time = self._failures.next_time()  # it has passed if a stop has revived a replay that was over
            return None if time is None else max(time, self._engine.now)
        return None

    def _goes_on_for_running_pods(self) -> bool:
        """Whether a replay that would end now lasts up to ``until``, because a job's pod runs."""
        if self._until is None or self._lasts_until == self._until or self.is_cut() or self.has_given_up():
            return False
        pods = self._engine.core.world.pods.values()
        return any(pod.node_name and not pod.terminal and not belongs_to_node(pod) for pod in pods)

    # --- work ---------------------------------------------------------------------------------------------------------

    def is_sure_to_retry(self) -> bool:
        """Whether every waiting job is sure to be tried again before the replay ends, unless ``until`` ends it."""
        may_give_up = self._failures is not None and self._failures.may_become_hopeless
        return self._has_work_ahead() and not may_give_up and self._engine.eviction_loop is None

    def _has_work_ahead(self) -> bool:
        return self._is_busy() or self._engine.api_server.controllers.deadlines.next_due() is not None

    def _is_busy(self) -> bool:
        """Whether an arrival or the end of a duration is ahead."""
        if self._next_arrival() is not None or self._must_last_longer():
            return True
        return self._engine.api_server.progress.next_due() is not None

    def _must_last_longer(self) -> bool:
        return self._lasts_until is not None and self._lasts_until > self._engine.now

    def _waiting_pods(self) -> Iterator[Pod]:
        return (pod for pod in self._engine.api_server.jobs.pods() if not (pod.node_name or pod.terminal))

    def _has_waiting_pods(self) -> bool:
        return next(self._waiting_pods(), None) is not None

    # --- plugins that read the clock ----------------------------------------------------------------------------------

    def _has_idled_in_vain(self) -> bool:
        return self._engine.now >= self._idle_since + _IDLE_TIME

    def _waits_for_time(self) -> bool:
        """Whether the retries go on only because a plugin may change its answer."""
        if self._is_busy() or self._has_idled_in_vain():
            return False
        return self._held_jobs.exist() or has_opened_gate(self._engine.core)

    def _warn_of_held_jobs(self) -> None:
        """A replay that has lasted up to ``until`` has waited as long as it may."""
        if not self._has_idled_in_vain() or (self._until is not None and self.is_cut()):
            return
        for name in sorted(self._never_opened or ()):
            self._engine.api_server.warn(
                f"the replay has stopped waiting for the plugin {name}, which reads the clock, after {IDLE_HOURS} "
                "simulated hours; let its refusal_expires return when its refusal ends, or None for never"
            )

    # --- repairs ------------------------------------------------------------------------------------------------------

    def _awaits_repair_that_counts(self) -> bool:
        failures = self._failures
        if failures is None:
            return False
        return failures.awaits_listed_repair() or (self._is_helped_pod_waiting() and failures.awaits_repair())

    def _is_helped_pod_waiting(self) -> bool:
        pod = self._engine.api_server.jobs.pod(self._helped_pod)
        return pod is not None and not pod.node_name

    def _waits_for_repair(self, *, is_last_instant: bool = False) -> bool:
        """Whether a node that will come back may let a job start, or is still paid for until its pool removes it."""
        failures = self._failures
        if failures is None or not failures.awaits_repair():
            return False
        autoscaler = self._engine.api_server.controllers.autoscaler
        unused = () if autoscaler is None else autoscaler.down_and_unused()
        if any(map(failures.will_return, unused)):
            return True
        if not (is_last_instant or self._has_idled_in_vain()):
            return self._has_waiting_pods()
        self._try_repairs()
        return self._is_helped_pod_waiting()

    def _try_repairs(self) -> None:
        """Find out once whether outages keep a job waiting. In a large cluster, some node is always down.

        The nodes may be back already, since an outage can cover the only hours in which a plugin lets a job start. A
        job that a plugin has held throughout is left out, or outages would decide how long that plugin is awaited.
        """
        if self._has_tried_repairs or self._is_helped_pod_waiting():
            return
        self._has_tried_repairs = True
        name_of, held = self._engine.api_server.jobs.name_of, self._held_throughout or set()
        keys = [pod.key for pod in self._waiting_pods() if name_of(pod) not in held]
        if keys and (helped := self._first_to_start_with_nodes_back(keys)):
            self._helped_pod = helped
            self._restart_idle_hours(self._engine.now)

    def _first_to_start_with_nodes_back(self, keys: Sequence[str]) -> str:
        """Play idle hours on a fork without outages. Return the first of these pods that stops waiting, or ''."""
        assert self._failures is not None
        try:
            with catch_warnings(action="ignore"), without_logged_warnings():
                trial = self._engine.fork()
                self._failures.bring_nodes_back(trial.api_server)
                return RunEnd(trial, until=trial.now + _IDLE_TIME)._play_to_first_start(keys)
        except GangschedError:  # without a trial, as for a plugin that cannot be copied, the repairs count
            return keys[0]

    def _play_to_first_start(self, keys: Sequence[str]) -> str:
        time: int | None = self._engine.now
        while time is not None:
            self.begin_instant(time)
            self._engine.run_until(time, jump=True)
            for key in keys:
                pod = self._engine.api_server.jobs.pod(key)
                if pod is None or pod.node_name:
                    return key
            time = self._next_change()
        return ""

    # --- the end ------------------------------------------------------------------------------------------------------

    def has_given_up(self) -> bool:
        return self._failures is not None and self._failures.is_hopeless

    def is_cut(self) -> bool:
        """Whether something is still ahead when no more instants are played."""
        if self._has_work_ahead() or self.playback.awaits_timer():
            return True
        if self.playback.timer_may_start_a_job() and self._has_waiting_pods():
            return True
        return self._waits_for_repair(is_last_instant=True)

    def is_unfinished(self) -> bool:
        """Whether the replay is cut, or has gone on up to ``until`` for a running pod or a change at that time."""
        return self.is_cut() or (self._until is not None and self._lasts_until == self._until)

    def end_time(self, *, work_left: bool) -> int:
        """Return the time up to which the figures count. ``work_left`` says that a job's end or deadline is ahead."""
        if self.has_given_up():
            return self._engine.now if work_left else self.playback.last_change
        if self._until is not None and self.is_unfinished():
            return self._until
        return self.playback.last_change


def _in_both(so_far: set[str] | None, now: set[str]) -> set[str]:
    return now if so_far is None else so_far & now
