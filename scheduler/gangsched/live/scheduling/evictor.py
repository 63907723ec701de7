"""Carries out a preemption. Its evictions and bindings are first tried as dry runs, so no pod is evicted in vain."""

from __future__ import annotations

from collections.abc import Callable
from enum import Enum, auto
from functools import partial
from typing import NamedTuple

from attrs import define, field

from gangsched.engine.model.decisions import RecordEvent
from gangsched.live.client.api import ApiError
from gangsched.live.client.resources import Key, Ref
from gangsched.live.scheduling import writes
from gangsched.live.scheduling.cache import Cache, key_of
from gangsched.live.scheduling.guard import MAX_PREEMPTIONS, EvictionGuard
from gangsched.live.scheduling.metrics import Metrics
from gangsched.live.scheduling.setbacks import Reason, Setbacks
from gangsched.live.scheduling.status import StatusWriter
from gangsched.live.scheduling.writer import Lane, Request, Withdrawn, Writer
from gangsched.notes import Tell, as_warning
from gangsched_framework.objects import Condition, EntityKey, Pod

_ATTEMPTS_ONCE_BEGUN = 15
"""Attempts for each victim after the first, about 40 seconds in all. Giving up would waste the earlier evictions."""


class Stage(Enum):
    """How far a preemption has come."""

    NOTHING_DELETED = auto()
    """Abandoning the preemption now costs nothing, and it does not count towards ``MAX_PREEMPTIONS``."""
    DELETING = auto()
    """A pod may have been deleted, even if no answer said so. The preemptor keeps its nominations."""
    DONE = auto()


class Victim(NamedTuple):
    pod: Ref
    condition: Condition
    event: RecordEvent


@define(eq=False)
class Preemption:
    """The victims of one cycle, and the node to which it nominated each pod of the preemptor."""

    by: EntityKey
    by_uid: str
    victims: list[Victim]
    nominations: dict[Ref, str]
    stage: Stage = Stage.NOTHING_DELETED
    withdrawn: str | None = None
    """Why no further request may be sent. The main thread sets it in any stage."""
    evicted: list[Victim] = field(factory=list)
    refused_victims: dict[Ref, ApiError] = field(factory=dict)
    refused_nodes: dict[str, ApiError] = field(factory=dict)
    accepting_node: str = ""
    """A node that the preemptor avoids, but that has now accepted its dry-run bindings."""


