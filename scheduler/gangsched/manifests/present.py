"""Makes a dump's newest time the present, by moving the date that engine time 0 stands for. The clock stays."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from attrs import evolve

from gangsched.manifests.context import Context
from gangsched.manifests.facts import Facts, items_at, text_at
from gangsched.manifests.fields import Raw
from gangsched.manifests.observations import last_seen
from gangsched.manifests.server import is_from_server
from gangsched.manifests.times import SECOND, epoch_nanoseconds, rfc_3339
from gangsched_framework.errors import InputError
from gangsched_framework.objects import Condition, Pod, PodStatus

_EPOCH = "1970-01-01T00:00:00Z"
_LAST = epoch_nanoseconds("9999-01-01T00:00:00Z")


class Present:
    """Finds the newest time in the manifests of one read. ``now`` is the engine's time.

    An engine's first dump of pods, groups or workloads sets the date. A later one keeps it, so that the objects of both
    stay in their order. A decoder that no engine uses keeps the date that it was given.
    """

    def __init__(self, context: Context, now: int, *, is_applied: bool) -> None:
        self._context, self._facts, self._now = context, Facts(context.facts), now
        self._is_heeded = is_applied and not self._facts.is_history
        self._sets_date = self._is_heeded and not self._facts.is_dump and self._facts.read_at is None
        self._second = now // SECOND * SECOND
        self._newest = 0  # in nanoseconds since 1970
        self._has_jobs = False

    def note(self, manifest: Raw) -> None:
        if not self._is_heeded:
            return
        texts: list[object] = [last_seen(manifest)]
        if is_from_server(manifest):
            self._has_jobs = self._has_jobs or _is_of_job(self._context, manifest)
            texts.append(manifest["metadata"].get("creationTimestamp"))
            if manifest.get("kind") == "Pod" and isinstance(status := manifest.get("status"), dict):
                texts.append(status.get("startTime"))
                texts += [each.get("lastTransitionTime") for each in items_at(status, "conditions")]
        for text in texts:
            if text and isinstance(text, str):
                try:
                    time = epoch_nanoseconds(text)
                except InputError:
                    continue  # decoding reports it
                if self._newest < time < _LAST:
                    self._newest = time

    @contextmanager
    def scanning(self) -> Iterator[None]:
        """Call ``note`` for each manifest inside this block. Pass the pods that it decodes to ``dated`` afterwards."""
        context, defaults = self._context, self._context.defaults
        if self._sets_date:
            context.defaults = evolve(defaults, start=_EPOCH)
        try:
            yield
        finally:
            context.defaults = defaults
        if self._has_jobs and self._newest:
            self._settle()

    def _settle(self) -> None:
        context, facts = self._context, self._facts
        start, known = epoch_nanoseconds(context.defaults.start), facts.latest_time
        newest = self._newest if known is None else max(self._newest, start + known)
        if self._sets_date:
            # The dump ends a nanosecond before now, so what is submitted now is younger than all of it.
            start = newest + 1 - self._second
            context.defaults = evolve(context.defaults, start=rfc_3339(start))
        if facts.read_at is None or newest - start != known:
            facts.note_present(newest - start, self._now)

    def dated(self, pod: Pod) -> Pod:
        """A pod that was decoded before the date was known, with its times counted from that date."""
        if not self._sets_date:
            return pod
        start, unset = epoch_nanoseconds(self._context.defaults.start), (0, self._second, self._now)

        def moved(time: int) -> int:
            return time if time in unset else time - start

        # A dump may hold 100,000 pods, so this avoids ``evolve``, which is slow.
        old = pod.status
        conditions = tuple(
            Condition(c.type, c.status, c.reason, c.message, moved(c.last_transition_time), c.observed_generation)
            for c in old.conditions
        )
        started = old.start_time and moved(old.start_time)
        copy = pod.with_status(PodStatus(old.phase, old.nominated_node_name, started, conditions, old.allocated))
        object.__setattr__(copy, "creation_timestamp", moved(pod.creation_timestamp))
        return evolve(copy, deletion_timestamp=moved(pod.deletion_timestamp)) if pod.deletion_timestamp else copy


def _is_of_job(context: Context, manifest: Raw) -> bool:
    kind = text_at(manifest, "kind")
    return kind in ("Pod", "PodGroup", "CompositePodGroup", "Workload") or context.kinds.expands(manifest)
