"""The host of an engine in a real cluster: changes go in, cycles run, and decisions become writes.

It uses only the public calls of ``Engine.core``.
"""

from __future__ import annotations

from bisect import insort
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from operator import itemgetter

from attrs import define, field

from gangsched.api import Engine
from gangsched.config import SchedulerConfig
from gangsched.config.plugin_loading import PluginSource
from gangsched.engine.model.decisions import (
    Bind,
    DeallocateClaim,
    Decision,
    Evict,
    Nominate,
    RecordEvent,
    SetCondition,
    SetGroupCondition,
)
from gangsched.engine.model.settings import SECOND
from gangsched.live import writes
from gangsched.live.binder import Binder
from gangsched.live.cache import Cache, key_of
from gangsched.live.client import Tell
from gangsched.live.clock import Clock
from gangsched.live.reflector import Change
from gangsched.live.resources import NATIVE, Key, Ref
from gangsched.live.status import StatusWriter
from gangsched.live.writer import Urgency, Writer
from gangsched.manifests import Decoder, Defaults
from gangsched_framework.errors import PluginError
from gangsched_framework.objects import Condition, EntityKey

_SLICE = SECOND // 20
"""How long cycles may run before the watches are read again."""
_RETRY_BINDING = 2 * SECOND
"""How long a failed binding keeps its node. The queue would retry a gang at once, and so flood a refusing server."""
_RETRY_EVICTION = 10 * SECOND
_CHECK_GROUPS = 10 * SECOND


@define
class Setup:
    """What outlives an engine. ``config`` comes from ``live_config``; ``show`` gets each new event."""

    config: SchedulerConfig
    show: Callable[[RecordEvent], None]
    tell: Tell
    plugins: Sequence[PluginSource] = ()
    allow_preemption: bool = False
    skipped: set[str] = field(factory=set)
    """Uids of the pods and groups for which a plugin raised."""

    @property
    def name(self) -> str:
        return self.config.profiles[0].scheduler_name


