"""Guards a user's session plugin: checks its answers, and keeps its side effects inside one session."""

from __future__ import annotations

import math
import operator
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from functools import cmp_to_key
from numbers import Real
from typing import Any

import numpy as np

from gangsched.engine.volcano.cache import SessionCache
from gangsched.engine.volcano.watched_cache import RecordEffects
from gangsched_framework.resources import PODS
from gangsched_framework.runtime.guards import Guard, holds_nan
from gangsched_framework.status import Status
from gangsched_framework.volcano import ABSTAIN, PERMIT, HyperNodeInfo, Refusal, Session

Answer = tuple[str, Callable[[Any, Any], bool]]
"""What a callback may return: in words, and as a test of the answer and the call's last argument."""


def _is_score(answer: Any, _: Any = None) -> bool:
    return isinstance(answer, Real) and math.isfinite(answer)


def _are_gradients(answer: Any, _: Any) -> bool:
    return isinstance(answer, list | tuple) and all(
        isinstance(gradient, list | tuple) and all(isinstance(each, HyperNodeInfo) for each in gradient)
        for gradient in answer
    )


_REFUSAL: Answer = ("None or a Refusal", lambda answer, _: answer is None or isinstance(answer, Refusal))
_STATUS: Answer = ("None or a Status", lambda answer, _: answer is None or isinstance(answer, Status))
_BOOL: Answer = ("True or False", lambda answer, _: isinstance(answer, bool | np.bool_))
_VOTE: Answer = ("PERMIT, ABSTAIN or a Refusal", lambda a, _: isinstance(a, Refusal) or a in (PERMIT, ABSTAIN))
_KEY: Answer = (
    "a sort key without NaN",
    lambda answer, _: answer is not None and not holds_nan(answer) and not answer < answer,
)
_VICTIMS: Answer = (
    "None or a list of distinct candidates",
    lambda a, candidates: a is None or (isinstance(a, list | tuple) and len(set(a) & set(candidates)) == len(a)),
)
_SCORES: Answer = (
    "a list with a finite number for each node",
    lambda a, nodes: isinstance(a, list | tuple | np.ndarray) and len(a) == len(nodes) and all(map(_is_score, a)),
)
_ANSWERS: dict[str, Answer] = {
    **dict.fromkeys(("queue_order", "job_order", "sub_job_order", "task_order", "victim_queue_order"), _KEY),
    **dict.fromkeys(("job_valid", "allocatable", "preemptive", "overused"), _REFUSAL),
    **dict.fromkeys(("job_ready", "sub_job_ready", "job_starving"), _BOOL),
    **dict.fromkeys(("job_enqueueable", "job_pipelined", "sub_job_pipelined"), _VOTE),
    **dict.fromkeys(("preemptable", "reclaimable", "gang_evictable"), _VICTIMS),
    **dict.fromkeys(("pre_predicate", "predicate"), _STATUS),
    "node_order": ("a finite number", _is_score),
    **dict.fromkeys(("batch_node_order", "row_order", "hypernode_order"), _SCORES),
    "hypernode_gradients": ("a list of lists of HyperNodes", _are_gradients),
    "best_node": ("None or one of the scored nodes", lambda answer, scores: answer is None or answer in scores),
}

_COMPARISON = type(cmp_to_key(lambda _one, _other: 0))
"""The type of the sort keys that call a plugin's function each time that they are compared."""


class _GuardedKey:
    """A sort key that runs a plugin's code when it is compared, and so is compared through the guard."""

    __slots__ = ("_compare", "_key")

    def __init__(self, key: Any, compare: Callable[..., Any]) -> None:
        self._key, self._compare = key, compare

    def __eq__(self, other: Any) -> Any:
        return self._compare(operator.eq, self._key, other._key)

    def __lt__(self, other: _GuardedKey) -> Any:
        return self._compare(operator.lt, self._key, other._key)


