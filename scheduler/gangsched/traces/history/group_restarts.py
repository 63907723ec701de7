"""Finds the PodGroups that a controller created again when it restarted a job. They are no new jobs."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Sequence

from attrs import define, evolve, field

from gangsched.traces.events import Identity, TraceEvent
from gangsched.traces.history.lives import Life
from gangsched_framework.objects import PodGroup

Story = Sequence[TraceEvent | Life]


@define(eq=False)
class _Group:
    """One real PodGroup, from its creation to its deletion."""

    obj: PodGroup
    namesake: _Group | None
    """The group that had its name before."""
    lives: list[Life]
    events: list[int] = field(factory=list)
    """The positions of its events in the story."""


def without_restarted_groups(story: Story, submission_of: Callable[[PodGroup], str]) -> list[TraceEvent | Life]:
    """The story with one PodGroup for all runs of a job: the first, which lasts until the last one is deleted."""
    groups = _groups_in(story)
    group_of = {life: group for group in groups for life in group.lives}
    first_run: dict[_Group, _Group] = {}
    last_run: dict[_Group, _Group] = {}  # by the first
    for group in groups:
        earlier = _recreated(group, submission_of) or _replaced(group, group_of)
        first_run[group] = first_run.get(earlier, group) if earlier else group
        last_run[first_run[group]] = group

    result: list[TraceEvent | Life | None] = list(story)
    for group, first in first_run.items():
        for position in group.events:
            event = story[position]
            assert isinstance(event, TraceEvent)
            if event.verb == "delete":
                ends_job = group is last_run[first]
                result[position] = evolve(event, identity=Identity.of(first.obj)) if ends_job else None
            elif group is not first:
                result[position] = None
    return [each for each in result if each is not None]


def _groups_in(story: Story) -> list[_Group]:
    groups: list[_Group] = []
    latest: dict[Identity, _Group] = {}
    existing: dict[Identity, _Group] = {}
    early: defaultdict[Identity, list[Life]] = defaultdict(list)  # the pods that came before their group
    for position, each in enumerate(story):
        if isinstance(each, Life):
            if each.pod.group_name:
                named = Identity("PodGroup", each.pod.namespace, each.pod.group_name)
                (existing[named].lives if named in existing else early[named]).append(each)
            continue
        named = each.identity
        if each.verb == "add" and isinstance(each.obj, PodGroup):
            groups.append(_Group(each.obj, latest.get(named), early.pop(named, [])))
            latest[named] = existing[named] = groups[-1]
        if named in existing:
            existing[named].events.append(position)
            if each.verb == "delete":
                del existing[named]
    return groups


def _recreated(group: _Group, submission_of: Callable[[PodGroup], str]) -> _Group | None:
    """The earlier group of the same name and the same job. Volcano restarts its Jobs in this way."""
    earlier, job = group.namesake, submission_of(group.obj)
    # With the same uid, the recorder wrote a change that no update can make.
    is_recreated = earlier is not None and earlier.obj.uid != group.obj.uid and submission_of(earlier.obj) == job
    return earlier if job and is_recreated else None


def _replaced(group: _Group, group_of: dict[Life, _Group]) -> _Group | None:
    """The group whose pods this one's all replace. A JobSet restarts with new Jobs, whose groups have new names."""
    victims = [life.replaces for life in group.lives if life.replaces is not None]
    return group_of.get(victims[0]) if victims and len(victims) == len(group.lives) else None