@define(eq=False)
class Evictor:
    """Runs preemptions. ``clear_nomination`` releases the room that is held for a pod."""

    _cache: Cache
    _writer: Writer
    _status: StatusWriter
    _setbacks: Setbacks
    _guard: EvictionGuard
    _metrics: Metrics
    _tell: Tell
    _clear_nomination: Callable[[Ref], None]
    _open: list[Preemption] = field(init=False, factory=list)
    _emptied: dict[str, tuple[EntityKey, set[object]]] = field(init=False, factory=dict)
    """For each preemptor that is not running yet, by uid: its key, and the ``_place`` of each of its victims."""

    def start(self, plan: Preemption) -> None:
        guard = self._guard
        if guard.refusal(plan.by_uid) or not guard.protected().isdisjoint(each.pod.uid for each in plan.victims):
            self._tell(
                as_warning(
                    f"a plugin's preemption is skipped for one of two reasons. Either the preemptor {plan.by} is not "
                    "allowed to evict pods at present, for example because it has reached the limit on preemptions. "
                    "Or the plugin chose a victim that gangsched will not evict, such as a pod that the server refused "
                    "to delete"
                )
            )
            return
        # The engine sees the victims of other open preemptions as terminating, so this plan may rely on their room.
        nodes = set(plan.nominations.values())
        others = [each for other in self._open if nodes & set(other.nominations.values()) for each in other.victims]
        self._open.append(plan)
        guard.preemptions[plan.by_uid] += 1
        self._metrics.preemption_attempts.inc()
        _, places = self._emptied.setdefault(plan.by_uid, (plan.by, set()))
        for victim in plan.victims:
            places.add(_place(self._cache.objects[victim.pod.key]))
            self._cache.assume_evicted(victim.pod, victim.condition)
        avoided = self._setbacks.nodes_to_ask_again(plan.by, plan.by_uid)
        self._writer.submit(Lane.EVICTION, partial(self._evict, plan, others, avoided), partial(self._answered, plan))

    def withdraw(self, key: Key, reason: str) -> None:
        """Stop the preemptions that need this node, pod or group."""
        for plan in self._open:
            needed = [part for pod, node in plan.nominations.items() for part in (pod.key, Key("Node", node))]
            if key in needed or key == key_of(plan.by):
                plan.withdrawn = reason

    def withdraw_if_too_few(self, group: EntityKey) -> None:
        """Stop the preemptions after which this group's tree would still be below its minimum."""
        cache = self._cache
        root = cache.gangs.root(group)
        for plan in self._open:
            if plan.by == root and not plan.withdrawn:
                placed = {pod.uid for pod in plan.nominations}.union(cache.assumed)
                if not cache.gangs.reaches_minimum(root, placed):
                    plan.withdrawn = f"{group} has lost a member"

    def forget(self, uid: str) -> None:
        """Drop the records of a preemptor that was deleted or has started."""
        self._guard.preemptions.pop(uid, None)
        self._emptied.pop(uid, None)

    def note_arrival(self, pod: Pod) -> None:
        """Handle a pod that another scheduler has bound.

        If it replaces a victim on its node, spare its controller's pods.
        """
        if pod.owner is None or pod.uid in self._guard.returning:
            return
        for preemptor, places in self._emptied.values():
            if _place(pod) in places:
                self._setbacks.spare_controller(preemptor, pod)
                return

    def _evict(self, plan: Preemption, others: list[Victim], avoided: list[str], request: Request) -> None:
        """Runs in a writer's thread. Raises ApiError if the plan is withdrawn, or a binding could not be tried."""
        request = partial(request, objection=lambda: plan.withdrawn)
        for victim in (*plan.victims, *others):
            self._send_eviction(plan, victim, request, dry_run=True)
        if plan.refused_victims:
            return
        for pod, node in plan.nominations.items():
            try:
                writes.bind(pod, node, request, dryRun="All")
            except ApiError as error:
                if not writes.is_refusal(error):
                    raise
                plan.refused_nodes[node] = error
        if plan.refused_nodes:
            return
        for node in avoided:  # checked last, so that an outage cannot end between this check and the others
            if all(_would_bind(pod, node, request) for pod in plan.nominations):
                plan.accepting_node = node
                return
        for victim in plan.victims:
            send = partial(request, attempts=_ATTEMPTS_ONCE_BEGUN) if plan.evicted else request
            plan.stage = Stage.DELETING
            if failure := self._send_eviction(plan, victim, send, dry_run=False):
                # Only a 4xx answer proves that the request had no effect.
                if not plan.evicted and 400 <= failure.code < 500:
                    plan.stage = Stage.NOTHING_DELETED
                return
            plan.evicted.append(victim)
        plan.stage = Stage.DONE

    def _send_eviction(self, plan: Preemption, victim: Victim, request: Request, dry_run: bool) -> ApiError | None:
        try:
            writes.evict(victim.pod, self._status.manifest(victim.condition), request, dry_run)
        except Withdrawn:
            raise
        except ApiError as error:
            plan.refused_victims[victim.pod] = error
        return plan.refused_victims.get(victim.pod)

    def _answered(self, plan: Preemption, error: ApiError | None) -> None:
        self._open.remove(plan)
        if self._writer.dry_run:
            plan.stage, plan.evicted = Stage.DONE, plan.victims
        self._report_victims(plan)
        self._count_towards_limit(plan)
        if plan.stage is not Stage.DONE:
            self._change_plan(plan, error)
            self._revert(plan)

    def _report_victims(self, plan: Preemption) -> None:
        for victim in plan.evicted:
            self._status.event(victim.pod, victim.event)
            self._status.forget(victim.pod.uid)
        if plan.evicted:
            verb = "would evict" if self._writer.dry_run else "has evicted"
            self._tell(f"{plan.by} {verb} {len(plan.evicted)} of {len(plan.victims)} victims")
            self._metrics.preemption_victims.observe(len(plan.evicted))

    def _count_towards_limit(self, plan: Preemption) -> None:
        """Uncount a preemption that deleted nothing, and report a preemptor that has reached the limit.

        ``start`` counts each preemption in advance, so that the limit also holds while the preemption is under way.
        """
        preemptions = self._guard.preemptions
        if plan.stage is Stage.NOTHING_DELETED and plan.by_uid in preemptions:
            preemptions[plan.by_uid] -= 1
        if preemptions[plan.by_uid] >= MAX_PREEMPTIONS:
            self._metrics.preemption_limits.inc()
            note = f"{plan.by} has reached the limit of {MAX_PREEMPTIONS} preemptions"
            self._setbacks.report(plan.by, Reason.LIMIT, note)

    def _change_plan(self, plan: Preemption, error: ApiError | None) -> None:
        setbacks = self._setbacks
        if plan.refused_victims:
            victim, refusal = next(iter(plan.refused_victims.items()))
            setbacks.spare_victims(plan.by, plan.refused_victims, f"cannot evict {victim.key.name}: {refusal}")
        elif plan.refused_nodes:
            cause = f"its binding would be refused: {next(iter(plan.refused_nodes.values()))}"
            setbacks.avoid_nodes(plan.by, plan.refused_nodes, Reason.PREEMPTION, cause)
        elif plan.accepting_node:
            setbacks.return_instead_of_evicting(plan.by, plan.by_uid, plan.accepting_node)
        elif isinstance(error, Withdrawn):  # the engine has seen the change, so its next plan will differ
            setbacks.report(plan.by, Reason.PREEMPTION, f"a preemption is cancelled: {plan.by}: {error}")
        else:
            setbacks.hold_back(plan.by, plan.by_uid, f"its binding would fail: {error}")

    def _revert(self, plan: Preemption) -> None:
        for victim in plan.victims[len(plan.evicted) :]:
            self._cache.assume_evicted(victim.pod, None)
        if plan.stage is Stage.NOTHING_DELETED:
            for pod in plan.nominations:
                self._clear_nomination(pod)
        self._cache.retry_waiting()  # pods that relied on these victims will get no deletion event


def _would_bind(pod: Ref, node: str, request: Request) -> bool:
    try:
        writes.bind(pod, node, request, attempts=1, dryRun="All")
    except Withdrawn:
        raise
    except ApiError:
        return False
    return True


def _place(pod: Pod) -> object:
    """A key that is equal for a pod and for its replacement on the same node."""
    return pod.namespace, pod.owner, pod.node_name
