"""Tells what happened to a workload or a pod of a dump.

A pod that no longer exists gets the uncertain cause ``drain`` or ``lost-node`` if all of these are true:

- A ``Scheduled`` or ``Killing`` event names the pod's node, and that node was cordoned or no longer exists.
- No event says that the pod's own controller deleted it. The job reached no deadline, and Kueue did not evict it.
- The job failed, or created a pod, within 10 minutes of the loss. If the time is unknown, the job's status must count a
  failure.

If a container exits within 2 minutes of another loss, such as a preemption, that other loss is blamed. A failure is
never blamed on a loss over 10 minutes earlier. The answer names the kind's failure rule if that rule predicts what the
cluster shows, and its ``actions`` quote the controller's last two restarts or stops.

The advice tries retry limits up to 10 higher, but no retries if the pod's own program or limits ended the pod. It gives
a protecting priority only if the preemptor is in the input.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from functools import cached_property

from attrs import evolve

from gangsched.manifests.dumps.server import Failure, failure_of
from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.unchecked import dig, text_at
from gangsched.why.happened.actions import actions_on
from gangsched.why.happened.kueue import DELETES, SUSPENDS, KueueEvictions
from gangsched.why.happened.removers import Removal, removal_of, sentence, suspected
from gangsched.why.happened.rules import Lost, Ruling, ruling_on, spent_retries
from gangsched.why.happened.traces import Traces
from gangsched.why.model import Happened
from gangsched.why.state.times import age, of_engine, parsed, written
from gangsched_framework.durations import SECOND
from gangsched_framework.objects import Pod

NO_CAUSE = "The input names no cause"
_EVENT_TTL = 3600 * SECOND
_KNOCK_ON = 120 * SECOND
"""How soon after a pod's removal the exit of another pod counts as its effect."""
_NOTICED = 600 * SECOND
"""How soon a job must have reacted to the loss of a pod, if only its node suggests the cause."""
_LATE = 10 * SECOND
"""How long after its effect an event may be dated."""
_RESTARTS_COUNT = (
    "Under restartPolicy OnFailure, the restarts of a container count too, and the Job then deletes the pod with its"
    " exit code and its log. With restartPolicy Never, failed pods stay."
)
_COUNTERS = ("failed", "retryCount", "restarts")
"""The fields of a status in which the controllers count lost pods and restarts."""


