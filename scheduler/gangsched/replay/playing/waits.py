"""``replay --why``: splits the time until a job first starts by the cause that ``gangsched why`` would have given."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from itertools import islice
from typing import Any

from attrs import define, field

from gangsched.engine.inspection import Inspector
from gangsched.host.server.names import Name, means, names_of
from gangsched.replay.playing.ledger import GangRecord, Ledger, PodRecord
from gangsched.replay.playing.player import Player, ReadOnlyHook
from gangsched.traces.annotations import source_of
from gangsched.traces.times import seconds
from gangsched.why.diagnosis import diagnose
from gangsched.why.evidence.child_order import BY_AGE
from gangsched.why.state.cluster import Cluster
from gangsched_framework.objects import POD, EntityKey, Group, Pod

BACKOFF = "backoff"
"""The job would fit, and the scheduler has not tried it again yet."""

CoarseSplit = Callable[[str, Sequence[tuple[int, int]]], list[tuple[str, int]]]
"""From a job's root and some spans of its wait to the time of each cause of ``--causes``."""


@define(eq=False)
class Wait:
    """One job's wait.

    ``changes`` lists each time at which the cause changed. ``examples`` has a summary for each cause.
    """

    job: EntityKey
    end: int = 0
    outcome: str = "still waiting"
    changes: list[tuple[int, str]] = field(factory=list)
    examples: dict[str, str] = field(factory=dict)
    root: str = field(default="", kw_only=True)
    """The entity that ``--causes`` follows: the top of the job's tree of groups, or the pod that has none."""
    coarse: dict[str, list[tuple[str, int]]] | None = field(default=None, kw_only=True)
    """With ``--causes``: for each cause, how that option splits the same time. The two use some words differently."""
    record: GangRecord | PodRecord | None = field(default=None, kw_only=True)
    """The ledger's record of the pod or PodGroup, or of the first PodGroup below the CompositePodGroup."""
    below_full_size: tuple[int, int] = field(default=(0, 0), kw_only=True)
    """How long the whole job ran below full size, and the delay that this counts as."""

    def spans(self) -> dict[str, list[tuple[int, int]]]:
        """The times from which and until which each cause held."""
        spans: dict[str, list[tuple[int, int]]] = {}
        end = self.end
        for start, cause in reversed(self.changes):
            if start < end:
                spans.setdefault(cause, []).append((start, end))
                end = start
        return spans

    def by_cause(self) -> list[tuple[str, int]]:
        """The nanoseconds spent waiting for each cause, the longest first."""
        totals = {cause: sum(end - start for start, end in spans) for cause, spans in self.spans().items()}
        return sorted(totals.items(), key=lambda pair: -pair[1])

    def document(self) -> dict[str, Any]:
        total = sum(time for _, time in self.by_cause())
        causes = [
            {"cause": cause, "seconds": seconds(time), "share": time / total, "example": self.examples[cause]}
            | ({} if self.coarse is None else {"coarse": {name: seconds(part) for name, part in self.coarse[cause]}})
            for cause, time in self.by_cause()
        ]
        return {"job": str(self.job), "outcome": self.outcome, "waitSeconds": seconds(total), "causes": causes}


