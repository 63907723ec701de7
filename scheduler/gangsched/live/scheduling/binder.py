"""Binds the pods of a cycle. Kubernetes binds one pod at a time, so this is where a gang could end up partly bound.

Failed bindings are retried in rounds, and their pods stay assumed meanwhile. If the retries fail, the whole batch
returns to the queue, unless its gang is already partly bound.

In a partly bound gang, each unbound pod keeps its node. It moves only if that node can no longer take it, or if the
server refuses that node and accepts another.

The engine counts assumed pods towards a minimum, although their bindings may still fail. So a batch that needs an
earlier batch to reach the minimum waits until that has bound a pod.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress
from enum import Enum, auto
from functools import partial

from attrs import define, field

from gangsched.engine.model.decisions import Bind
from gangsched.live.client.api import ApiError
from gangsched.live.client.clock import Timers
from gangsched.live.client.pacing import backoff
from gangsched.live.client.resources import Key, Ref
from gangsched.live.scheduling import writes
from gangsched.live.scheduling.cache import Cache
from gangsched.live.scheduling.claims import ClaimBinder
from gangsched.live.scheduling.setbacks import Reason, Setbacks
from gangsched.live.scheduling.writer import Lane, Request, Withdrawn, Writer
from gangsched.notes import Tell, as_warning
from gangsched_framework.objects import EntityKey, Pod

_ROUNDS = 6
_PAUSE_AFTER_REFUSAL = 2
"""Seconds to wait after a refused binding. The queue would retry a gang at once, and flood the server."""


class _Outcome(Enum):
    """What is known about the effect of a binding that has not succeeded."""

    NOT_BOUND = auto()
    UNKNOWN = auto()
    """A request may have taken effect. The node must not be given away until the server confirms that it did not."""


class _Stake(Enum):
    """What a batch would lose by returning to the queue. This decides how long it tries."""

    NOTHING = auto()
    VICTIMS = auto()
    """It has evicted pods, and would have to evict again if it lost its room. Transient errors are retried for ever."""
    BOUND_MEMBERS = auto()
    """Its gang is partly bound and below its minimum, so the batch never returns to the queue as a whole."""


@define(eq=False)
class _Binding:
    pod: Ref
    bind: Bind
    batch: _Batch
    outcome: _Outcome = _Outcome.NOT_BOUND
    error: ApiError | None = None
    withdrawn: str | None = None
    """Why this binding must not be sent again, or None."""
    other_node: str = ""
    """Another node on which a refused binding is tried as a dry run. If it refuses too, moving would not help."""
    accepted_elsewhere: bool = False

    @property
    def objection(self) -> str | None:
        return self.withdrawn or self.batch.failure

    @property
    def is_refused(self) -> bool:
        """Whether the server refused the binding, so that another node might work.

        A 500 that persists counts too, because a broken admission webhook causes one every time.
        """
        if self.error is None:
            return False
        return writes.is_refusal(self.error) or (self.error.code == 500 and self.batch.rounds >= _ROUNDS)


@define(eq=False)
class _Batch:
    """The open bindings of one cycle. If ``failure`` is set, all their pods return to the queue for that reason."""

    entity: EntityKey
    has_evicted: bool
    follows_another: bool
    """Whether the entity had an open batch in this one's cycle."""
    bindings: dict[str, _Binding] = field(factory=dict)
    rounds: int = 0
    unanswered: int = 0
    failure: str | None = None