class Dumped:
    """The losses of one dump."""

    def __init__(self, traces: Traces) -> None:
        self._given, self._traces = traces.given, traces
        self._kueue = KueueEvictions(self._traces)

    @cached_property
    def _lost(self) -> dict[str, list[Lost]]:
        """By the key of the pod, and of each of its workloads."""
        traces, found = self._traces, defaultdict(list)
        for trace in (trace for each in traces.by_pod.values() for trace in each):
            removal = removal_of(traces, trace)
            if removal is None and (suspicion := suspected(traces, trace)) is not None:
                removal = evolve(suspicion, is_recorded=False)
            if removal is not None:
                pod = traces.as_pod(trace)
                for key in (trace.key, *traces.owners(pod)):
                    found[key].append(Lost(trace, pod, removal))
        return found

    def gone_pods(self) -> list[str]:
        """The keys of the pods whose removal only their events show."""
        pods = (key for key in self._lost if key.startswith("Pod/"))
        return [key for key in pods if any(each.removal.is_recorded for each in self._lost[key])]

    def is_owned(self, key: str) -> bool:
        """Whether the failed pod has a controller, or the input holds an owner of the failed workload."""
        traces = self._traces
        if key.startswith("Pod/"):
            return bool(traces.by_pod[key][0].record["owner"])
        return any(map(self._given.facts.has_manifest, traces.above(key)))

    def failed_pods(self) -> list[str]:
        return [key for key, traces in self._traces.by_pod.items() if traces[0].record.get("phase") == "Failed"]

    def happened(self, key: str, pods: Sequence[Pod]) -> Happened | None:
        """``pods`` are those that the workload has now. None if nothing shows a loss."""
        manifest = self._given.facts.manifest(key) or {}
        failure = self._failure(key, manifest)
        ended = parsed(failure.time) if failure else None
        lost = self._losses_of(key, manifest, pods, failure)
        if eviction := self._kueue.of([key]):  # its pods repeat what the Workload says
            lost = [each for each in lost if each.removal.cause != "kueue"]
        of_job = [*filter(None, (eviction, self._deadline(key, failure)))]
        actions = actions_on(self._traces, key, manifest)
        if not (lost or of_job or actions or (failure and failure.word == "Failed") or _counters(manifest)):
            return None
        losses = [each.removal.as_loss(each.pod.key, each.trace.node) for each in lost]
        losses += (each.as_loss() for each in of_job)
        chain = self._chain(key, _leading(lost), of_job, failure)
        return evolve(
            chain,
            time=written(ended),
            losses=tuple(sorted(losses, key=lambda each: each.time or "")),
            actions=actions,
            unknown="" if chain.cause or actions else self._why_unknown(manifest, failure),
        )

    def _chain(self, key: str, lead: Lost | None, of_job: list[Removal], failure: Failure | None) -> Happened:
        """The cause, the rule and the prevention. ``of_job`` are the removals of the job as a whole."""
        outcome = failure.word.lower() if failure else ""
        candidates = (*of_job, *([lead.removal] if lead else ()))
        removal = max((each for each in candidates if _leads_to(each, failure)), key=_rank, default=None)
        ruling = None
        if lead is not None and removal is lead.removal and lead.trace.has_ended and not key.startswith("Pod/"):
            ruling = ruling_on(self._traces, lead, has_failed=failure is not None)
        rule, reaction = _rule(ruling, failure, self._given.facts.manifest(key) or {})
        if not reaction and removal is not None and removal.cause == "kueue":
            reaction = SUSPENDS if removal in of_job and not key.startswith("Pod/") else DELETES
        if removal is None:
            return Happened(outcome=outcome, rule=rule, reaction=reaction)
        # A service is made to lose pods, but not to crash.
        is_harmless = self._given.kinds.of_key(key).is_service and ruling is None and not removal.is_own_fault
        prevention = () if is_harmless else (removal.prevention, *(ruling.prevention if ruling else ()))
        return Happened(
            outcome=outcome,
            cause=removal.cause,
            after=removal.gist,
            rule=rule,
            reaction=reaction,
            prevention=tuple(filter(None, prevention)),
        )

    def _deadline(self, key: str, failure: Failure | None) -> Removal | None:
        if failure is None or not _is_deadline(failure):
            return None
        text, gist = "Its controller stopped it at its activeDeadlineSeconds.", "its deadline"
        if waiting := next(self._traces.never_placed(key), None):
            pod, refusal = waiting
            text = sentence(f"{text} Waiting counts too, and pod/{pod} never got a node: {refusal}")
            gist += f", while pod/{pod} still waited for a node"
        return Removal(cause="deadline", text=text, gist=gist, time=parsed(failure.time))

    def _failure(self, key: str, manifest: Raw) -> Failure | None:
        if not key.startswith("Pod/"):
            return failure_of(manifest)
        record = next((trace.record for trace in self._traces.by_pod.get(key, ())), {})
        if record.get("phase") != "Failed":
            return None
        times = (each.removal.time for each in self._lost.get(key, ()) if each.trace.record)
        return Failure("Failed", "", "", written(next(times, None)) or "")

    def _losses_of(self, key: str, manifest: Raw, pods: Sequence[Pod], failure: Failure | None) -> list[Lost]:
        """The losses between the workload's creation and its failure, oldest first."""
        created = parsed(text_at(manifest, "metadata", "creationTimestamp")) or 0
        ended = parsed(failure.time) if failure else None
        lost = [each for each in self._lost.get(key, ()) if created <= (each.removal.time or created)]
        lost = [each for each in lost if ended is None or (each.removal.time or 0) <= ended + _LATE]
        if any(not each.removal.is_recorded for each in lost):
            # The job has reacted to a loss when it failed, and when it created a pod.
            reactions = [of_engine(self._given, pod.creation_timestamp) for pod in pods]
            reactions += filter(None, [ended])
            counts_a_loss = failure is not None or bool(_counters(manifest))
            is_explained = _is_deadline(failure) or self._kueue.of([key])
            lost = [
                each
                for each in lost
                if each.removal.is_recorded or (not is_explained and _was_noticed(each, reactions, counts_a_loss))
            ]
        return sorted(lost, key=lambda each: each.removal.time or 0)

    def _why_unknown(self, manifest: Raw, failure: Failure | None) -> str:
        given, counters, ended = self._given, _counters(manifest), parsed(failure.time) if failure else None
        head = f"Its status shows {counters}, but the input does not say why" if counters else NO_CAUSE
        restarts_in_place = text_at(manifest, "spec", "template", "spec", "restartPolicy") == "OnFailure"
        if restarts_in_place and failure is not None and failure.reason == "BackoffLimitExceeded":
            return f"{head}. {_RESTARTS_COUNT}"
        if (age(given, ended) or 0) > _EVENT_TTL:
            return f"{head}. The events of that time have probably expired: a cluster keeps them for 1 hour by default."
        if "Event" in given.facts.unread([text_at(manifest, "metadata", "namespace")]).values():
            return f"{head}. The events could not be listed."
        if not (given.losses.has_events or given.facts.is_snapshot):
            return f"{head}. It holds no events; add them to the dump."
        expired = "" if ended else " Events expire after 1 hour by default."
        return f"{head}.{expired} kubectl delete and the Eviction API leave no event."


