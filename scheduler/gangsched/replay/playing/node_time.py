"""Counts the time for which nodes are paid: from their order to their removal, whether they boot, work or are down."""

from __future__ import annotations

from bisect import bisect_right
from collections import Counter
from collections.abc import Iterable, Sequence
from itertools import accumulate
from typing import Any

from attrs import define, frozen

from gangsched.host.jobs.owners import belongs_to_node
from gangsched.host.observer import Observer
from gangsched.host.pools.members import pool_of
from gangsched.host.server.node_updates import has_status
from gangsched.replay.playing.ledger import Ledger
from gangsched.traces.times import seconds
from gangsched_framework.gpus import GPU_MODEL
from gangsched_framework.objects import ClusterObject, Node, Pool
from gangsched_framework.speeds import models_of


@define(eq=False)
class Lease:
    """One node's time in the cluster with one model. ``ready`` is None while it boots, and ``removed`` to its end."""

    node: str
    pool: str
    ordered: int
    ready: int | None = None
    removed: int | None = None
    models: tuple[str, ...] = ()
    """The names under which the node may have a price."""

    def end(self, replay_end: int) -> int:
        return replay_end if self.removed is None else min(self.removed, replay_end)

    def paid(self, replay_end: int) -> int:
        return max(0, self.end(replay_end) - self.ordered)


@frozen
class PoolSummary:
    """One pool in a replay. ``node_time`` is in node-nanoseconds, of which ``idle_time`` had no pod but DaemonSets'."""

    name: str
    added: int
    removed: int
    evicted: int
    peak: int
    node_time: int
    idle_time: int

    def document(self) -> dict[str, Any]:
        counts = {name: getattr(self, name) for name in ("name", "added", "removed", "evicted", "peak")}
        return {**counts, "node_seconds": seconds(self.node_time), "idle_node_seconds": seconds(self.idle_time)}


class NodeTime(Observer):
    """Records a lease for every node of a replay, in a pool or not."""

    def __init__(self, ledger: Ledger) -> None:
        self._ledger = ledger
        self.leases: list[Lease] = []
        self._open: dict[str, Lease] = {}
        self._pools: dict[str, Pool] = {}
        self._failing = ""

    def node_ordered(self, node: Node) -> None:
        self._open[node.name] = Lease(node.name, pool_of(node, self._pools), self._ledger.now, models=priced_as(node))
        self.leases.append(self._open[node.name])

    def applied(self, obj: ClusterObject) -> None:
        if isinstance(obj, Node):
            if obj.name not in self._open:
                self.node_ordered(obj)
            if (lease := self._open[obj.name]).ready is None:
                lease.ready = self._ledger.now
            self._follow_model(obj)
        elif isinstance(obj, Pool):
            self._pools[obj.name] = obj
            for name, node in self._ledger.nodes.items():
                self._open[name].pool = pool_of(node, self._pools) or self._open[name].pool

    def node_updated_while_down(self, node: Node) -> None:
        self._follow_model(node)

    def _follow_model(self, node: Node) -> None:
        """Start another lease if the node's model has changed, since its price changes too."""
        lease, models, now = self._open[node.name], priced_as(node), self._ledger.now
        if lease.ordered == now:
            lease.models = models
        elif lease.models != models:
            self._open[node.name] = Lease(node.name, lease.pool, now, now, models=models)
            self.leases.append(self._open[node.name])
            lease.removed = now

    def node_failing(self, node: Node) -> None:
        self._failing = node.name

    def deleted(self, obj: ClusterObject) -> None:
        if isinstance(obj, Node):
            if obj.name != self._failing and obj.name in self._open:
                self._open.pop(obj.name).removed = self._ledger.now
            self._failing = ""

    def pool_minimums(self) -> dict[str, int]:
        return {name: pool.min for name, pool in self._pools.items()}

    def total(self, end: int) -> int:
        return sum(lease.paid(end) for lease in self.leases)

    def of_pools(self, counts: Iterable[dict[str, Any]], end: int) -> tuple[PoolSummary, ...]:
        """``counts`` has the autoscaler's own counts for each pool."""
        if not self._pools:
            return ()
        busy, summaries = self._busy_time(end), []
        for own in counts:
            leases = [lease for lease in self.leases if lease.pool == own["name"]]
            paid = sum(lease.paid(end) for lease in leases)
            summaries.append(PoolSummary(**own, peak=_peak(leases), node_time=paid, idle_time=paid - busy[own["name"]]))
        return tuple(summaries)

    def _busy_time(self, end: int) -> Counter[str]:
        """By pool: the time in which its nodes ran at least one pod."""
        leases_of: dict[str, list[Lease]] = {}
        for lease in self.leases:
            leases_of.setdefault(lease.node, []).append(lease)
        runs = sorted(
            (record.bound, min(time for time in (record.finished, record.gone, end) if time is not None), record.node)
            for record in self._ledger.all_pods()
            if record.bound is not None and record.node in leases_of and not belongs_to_node(record.pod)
        )
        busy, counted_until = Counter[str](), Counter[str]()
        for start, stop, node in runs:
            leases = leases_of[node]
            first = max(0, bisect_right(leases, start, key=lambda lease: lease.ordered) - 1)
            last = bisect_right(leases, stop, key=lambda lease: lease.ordered)  # a pod may outlast its node's model
            for lease in leases[first:last]:
                since, until = max(start, counted_until[node], lease.ordered), min(stop, lease.end(end))
                if until > since:
                    busy[lease.pool] += until - since
                    counted_until[node] = until
        return busy


def priced_as(node: Node) -> tuple[str, ...]:
    """Return the names under which the node may have a price. Without a status and a model, it has none."""
    return models_of(node) if has_status(node) or node.labels.get(GPU_MODEL) else ()


def _peak(leases: Sequence[Lease]) -> int:
    changes = [(lease.ordered, 1) for lease in leases]
    changes += [(lease.removed, -1) for lease in leases if lease.removed is not None]
    return max(accumulate(change for _, change in sorted(changes)), default=0)
