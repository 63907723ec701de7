"""nodegroup: a queue runs only on the node groups that its affinity names, and up to its limit in each."""

from __future__ import annotations

import json
from collections.abc import Mapping
from functools import lru_cache
from typing import Any, ClassVar

from gangsched_framework.accounting.vectors import Vector, minus, plus, written_amounts
from gangsched_framework.policies import NODE_GROUP, NodeGroupAffinity
from gangsched_framework.quantity import parse_amount
from gangsched_framework.status import Status, unresolvable
from gangsched_framework.volcano import (
    NodeInfo,
    QueueInfo,
    Session,
    TaskInfo,
)
from gangsched_framework.volcano.infos import HOLDING, PIPELINED
from gangsched_plugins.volcano.base import InTreePlugin

_LIMITS = "volcano.sh/nodegroup-resource-limits"
_NO_AFFINITY = NodeGroupAffinity()
_UNLABELLED = unresolvable("node group label not found")
_UNSPECIFIED = unresolvable("node group affinity not specified")
_UNSATISFIED = unresolvable("node does not satisfy the node group affinity")
_EXCEEDED = unresolvable("node group resource limit exceeded")
_INVALID = unresolvable("node group resource limit annotation invalid")


class NodeGroup(InTreePlugin):
    name = "nodegroup"
    defaults: ClassVar[Mapping[str, Any]] = {"strict": True, "enablePreferredOrder": False}

    def on_session_open(self, session: Session) -> None:
        self._session, self._inherits = session, session.option.hierarchy
        self._held: dict[QueueInfo, dict[str | None, Vector]] = {}
        session.add_predicate(self._predicate)
        session.add_node_order(self._score)
        session.add_task_kind(
            lambda t: None if _LIMITS in t.job.queue.queue.annotations else self._affinity(t.job.queue)
        )
        session.add_event_handler(lambda task: self._count(task, 1), lambda task: self._count(task, -1))

    def _affinity(self, info: QueueInfo) -> NodeGroupAffinity:
        """With ``enableHierarchy``, a queue without an affinity has that of its nearest ancestor."""
        queue, queues = info.queue, self._session.queues
        for _ in queues if self._inherits else ():  # At most one step for each queue, in case the parents form a cycle.
            if queue.affinity is not None or queue.name == "root" or (queue.parent or "root") not in queues:
                break
            queue = queues[queue.parent or "root"].queue
        return queue.affinity or _NO_AFFINITY

    def _predicate(self, task: TaskInfo, node: NodeInfo) -> Status | None:
        """Reject a node unless the queue's affinity names its group.

        The preferred anti-affinity counts as naming it.
        """
        queue, group = task.job.queue, node.node.labels.get(NODE_GROUP)
        affinity, limits = self._affinity(queue), _parse_limits(queue.queue.annotations.get(_LIMITS) or "{}")
        if limits is None:
            return _INVALID
        if group is None:
            return None if affinity == _NO_AFFINITY and not self.args["strict"] else _UNLABELLED
        if affinity == _NO_AFFINITY:
            return _UNSPECIFIED
        named = (group in affinity.required or group in affinity.preferred) and group not in affinity.forbidden
        if not named and group not in affinity.avoided:
            return _UNSATISFIED
        if group in limits:
            after = zip(self._session.resources, plus(self._held_by(queue).get(group, ()), task.request), strict=True)
            if any(amount > limits[group].get(name, amount) for name, amount in after):
                return _EXCEEDED
        return None

    def _score(self, task: TaskInfo, node: NodeInfo) -> float:
        affinity, group = self._affinity(task.job.queue), node.node.labels.get(NODE_GROUP)
        if group in affinity.avoided:
            return -1.0
        score = 100.0 if group in affinity.required else 0.0
        places = {name: at for at, name in enumerate(affinity.preferred)}
        if group in places:
            score += 50 * (len(places) - places[group]) / len(places) if self.args["enablePreferredOrder"] else 50
        return score

    def _held_by(self, queue: QueueInfo) -> dict[str | None, Vector]:
        if queue not in self._held:
            self._held[queue] = {}
            for job in queue.jobs.values():
                for task in job.tasks:
                    if task.status in HOLDING or task.status == PIPELINED:
                        self._count(task, 1)
        return self._held[queue]

    def _count(self, task: TaskInfo, sign: int) -> None:
        held = self._held.get(task.job.queue)
        if held is not None and (node := self._session.node(task.node_name)) is not None:
            group = node.node.labels.get(NODE_GROUP)
            held[group] = (plus if sign > 0 else minus)(held.get(group, ()), task.request)

    def on_session_close(self, session: Session) -> None:
        for job, diagnosis in session.changed.items():
            reasons = {reason for errors in diagnosis.fit_errors.values() for reason in errors.reasons}
            if reasons.isdisjoint(status.message for status in (_UNLABELLED, _UNSPECIFIED, _UNSATISFIED)):
                continue
            affinity, queue = self._affinity(job.queue), f"queue {job.queue.name}"
            if affinity == _NO_AFFINITY and self.args["strict"]:
                text = (
                    f"{queue} has no affinity, so the plugin nodegroup refuses every node for its jobs; give it one,"
                    " or set strict: false"
                )
                session.warn(job, text, text)
            elif affinity != _NO_AFFINITY and not affinity.required and not affinity.preferred:
                text = f"{queue} has only an anti-affinity, but nodegroup refuses every node group that is not named"
                session.warn(
                    job, text, f"{text}; to allow the other node groups, list them in the queue's nodeGroupAffinity"
                )
            elif affinity != _NO_AFFINITY and not affinity.required:
                text = f"nodegroup confines {queue} to the node groups that it only prefers; list the others too"
                session.warn(job, text, text)


@lru_cache(1 << 10)
def _parse_limits(text: str) -> dict[str, dict[str, int]] | None:
    """The limits by node group; None if the annotation is malformed."""
    try:
        return {
            group: written_amounts({name: parse_amount(str(amount)) for name, amount in (limits or {}).items()})
            for group, limits in json.loads(text).items()
        }
    except ValueError, AttributeError, RecursionError:
        return None