def _counters(manifest: Raw) -> str:
    counts = ((name, dig(manifest, "status", name)) for name in _COUNTERS)
    return ", ".join(f"{name}: {count}" for name, count in counts if isinstance(count, int) and count > 0)


def _was_noticed(lost: Lost, reactions: Sequence[int], counts_a_loss: bool) -> bool:
    """Whether the job has lost the pod when its node was cordoned or deleted, and not in the normal course before."""
    time, placed = lost.removal.time, lost.trace.time_of("Scheduled")
    if time is None:
        return counts_a_loss
    if placed and not lost.trace.time_of("Killing") and any(placed < each < time - _KNOCK_ON for each in reactions):
        return False  # it may have been replaced earlier
    is_cordon = lost.removal.cause == "drain" and not lost.trace.time_of("Killing")  # it precedes the eviction
    earliest = time if is_cordon else time - _LATE
    return any(max(earliest, (placed or 0) + 1) <= each <= time + _NOTICED for each in reactions)


def _is_deadline(failure: Failure | None) -> bool:
    return failure is not None and (failure.reason == "DeadlineExceeded" or "specified deadline" in failure.message)


def _leading(lost: Sequence[Lost]) -> Lost | None:
    """The loss that explains the job's state: the latest, or the one that has just made other pods exit."""
    last = lost[-1].removal.time or 0 if lost else 0
    recent = [each for each in lost if (each.removal.time or 0) >= last - _KNOCK_ON]
    causes = [each for each in recent if each.removal.cause != "exit"] or recent[-1:]
    return min(causes, key=lambda each: not each.removal.is_recorded, default=None)


def _leads_to(removal: Removal, failure: Failure | None) -> bool:
    """Whether the removal can explain the job's state. One long before a failure does not."""
    if failure is None:
        return True
    ended = parsed(failure.time)
    if ended is None or removal.time is None:
        return removal.cause != "kueue"  # Kueue suspends a job, and does not fail it
    return -_LATE <= ended - removal.time <= _NOTICED


def _rank(removal: Removal) -> tuple[bool, int]:
    return removal.cause == "deadline", removal.time or 0


def _rule(ruling: Ruling | None, failure: Failure | None, manifest: Raw) -> tuple[str, str]:
    """The name of the rule that has acted, and a sentence on it. Failing the kind's rule, the status tells."""
    if ruling is not None:
        return ruling.reaction.rule, ruling.reaction.text
    if failure is not None and (failure.reason or failure.message):
        return failure.reason, sentence(failure.message or failure.reason)
    has_failed = failure is not None and failure.word == "Failed"
    return (spent_retries(manifest) if has_failed else None) or ("", "")