@define(eq=False)
class Binder:
    """Sends and retries bindings.

    ``answer`` is called once for each binding, with None or the reason of its failure.
    """

    _cache: Cache
    _writer: Writer
    _claims: ClaimBinder
    _timers: Timers
    _setbacks: Setbacks
    _tell: Tell
    _answer: Callable[[Ref, Bind, str | None], None]
    _open: dict[str, _Binding] = field(init=False, factory=dict)
    _by_node: dict[str, dict[str, _Binding]] = field(init=False, factory=dict)
    _batches: dict[EntityKey, list[_Batch]] = field(init=False, factory=dict)
    """The open batches of each entity, oldest first."""
    _held: dict[EntityKey, list[_Batch]] = field(init=False, factory=dict)
    """Those of them that are not sent, because alone they would leave a gang bound in part."""

    @property
    def busy(self) -> bool:
        return any(binding.batch.rounds for binding in self._open.values())

    def bind(self, entity: EntityKey, binds: Sequence[Bind], has_evicted: bool) -> None:
        batches = self._batches.setdefault(entity, [])
        batch = _Batch(entity, has_evicted, follows_another=bool(batches))
        batches.append(batch)
        for bind in binds:
            binding = _Binding(self._cache.refs[Key("Pod", bind.pod)], bind, batch)
            batch.bindings[bind.uid] = self._open[bind.uid] = binding
            self._by_node.setdefault(bind.node, {})[bind.uid] = binding
            self._cache.assumed[bind.uid] = bind.node
        self._claims.bind({each.pod: each.bind for each in batch.bindings.values()}, partial(self._start, batch))

    def heading_for(self, node: str) -> list[Bind]:
        return [binding.bind for binding in self._by_node.get(node, {}).values()]

    def last_error(self, uid: str) -> ApiError | None:
        return self._open[uid].error if uid in self._open else None

    def withdraw(self, uid: str, reason: str) -> None:
        """Stop sending the pod's binding. If no member of its gang is bound yet, the whole batch is withdrawn."""
        if (binding := self._open.get(uid)) is not None:
            self._withdraw_all(binding.batch.entity, [uid], reason)

    def _withdraw_all(self, entity: EntityKey, uids: Sequence[str], reason: str) -> None:
        is_partly_bound = bool(uids) and self._cache.gangs.is_incomplete(entity)
        for uid in uids:
            self._open[uid].withdrawn = reason
            if not is_partly_bound:
                self._open[uid].batch.failure = reason

    def withdraw_if_too_few(self, group: EntityKey) -> None:
        """Withdraw the open bindings that would leave a group of this tree bound in part, and those of lost members.

        Call this when the group loses a member, is deleted, or raises its minimum.
        """
        cache = self._cache
        root = cache.gangs.root(group)
        batches = self._batches.get(root, ())
        bindings = {uid: each for batch in batches for uid, each in batch.bindings.items() if not each.objection}
        self._withdraw_all(root, [uid for uid in bindings if uid in cache.gangs.lost], f"{root} has lost a member")
        if still_wanted := {uid for uid, each in bindings.items() if not each.objection}:
            self._withdraw_stranded(root, cache.gangs.stranded(root, still_wanted))

    def _withdraw_stranded(self, root: EntityKey, pods: Sequence[Pod]) -> None:
        self._withdraw_all(root, [pod.uid for pod in pods], f"{root} would no longer reach its minimum")

    def release_held(self) -> None:
        """Send the held batches that now reach their minimum, and give up those that no other batch can help.

        Call this before cycles run, so that all the pods of a failed gang return to the queue together. If each batch
        had its own timer, a cycle would count the pods of one that is about to fail, and so on for ever.
        """
        for entity in list(self._held):
            held = self._held.pop(entity)
            awaits_another = len(held) < len(self._batches[entity])
            for batch in held:
                if not (stranded := self._stranded(batch)):
                    self._send(batch)
                elif awaits_another and not batch.failure:
                    self._held.setdefault(entity, []).append(batch)
                else:
                    self._withdraw_stranded(entity, stranded)
                    self._retry(batch)

    def _stranded(self, batch: _Batch) -> list[Pod]:
        return self._cache.gangs.stranded(batch.entity, batch.bindings) if batch.follows_another else []

    def _start(self, batch: _Batch, failure: str | None) -> None:
        if failure is not None:
            for binding in batch.bindings.values():
                binding.withdrawn = failure
            self._timers.after(_PAUSE_AFTER_REFUSAL, partial(self._retry, batch))
        elif self._stranded(batch):
            self._held.setdefault(batch.entity, []).append(batch)
        else:
            self._send(batch)

    def _send(self, batch: _Batch) -> None:
        batch.rounds += 1
        batch.unanswered = len(batch.bindings)
        for binding in batch.bindings.values():
            self._writer.submit(Lane.BINDING, partial(_attempt, binding), partial(self._answered, binding))

    def _answered(self, binding: _Binding, error: ApiError | None) -> None:
        batch, binding.error = binding.batch, error
        batch.unanswered -= 1
        if error is None:
            self._end(binding, None)
        else:
            self._tell(as_warning(f"a binding failed: {binding.bind.pod} to {binding.bind.node}: {error}"))
        if not batch.unanswered and batch.bindings:
            errors = [each.error for each in batch.bindings.values() if each.error]
            asked = max(each.retry_after if each.transient else _PAUSE_AFTER_REFUSAL - 1 for each in errors)
            self._timers.after(asked + backoff(batch.rounds), partial(self._retry, batch))

    def _retry(self, batch: _Batch) -> None:
        """Start the next round. End the bindings that are decided or given up, and send the others again."""
        for binding in list(batch.bindings.values()):
            self._end_if_decided(binding)
        left = list(batch.bindings.values())
        stake = self._stake(batch)
        refused = [each for each in left if each.is_refused and not each.withdrawn]
        if stake is _Stake.BOUND_MEMBERS:
            batch.failure = None
            may_move = refused if self._setbacks.has_choice(batch.entity) else []
            moving = [each for each in may_move if each.accepted_elsewhere]
            self._choose_other_nodes(batch, may_move)
        else:
            batch.failure = batch.failure or _reason_to_give_up(left, stake)
            moving = refused if batch.failure else []
        ending = [each for each in left if each.objection or each in moving]
        if all(each.outcome is _Outcome.NOT_BOUND for each in ending):
            for each in ending:
                self._end(each, each.objection or str(each.error))
            if moving:
                nodes = [each.bind.node for each in moving]
                cause = f"the binding of {moving[0].bind.pod} was refused: {moving[0].error}"
                self._setbacks.avoid_nodes(batch.entity, nodes, Reason.BINDING, cause)
        self._send(batch)

    def _end_if_decided(self, binding: _Binding) -> None:
        """End the binding if the watches show that its pod was deleted or bound."""
        cache = self._cache
        if not cache.is_current(binding.pod):
            self._end(binding, binding.withdrawn or "the pod was deleted")
        elif node := cache.objects[binding.pod.key].node_name:
            self._end(binding, None if node == binding.bind.node else f"the pod is already assigned to {node}")
        elif Key("Node", binding.bind.node) not in cache.objects:
            binding.outcome = _Outcome.NOT_BOUND  # the node is gone, so there is no room to keep

    def _choose_other_nodes(self, batch: _Batch, refused: Sequence[_Binding]) -> None:
        """Choose the node for this round's dry run of the refused bindings.

        Each round takes the next node, starting with those on which members of the gang already run.
        """
        if not refused:
            return
        accepted = [pod.node_name for pod in self._cache.gangs.running(batch.entity) if pod.node_name]
        names = dict.fromkeys([*accepted, *(key.name for key in self._cache.objects if key.kind == "Node")])
        own = {each.bind.node for each in refused}
        if others := [name for name in names if name not in own]:
            for each in refused:
                each.other_node = others[(batch.rounds - 1) % len(others)]

    def _stake(self, batch: _Batch) -> _Stake:
        if self._cache.gangs.is_incomplete(batch.entity):
            return _Stake.BOUND_MEMBERS
        return _Stake.VICTIMS if batch.has_evicted else _Stake.NOTHING

    def _end(self, binding: _Binding, failure: str | None) -> None:
        uid, node = binding.bind.uid, binding.bind.node
        del binding.batch.bindings[uid], self._open[uid], self._by_node[node][uid]
        if not self._by_node[node]:
            del self._by_node[node]
        if not binding.batch.bindings:
            entity = binding.batch.entity
            self._batches[entity].remove(binding.batch)
            if not self._batches[entity]:
                del self._batches[entity]
        self._cache.end_binding(binding.pod, failure is None)
        self._answer(binding.pod, binding.bind, failure)


def _reason_to_give_up(bindings: Sequence[_Binding], stake: _Stake) -> str | None:
    for binding in bindings:
        if binding.withdrawn:
            return binding.withdrawn
        exhausted = stake is _Stake.NOTHING and binding.batch.rounds >= _ROUNDS
        if binding.error and (exhausted or not binding.error.transient):
            return str(binding.error)
    return None


def _attempt(binding: _Binding, request: Request) -> None:
    """Runs in a writer's thread."""
    pod, node = binding.pod, binding.bind.node
    try:
        writes.bind(pod, node, request, attempts=1, objection=lambda: binding.objection)
    except ApiError as error:
        if not isinstance(error, Withdrawn) and (error.code in (0, 409) or error.code >= 500):
            binding.outcome = _Outcome.UNKNOWN
        # If this read fails too, the outcome stays unknown.
        if binding.outcome is _Outcome.UNKNOWN and writes.node_of(pod, request) == node:
            return
        binding.outcome = _Outcome.NOT_BOUND
        if binding.other_node and not binding.accepted_elsewhere:
            with suppress(ApiError):
                writes.bind(pod, binding.other_node, request, attempts=1, dryRun="All")
                binding.accepted_elsewhere = True
        raise
