"""Merges the events of each pod in a history into one record of what happened to it."""

from __future__ import annotations

from collections.abc import Iterable

from attrs import define, field

from gangsched.manifests.reading.own_annotations import (
    DELETION_TIMESTAMP,
    DURATION,
    INTERRUPTED,
    RAN_ON,
    RECORDED_WAIT,
    STOPPING,
    time_to_stop_of,
)
from gangsched.traces.annotations import duration_of
from gangsched.traces.events import Identity, TraceEvent
from gangsched.traces.history.timeline import Recorded
from gangsched_framework.objects import Pod

EVICTED, DELETED = "evicted", "deleted"
"""The values of the annotation ``INTERRUPTED``."""

_OBSERVED = (DURATION, INTERRUPTED, RAN_ON, RECORDED_WAIT, *STOPPING)


@define(eq=False)
class Life:
    """One real pod. Times are nanoseconds, and None if the history does not show them."""

    first: TraceEvent
    pod: Pod
    changes: list[TraceEvent] = field(factory=list)
    """The updates that matter to a scheduler."""
    last_seen: int = 0
    bound: int | None = None
    duration: int | None = None
    ran_on: str = ""
    """The node on which it took its duration."""
    interruption: str = ""
    interrupted: int | None = None
    withdrawal: TraceEvent | None = None
    """The event that deleted the pod, if the pod never ran to completion."""
    replaces: Life | None = None
    """The interrupted pod whose work this one took over."""
    replaced_by: Life | None = None
    time_to_stop: int | None = None
    """How long it held its node after it was told to stop."""
    is_later_pod: bool = False
    """True if the pod's Job created it because an earlier pod had ended."""

    @property
    def is_replacement(self) -> bool:
        return self.replaces is not None

    def runs(self) -> list[Life]:
        """This pod, and then each that replaced it."""
        runs: list[Life] = [self]
        while (following := runs[-1].replaced_by) is not None:
            runs.append(following)
        return runs

    @property
    def last_run(self) -> Life:
        return self.runs()[-1]

    @property
    def arrived(self) -> int:
        return self.first.time

    @property
    def ended(self) -> int | None:
        return None if self.bound is None or self.duration is None else self.bound + self.duration


def read_lives(events: Iterable[TraceEvent]) -> tuple[list[TraceEvent | Life], list[Life]]:
    """Merge each pod's events into one ``Life``.

    Returns two lists. The first is the history, with each ``Life`` in place of its pod's first event. The second has
    only the ``Life`` objects.
    """
    story: list[TraceEvent | Life] = []
    latest: dict[Identity, Life] = {}
    deleted: set[Identity] = set()
    for event in events:
        pod, life = event.obj, latest.get(event.identity)
        exists = life is not None and event.identity not in deleted
        if life is not None and exists and event.verb == "delete":
            deleted.add(event.identity)
            if life.duration is None or (life.bound is None and life.last_seen == life.arrived):
                life.withdrawal = event
                note_interruption(life, DELETED, event.time)
        elif not isinstance(pod, Pod) or exists != (event.verb == "update"):
            story.append(event)  # pass on invalid pod events too; the player reports them
        elif life is not None and exists:
            _note_update(life, event, pod)
        else:
            deleted.discard(event.identity)
            if life is not None and life.pod.uid == pod.uid:
                # A recording deletes a pod and adds it again when Volcano's controller has given it a group.
                life.pod, life.changes, life.withdrawal = pod, [], None
                life.interruption, life.interrupted = "", None
            else:
                life = latest[event.identity] = Life(event, pod)
                story.append(life)
            _note_observations(life, event, pod)
    return story, [each for each in story if isinstance(each, Life)]


def _note_update(life: Life, event: TraceEvent, pod: Pod) -> None:
    before = life.changes[-1].obj if life.changes else life.pod
    assert isinstance(before, Pod)
    if _scheduling_view(before) != _scheduling_view(pod):
        life.changes.append(event)
    _note_observations(life, event, pod)


def _scheduling_view(pod: Pod) -> tuple[object, ...]:
    return pod.spec, pod.labels, own_annotations(pod), pod.scheduling_gates, pod.node_name, pod.terminal


def own_annotations(pod: Pod) -> dict[str, str]:
    return {key: text for key, text in pod.annotations.items() if key not in _OBSERVED}


def _note_observations(life: Life, event: TraceEvent, pod: Pod) -> None:
    life.last_seen = event.time
    if (wait := Recorded.of(pod).wait) is not None:
        life.bound = life.arrived + wait
    if INTERRUPTED in pod.annotations:
        note_interruption(life, pod.annotations[INTERRUPTED], event.time)
    life.duration, life.ran_on = duration_of(event.identity, pod), pod.annotations.get(RAN_ON, pod.node_name)
    if (written := time_to_stop_of(pod)) is not None:
        life.time_to_stop = written
    elif life.interrupted is not None and life.ended is not None and DELETION_TIMESTAMP not in pod.annotations:
        life.time_to_stop = max(0, life.ended - life.interrupted)  # a recording of 0.4.0 or earlier shows it so


def note_interruption(life: Life, kind: str, time: int) -> None:
    if life.interrupted is None:
        life.interrupted = time
    if life.interruption != EVICTED:
        life.interruption = kind