class WaitWatch(ReadOnlyHook):
    """Records why the jobs in ``names`` wait. Pass it to ``replay_trace`` as ``on_instant``.

    ``waits`` has an entry for each of those names that the trace contains.

    A name is a table's job name or ``[KIND/][NAMESPACE/]NAME``. If several jobs have it, the first counts. The cause is
    diagnosed again after each change to the cluster, but at most once in ``every`` nanoseconds.
    """

    def __init__(self, names: Iterable[str], every: int = 0) -> None:
        self.waits: dict[str, Wait] = {}
        self._unseen, self._every = list(dict.fromkeys(names)), every
        self._open: list[Wait] = []
        self._gangs = self._pods = self._due = 0
        self._version = (-1, -1)
        self._ledger = Ledger()  # the replay's own replaces it at the first instant

    def __call__(self, player: Player) -> None:
        if self._unseen:
            self._ledger = player.ledger
            self._find_arrivals(player)
        now = player.engine.now
        for wait in self._open:
            wait.end, wait.outcome = now, _outcome(player, wait.job)
        self._open = [wait for wait in self._open if wait.outcome == "still waiting"]
        version = player.events, Inspector(player.engine.core).version
        if self._open and version != self._version and now >= self._due:
            self._version, self._due = version, now + self._every
            cluster = Cluster(player.engine)
            for wait in self._open:
                _note_cause(cluster, wait)

    def close(self, end: int, split: CoarseSplit | None = None) -> None:
        """End the open waits at ``end``, the end of the replay. Retries after it do not count as waiting."""
        for wait in self._open:
            wait.end = end
        for wait in self.waits.values():
            gang = wait.record.gang if isinstance(wait.record, PodRecord) else wait.record
            if gang is not None and (job := self._ledger.job_of(gang)) is not None:
                wait.below_full_size = job.time_below_full_size(end), job.weighted_time_below_full_size(end)
            if split is not None:
                wait.coarse = {cause: split(wait.root, spans) for cause, spans in wait.spans().items()}

    def _find_arrivals(self, player: Player) -> None:
        ledger, forest = player.ledger, Inspector(player.engine.core).forest
        # A restart or a reused name adds a record at the end too, and moves the earlier one to the past records.
        gangs, pods = len(ledger.gangs) + len(ledger.past_gangs), len(ledger.pods) + len(ledger.past_pods)
        new: list[tuple[Pod | Group, GangRecord | PodRecord]] = [
            (each.pod, each) for each in islice(reversed(ledger.pods.values()), pods - self._pods)
        ]
        for gang in islice(reversed(ledger.gangs.values()), gangs - self._gangs):
            new += [(group, gang) for group in forest.climb(gang.group.key, 4) or [gang.group]]
        self._gangs, self._pods = gangs, pods
        for obj, record in reversed(new):
            names = names_of(obj)
            for text in [text for text in self._unseen if _is_named(text, obj, names)]:
                self._unseen.remove(text)
                own = obj.entity_key if isinstance(obj, Pod) else obj.key
                group = obj.group_key if isinstance(obj, Pod) else obj.key
                self.waits[text] = Wait(own, root=(forest.root(group) or group) if group else own, record=record)
                self._open.append(self.waits[text])
                self._due = 0


def _is_named(text: str, obj: Pod | Group, names: list[Name]) -> bool:
    return text == source_of(obj)[0] or any(means(text, name) for name in names)


def _outcome(player: Player, key: EntityKey) -> str:
    ledger, forest = player.ledger, Inspector(player.engine.core).forest
    if key.kind == POD:
        record = ledger.pods[key.full_name]
        started, exists = record.bound is not None or record.restarts > 0, record.gone is None
    else:  # a tree binds pods only when it has its minimum
        leaves = [key] if key in ledger.gangs else forest.leaves_below(key)
        started = any(leaf in ledger.gangs and ledger.gangs[leaf].placed is not None for leaf in leaves)
        exists = forest.group(key) is not None
    return "started" if started else "still waiting" if exists else "deleted"


def _note_cause(cluster: Cluster, wait: Wait) -> None:
    jobs, key = cluster.jobs, wait.job
    job = jobs.of_pod(cluster.pods[key.full_name]) if key.kind == POD else jobs.of_group(key)
    goal = jobs.goal(job, key)
    if goal.pending or goal.group:
        finding = diagnose(cluster, goal)
        cause = finding.cause or BACKOFF
        first = wait.examples.setdefault(cause, finding.summary)
        if BY_AGE in finding.summary and BY_AGE not in first:
            wait.examples[cause] += f" Later, it would fit {BY_AGE}."
        if not wait.changes or wait.changes[-1][1] != cause:
            wait.changes.append((cluster.core.now, cause))
