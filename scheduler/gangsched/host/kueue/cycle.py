"""One Kueue scheduling cycle: evaluates the head of each ClusterQueue in a cohort tree, then serves them in order."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping

from attrs import define, field

from gangsched.host.kueue.flavors import Assigner, Assignment, Progress
from gangsched.host.kueue.preemption import Victim, restore
from gangsched.host.kueue.quota import Queue, QuotaNode, Share
from gangsched.host.kueue.workload import Usage, Workload
from gangsched.manifests.kueue.objects import ANY


@define
class Decisions:
    """What a cycle has decided for each head. The cycle itself changes nothing."""

    admitted: list[Assignment] = field(factory=list)
    preempting: list[Assignment] = field(factory=list)
    failed: list[Assignment] = field(factory=list)
    skipped: list[Assignment] = field(factory=list)
    """Heads whose quota, or one of whose victims, an earlier head of this cycle has taken."""


def run_cycle(
    heads: Mapping[Queue, Workload], assigner: Assigner, progress: Mapping[Workload, Progress], *, is_fair: bool
) -> Decisions:
    decisions = Decisions()
    possible: list[Assignment] = []
    for queue, head in heads.items():
        entry = assigner.judge(head, queue, progress.get(head, {}))
        (possible if entry.is_possible else decisions.failed).append(entry)
    if not any(entry.succeeds for entry in possible):
        decisions.failed += possible
        return decisions
    taken: list[tuple[Queue, Usage]] = []
    victims: dict[Victim, None] = {}
    for entry in _by_share(possible) if is_fair else sorted(possible, key=lambda e: (e.reach, e.workload.rank)):
        if not entry.succeeds:
            decisions.failed.append(entry)
            usage = _held_back_for(entry)
        elif victims.keys().isdisjoint(entry.victims) and _fits_without(entry, [*victims, *entry.victims]):
            (decisions.preempting if entry.victims else decisions.admitted).append(entry)
            victims.update(dict.fromkeys(entry.victims))
            usage = entry.usage
        else:
            decisions.skipped.append(entry)
            continue
        entry.queue.charge(usage)
        taken.append((entry.queue, usage))
    for queue, usage in taken:
        queue.charge(usage, -1)
    return decisions


def _fits_without(entry: Assignment, victims: list[Victim]) -> bool:
    for victim in victims:
        victim.release()
    fits = entry.queue.fits(entry.usage)
    restore(victims)
    return fits


def _held_back_for(entry: Assignment) -> Usage:
    """The quota to reserve for a head that needs preemption but has no victims, so that later heads cannot take it.

    Nothing is reserved with ``reclaimWithinCohort: Any``, because the head can reclaim the quota later.
    """
    queue = entry.queue
    if queue.spec.reclaim == ANY:
        return {}
    limits = queue.ceiling if entry.reach else queue.total
    return {
        key: max(0, min(amount, limits[key] - queue.used[key])) if key in limits else amount
        for key, amount in entry.usage.items()
    }


def _by_share(entries: Iterable[Assignment]) -> Iterator[Assignment]:
    """Yield the entries in fair-sharing order. Shares are recomputed after the caller has handled each entry."""
    left: dict[QuotaNode, Assignment] = {entry.queue: entry for entry in entries}
    while left:
        winner = _winner(next(iter(left)).root, left)
        assert winner is not None
        yield left.pop(winner.queue)


def _winner(node: QuotaNode, entries: Mapping[QuotaNode, Assignment]) -> Assignment | None:
    """The entry to serve next in this subtree. A Cohort picks among the entries that its children picked."""
    if not node.children:
        return entries.get(node)
    winners = [(child, entry) for child in node.children if (entry := _winner(child, entries)) is not None]
    return min(winners, key=lambda pair: _standing(*pair))[1] if winners else None


def _standing(node: QuotaNode, entry: Assignment) -> tuple[bool, Share, tuple[int, int, int]]:
    with entry.queue.charged(entry.usage):
        return node.borrows(entry.usage), node.share(), entry.workload.rank