class LiveHost:
    """All calls come from one thread. After a PluginError the engine is unusable, and so is this host."""

    def __init__(self, setup: Setup, writer: Writer, clock: Clock) -> None:
        self._setup, self._writer, self._clock = setup, writer, clock
        engine = Engine(setup.config, plugins=setup.plugins)
        engine.host.controllers.enabled = False
        self._core = engine.core
        self._decoder = Decoder(Defaults(start=clock.timestamp(0)), strict=False)
        self._decoder.heed_gates(engine.gates)
        self._decoder.context.has_cluster_pods = True
        self._cache = Cache(self._core, self._decoder, setup.name, setup.skipped, setup.tell)
        self._status = StatusWriter(writer, clock, setup.name, setup.show, setup.tell)
        seconds = setup.config.profiles[0].args.get("VolumeBinding", {}).get("bindTimeoutSeconds", 600)
        self._binder = Binder(self._cache, writer, seconds * SECOND, self._answer)
        self._tried: set[EntityKey] = set()
        self._timers: list[tuple[int, Callable[[], None]]] = []
        self._warned = 0

    def load(self, changes: Iterable[Change]) -> None:
        def schedule() -> None:
            while self._cycle():
                pass

        self._cache.load(changes, schedule)
        self._after(_CHECK_GROUPS, self._report_absent_groups)

    def apply(self, change: Change) -> None:
        deleted = change.manifest is None
        if not self._binder.defers(change.ref.key, deleted, partial(self.apply, change)):
            self._cache.apply(change)
            if deleted:
                self._status.forget(change.ref.uid)

    def schedule(self) -> bool:
        """Move the engine's clock to now and run cycles for a moment. True if more may be ready."""
        core, now = self._core, self._clock.now()
        if now // SECOND != core.now // SECOND:
            self._tried.clear()
            for warning in self._decoder.warnings[self._warned :]:
                self._setup.tell(f"warning: {warning}")
                self._warned += 1
        core.advance(now - core.now)
        while self._timers and self._timers[0][0] <= now:
            self._timers.pop(0)[1]()
        self._binder.poll(now)
        while self._cycle():
            if self._clock.now() > now + _SLICE:
                return True
        return False

    def _cycle(self) -> bool:
        head = self._core.peek()
        # An idle queue pops from its backoff, so without this limit of one attempt a second a gang could spin.
        if head is None or head in self._tried:
            return False
        try:
            report = self._core.step()
        except PluginError:
            self._cache.skip(head)
            raise
        if report is None:
            return False
        binds = [decision for decision in report.decisions if isinstance(decision, Bind)]
        if binds:
            self._binder.bind(binds, self._core.now)
        else:
            self._tried.add(report.entity)
        self._carry_out(report.decisions, tuple(report.pods))
        return True

    def _carry_out(self, decisions: Sequence[Decision], tried: Sequence[str] = ()) -> None:
        """Everything but bindings. Names become uids here, before any watch event can replace an object."""
        refs, status = self._cache.refs, self._status
        victims = {decision.pod for decision in decisions if isinstance(decision, Evict)}
        disruptions: dict[str, Condition] = {}
        for decision in decisions:
            match decision:
                # A victim gets a condition, an Evict and an event, in this order. They are carried out as one.
                case SetCondition(pod=pod, condition=Condition() as condition) if pod in victims:
                    disruptions[pod] = condition
                case RecordEvent(regarding=pod) if pod in victims:
                    self._evict(refs[Key("Pod", pod)], disruptions[pod], decision, tried)
                case SetCondition():
                    status.set(refs[Key("Pod", decision.pod)], decision.condition, decision.nominated_node)
                case Nominate():
                    status.set(refs[Key("Pod", decision.pod)], None, decision.node)
                case RecordEvent():
                    status.event(refs[Key("Pod", decision.regarding)], decision)
                # The status of the other projects' PodGroups has another schema and belongs to their controllers.
                case SetGroupCondition() if refs[key_of(decision.group)].api_version.startswith(f"{NATIVE}/"):
                    status.set(refs[key_of(decision.group)], decision.condition)
                case DeallocateClaim():
                    write = partial(writes.deallocate, refs[Key("ResourceClaim", decision.claim)], decision)
                    self._writer.submit(Urgency.STATUS, write, partial(status.warn_if_failed, decision.claim))

    def _report_absent_groups(self) -> None:
        """Such a pod never gets a cycle, so nothing else would tell its owner why it waits."""
        for pod in self._cache.waiting_for_group():
            event = RecordEvent("Warning", "FailedScheduling", pod.key, f'podgroup "{pod.group_name}" not found')
            self._status.event(self._cache.refs[Key("Pod", pod.key)], event)
        self._after(_CHECK_GROUPS, self._report_absent_groups)

    def _after(self, delay: int, call: Callable[[], None]) -> None:
        insort(self._timers, (self._core.now + delay, call), key=itemgetter(0))

    def _answer(self, pod: Ref, bind: Bind, failure: str | None) -> None:
        if failure is None:
            self._tell_core(pod, bind, None)
        else:
            self._after(_RETRY_BINDING, partial(self._tell_core, pod, bind, failure))

    def _tell_core(self, pod: Ref, bind: Bind, failure: str | None) -> None:
        if failure is None:
            decisions: Sequence[Decision] = [self._core.bound(bind.pod, bind.uid)]
        else:
            self._cache.assumed.discard(bind.uid)
            decisions = self._core.bind_failed(bind.pod, failure, bind.uid)
        # A pod that someone else has bound meanwhile must not get PodScheduled=False.
        if self._cache.is_current(pod) and (failure is None or not self._cache.objects[pod.key].node_name):
            self._carry_out(decisions)

    def _evict(self, victim: Ref, condition: Condition, event: RecordEvent, preemptors: Sequence[str]) -> None:
        def done(failure: str | None) -> None:
            if failure is None:
                self._status.event(victim, event)
                self._status.forget(victim.uid)
            else:  # no deletion will wake the preemptor
                self._setup.tell(f"warning: cannot evict {victim.key.name}: {failure}")
                self._cache.assume_evicted(victim, None)
                self._after(_RETRY_EVICTION, retry)

        def retry() -> None:
            self._core.activate([pod for pod in map(self._core.pod, preemptors) if pod and not pod.node_name])

        if self._setup.allow_preemption:  # a user's plugin may name victims although the built-in ones are off
            self._cache.assume_evicted(victim, condition)
            self._writer.submit(Urgency.BINDING, partial(writes.evict, victim, self._status.manifest(condition)), done)
