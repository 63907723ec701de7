"""What a replay does with victims: a grace period, then a restart, a resumption or the loss."""

from __future__ import annotations

from collections import Counter
from typing import Literal

from attrs import define, evolve, field, frozen

from gangsched.api import Engine
from gangsched.engine.inspection import Inspector
from gangsched.engine.model.decisions import Evict
from gangsched.replay.departures import Departures
from gangsched.replay.ledger import Ledger, PodRecord
from gangsched_framework.durations import DURATION, LATEST, TIME_LIMIT, duration_of, estimate_of
from gangsched_framework.errors import GangschedError
from gangsched_framework.objects import Pod, PodStatus
from gangsched_framework.state.hierarchy import Forest, HierarchyError
from gangsched_plugins import names

MAX_EVICTIONS_IN_A_ROW = 1000

Fate = Literal["restart", "resume", "lost"]
"""``restart``: a new pod of the name runs from the beginning. ``resume``: it runs only for the time that was left.
``lost``: the pod never comes back."""


def default_fate(engine: Engine) -> Fate:
    """Preemption by remaining time assumes that victims keep their progress. Elsewhere they restart."""
    enabled = (name for profile in engine.config.profiles for name in profile.plugin_names())
    return "resume" if names.REMAINING_TIME_PREEMPTION in enabled else "restart"


@frozen(eq=False)
class Victim:
    """An evicted pod. ``time`` of the decision in engine nanoseconds; ``priority`` is the one that made it a victim:
    that of its group where it has one."""

    record: PodRecord
    priority: int
    time: int
    repeated: int | None = None
    """If it resumes: the nanoseconds that the eviction adds to its run time."""

    @property
    def lost(self) -> int:
        """GPU-nanoseconds: the run time that it must repeat × its GPUs; 0 when it finished within the grace period."""
        if self.record.bound is None or self.record.finished is not None:
            return 0
        return round((self.time - self.record.bound if self.repeated is None else self.repeated) * self.record.gpus)


@define(eq=False)
class Evictions:
    """Carries out the evictions of one replay and remembers them.

    ``grace`` in nanoseconds: so long a victim keeps running, marked as being deleted. ``count`` is the number of cycles
    that evicted somebody. A pod that resumes spends ``restart_cost`` nanoseconds before it makes progress again.
    """

    engine: Engine
    ledger: Ledger
    departures: Departures
    fate: Fate = "restart"
    grace: int = 0
    count: int = 0
    victims: list[Victim] = field(factory=list)
    in_a_row: Counter[str] = field(factory=Counter)
    """Evictions of each pod after the trace's last event, since a pod last finished."""
    restart_cost: int = field(default=0, kw_only=True)
    _progress: dict[PodRecord, int] = field(factory=dict, init=False)
    """For each run that resumes: how much of the duration the runs before it have done."""

    def run_time(self, record: PodRecord) -> int:
        """How long a pod that has a duration runs once it is bound."""
        assert record.duration is not None
        done = self._progress.get(record)
        return record.duration if done is None else max(0, record.duration - done) + self.restart_cost

    def _progress_in_run(self, record: PodRecord, until: int) -> int:
        ran = 0 if record.bound is None else until - record.bound
        return ran - self.restart_cost if record in self._progress else ran

    def refuse_livelock(self, victims: list[str]) -> None:
        """Under some Volcano configurations a restarted victim takes its node back and is evicted again, for ever."""
        self.in_a_row.update(victims)
        for key in victims:
            if self.in_a_row[key] >= MAX_EVICTIONS_IN_A_ROW:
                raise GangschedError(
                    f"pod {key} was evicted {MAX_EVICTIONS_IN_A_ROW:,} times while no pod finished, so this replay "
                    "may never end; change the configuration, or use --until or --evicted lost"
                )

    def carry_out(self, evict: Evict) -> None:
        """The host's ``evict``: the victim is marked, or leaves the core at once when there is no grace period."""
        core = self.engine.core
        pod = core.pod(evict.pod)
        assert pod is not None  # decided in this very instant
        priority = _priority(pod, Inspector(core).forest)
        record, repeated = self.ledger.pods[pod.key], None
        if self.fate == "resume":  # a restart that is cut short costs only the time spent on it
            repeated = self.restart_cost + min(0, self._progress_in_run(record, core.now + self.grace))
        self.victims.append(Victim(record, priority, core.now, repeated))
        if self.grace:
            end = core.now + self.grace  # as the API server, which shows the end of the grace period
            core.update(evolve(pod, deletion_timestamp=end))
            self.departures.expect(end, pod.key, pod.uid, evicted=True)
        else:
            self.engine.host.delete_victim(evict)

    def gone(self, key: str) -> Pod:
        """A victim's time is over: its room is free, and what follows it appears. Returns the pod that has gone.

        Not while its cycle's decisions are still being written: a new pod of the name must not get them.
        """
        record = self.ledger.pods[key]
        old = record.pod
        self.engine.delete(old)
        if self.fate == "lost":
            self.ledger.pod_lost(key)
            return old
        core = self.engine.core
        new = evolve(
            old,
            uid=f"Pod|{key}#restart-{len(self.victims)}",
            creation_timestamp=core.now,
            deletion_timestamp=None,
            generation=1,
            node_name="",
            status=PodStatus(),
        )
        self.ledger.pod_restarted(new)
        if self.fate == "resume":
            gained = max(0, self._progress_in_run(record, core.now))
            self._progress[self.ledger.pods[key]] = self._progress.pop(record, 0) + gained
        core.add(self.as_resumed(new))
        return old

    def as_resumed(self, pod: Pod) -> Pod:
        """The pod as the scheduler sees it: if it resumes, its duration and time limit are the time that is left.

        The ledger keeps the trace's own values.
        """
        done = self._progress.get(self.ledger.pods[pod.key])
        if done is None:
            return pod
        left = {
            name: f"{min(LATEST, max(0, whole - done) + self.restart_cost)}ns"
            for name, whole in ((DURATION, duration_of(pod)), (TIME_LIMIT, estimate_of(pod)))
            if name in pod.annotations
        }
        return evolve(pod, annotations={**pod.annotations, **left})


def _priority(pod: Pod, forest: Forest) -> int:
    """That of the highest group above the pod that goes as a whole, else of its own group, else its own."""
    if pod.group_key is None:
        return pod.priority
    try:
        chain = forest.chain(pod.group_key)
    except HierarchyError:
        own = forest.group(pod.group_key)
        chain = [] if own is None else [own]
    whole = [group for group in chain if group.disruption_mode == "all"]
    deciding = whole[-1:] or chain[:1]
    return deciding[0].effective_priority if deciding else pod.priority