class SessionGuard:
    """Calls one plugin through the ``Guard`` and ``SideEffects`` that serve kube plugins too."""

    def __init__(self, guard: Guard) -> None:
        self._guard = guard
        self.warnings = guard.warnings
        self._effects: dict[str, RecordEffects] = {}

    def begin(self, session: Session) -> None:
        """Start on a new session."""
        self._nodes: Sequence[Any] = list(session.nodes)
        """What the plugin sees as ``session.nodes``. It may sort them, while the engine finds a node by position."""
        self._session = session
        for effects in self._effects.values():
            effects.begin_session()

    def wrap(self, family: str, function: Callable[..., Any]) -> Callable[..., Any]:
        """Return a guarded version of a callback or a method. It raises PluginError, and nothing else."""
        if family not in _ANSWERS:
            return self._contain(family, function)
        call = self._contain(family, _checked(self._guard, family, function))
        if _ANSWERS[family] is not _KEY:
            return call

        def sort_key(*arguments: Any) -> Any:
            key = call(*arguments)
            compares = type(key) is _COMPARISON or (type(key) is tuple and _COMPARISON in map(type, key))
            return _GuardedKey(key, self._compare) if compares else key

        return sort_key

    def _compare(self, relation: Callable[[Any, Any], Any], one: Any, other: Any) -> Any:
        """Compare two of the plugin's keys while ``session.nodes`` is its own list.

        To watch the records here too would double the time of a replay with a long backlog.
        """
        session = self._session
        outer_nodes, session.nodes = session.nodes, self._nodes
        try:
            return relation(one, other)
        finally:
            self._nodes, session.nodes = session.nodes, outer_nodes

    def _contain(self, family: str, function: Callable[..., Any]) -> Callable[..., Any]:
        guard, session = self._guard, self._session
        if family not in self._effects:
            self._effects[family] = RecordEffects(family, session.snapshot, guard.warn)
        contained = self._effects[family].call

        def call(*arguments: Any) -> Any:
            outer_nodes, session.nodes = session.nodes, self._nodes
            try:
                return contained(function, arguments)
            except BaseException:
                with guard.blaming(family, arguments=arguments):
                    raise
            finally:
                self._nodes, session.nodes = session.nodes, outer_nodes

        return call

    @property
    def hides_jobs(self) -> bool:
        """Whether the plugin has removed jobs from a ``QueueInfo.waiting`` for this session."""
        return any(effects.hides_jobs for effects in self._effects.values())

    def forget_changes(self, cache: SessionCache) -> None:
        """Make the cache read again the records in which the plugin has left a change during this session."""
        for effects in self._effects.values():
            for key in effects.stale_jobs:
                cache.job_changed(key)
            if effects.spoils_cache or effects.has_open_statement:
                cache.drop()

    def review(self, session: Session) -> None:
        """Report the mistakes that show only at the end of a session. Raises PluginError if a node would overflow.

        Call it after the snapshot's rollback, and before the session's pods are assumed.
        """
        if isinstance(self._nodes, list | tuple) and len(self._nodes) != len(session.nodes):
            self._guard.warn(
                "it added to or removed from session.nodes, which is its own copy and does not restrict the scheduler; "
                "refuse nodes with session.add_predicate"
            )
        for family, effects in self._effects.items():
            if effects.has_open_statement:
                self._guard.warn(
                    f"{family} left a Statement open, whose steps held their resources until the session ended; "
                    "end each Statement with commit, keep or discard"
                )
            if not (effects.has_written or effects.statements):
                continue
            for overflow in _overflows(session):
                cause = "changed the session's records" if effects.has_written else "used a Statement"
                raise self._guard.broken(
                    f"{family} {cause}, and the session then gave {overflow}; only read the records, and check "
                    "task.fits(node.idle) before Statement.allocate"
                )


def _checked(guard: Guard, family: str, function: Callable[..., Any]) -> Callable[..., Any]:
    """Return a version of the callback that raises PluginError for an answer that ``_ANSWERS`` does not allow."""
    expected, fits = _ANSWERS[family]
    keys: list[Any] = []

    def ask(*arguments: Any) -> Any:
        answer = function(*arguments)
        if not fits(answer, arguments[-1]):
            kind = "NaN" if holds_nan(answer) else type(answer).__name__
            raise guard.broken(f"{family} returned {kind}, but expected {expected}", arguments)
        return answer

    def ask_for_key(*arguments: Any) -> Any:
        key = ask(*arguments)
        keys[:] = sorted((*keys[:1], key))  # keys of mixed types must fail here, where the plugin gets the blame
        return key

    def ask_for_scores(subject: Any, items: Sequence[Any]) -> list[Any]:
        own_items = list(items)  # the plugin may sort them, and its scores then follow that order
        scores = ask(subject, own_items)
        score_of = dict(zip(map(id, own_items), scores, strict=True))
        if not all(id(each) in score_of for each in items):
            raise guard.broken(f"{family} removed items from its argument, but must score each of them", [subject])
        return [score_of[id(each)] for each in items]

    def ask_for_best(task: Any, scores: dict[Any, float]) -> Any:
        count = len(scores)
        best = ask(task, scores)
        if best is None and len(scores) < count:
            raise guard.broken(
                f"{family} removed nodes from the scores and chose none; refuse nodes in a predicate", [task]
            )
        return best

    if _ANSWERS[family] is _KEY:
        return ask_for_key
    if family in ("batch_node_order", "hypernode_order"):
        return ask_for_scores
    return ask_for_best if family == "best_node" else ask


def _overflows(session: Session) -> Iterator[str]:
    """Describe each node that lacks room for the pods that the session binds to it.

    This reads the pods and the snapshot, because the plugin may have changed the session's records.
    """
    asked: Counter[tuple[str, str]] = Counter()
    for task in session.binds:
        asked[task.node_name, PODS] += 1
        requested = task.pod.usage.requested
        for resource in session.resources:
            asked[task.node_name, resource] += 0 if resource == PODS else requested.get(resource)
    for (name, resource), amount in asked.items():
        node = session.snapshot.node(name)
        if amount and (node is None or amount > node.free(resource)):
            yield f"node {name} pods that need more {resource} than it has free"
