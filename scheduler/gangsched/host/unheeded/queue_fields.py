"""Knows which plugins read each field of a Queue, and warns of the fields that a profile leaves unread."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import NamedTuple

from gangsched.engine.cluster.closed_queues import closing_queue
from gangsched_framework.framework import Framework
from gangsched_framework.objects import Queue
from gangsched_framework.policies import HIERARCHY, HIERARCHY_WEIGHTS, QUEUE_AMOUNTS, ROOT_QUEUE, is_hierarchy_weight
from gangsched_plugins import names

_FAIR_SHARING = "fair sharing"
_QUOTA_TREE = "Capacity with hierarchical: true"
_LIMITS = (names.PROPORTION, names.CAPACITY)
_USE_PROPORTION = 'use policy="proportion" or --policy proportion'
_USE_QUOTA_TREE = f"sort by the plugin {_QUOTA_TREE}"


class Field(NamedTuple):
    """A field of a Queue as a manifest writes it, the parts of a profile that read it, and the shortest fix."""

    path: str
    readers: tuple[str, ...]
    fix: str
    is_limit: bool = False
    """Whether it says where or how much a queue may run. The other fields only order the queues."""


FIELDS: Mapping[str, Field] = {
    "state": Field("status.state", (_FAIR_SHARING,), _USE_PROPORTION, is_limit=True),
    "capability": Field("spec.capability", _LIMITS, _USE_PROPORTION, is_limit=True),
    "guarantee": Field("spec.guarantee", (*_LIMITS, names.RECLAIM), _USE_PROPORTION, is_limit=True),
    "deserved": Field("spec.deserved", (names.CAPACITY,), "sort by the plugin Capacity", is_limit=True),
    "affinity": Field("spec.affinity", (), "use Volcano with its plugin nodegroup, or a nodeSelector", is_limit=True),
    "weight": Field(
        "spec.weight", (names.PROPORTION, names.QUEUE_DRF, names.HDRF, names.DECAYED_USAGE), _USE_PROPORTION
    ),
    "priority": Field("spec.priority", _LIMITS, _USE_PROPORTION),
    "annotations": Field(f"the annotation {HIERARCHY}", (names.HDRF,), 'use policy="hdrf" or --policy hdrf'),
    "parent": Field("spec.parent", (_QUOTA_TREE,), _USE_QUOTA_TREE),
}
"""By the attribute of ``Queue``."""

NEED_NO_WARNING = ("name", "uid", "creation_timestamp", "reclaimable")
"""The other attributes of ``Queue``. Whatever reclaims also reads ``reclaimable``."""


def unread_fields(
    profile: Framework, used: Sequence[Queue], queues: Mapping[str, Queue], *, is_baseline: bool
) -> Iterator[str]:
    """Yield a warning for each unread field of the ``used`` Queues, in which jobs of this profile have waited.

    A profile without fair sharing gets one warning for all fields. If it ``is_baseline``, only a limit causes that.
    """
    because = f"is not honoured, because profile {profile.profile.scheduler_name}"
    unread = list(_unread(_readers(profile), used, queues))
    if profile.fair_order is not None:
        for field, setters in unread:
            lack = f"lacks {' or '.join(field.readers[:2])}" if field.readers else "runs no Volcano sessions"
            yield about(setters, f"{field.path} {because} {lack}; {field.fix}")
    elif unread := [(field, setters) for field, setters in unread if field.is_limit or not is_baseline]:
        field, setters = unread[0]
        yield about(setters, f"{field.path} is not honoured, because the profile has no fair sharing; {field.fix}")
    elif not is_baseline and names.PRIORITY_SORT in profile.plugins:  # any other sort was chosen on purpose
        yield about(used, f"the queue {because} has no fair sharing; {_USE_PROPORTION}")


def left_to_users_code(
    profile: Framework, used: Sequence[Queue], queues: Mapping[str, Queue], *, is_baseline: bool
) -> Iterator[str]:
    """Yield the warnings of ``unread_fields`` in words that stay true if a user's plugin or controller reads Queues."""
    unread = list(_unread(_readers(profile), used, queues))
    if profile.fair_order is None:
        unread = [(field, setters) for field, setters in unread if field.is_limit or not is_baseline][:1]
    for field, setters in unread:
        what = f"no built-in plugin of profile {profile.profile.scheduler_name} reads {field.path}"
        yield about(setters, f"{what}; unless your own code does, {field.fix}")


def weights_without_path(used: Sequence[Queue], *, reads_weight: bool) -> Iterator[str]:
    """Yield one warning for the ``used`` Queues whose hierarchy weights have no path.

    If the scheduler ``reads_weight``, an annotation that only repeats ``spec.weight`` causes none.
    """
    setters = [
        queue
        for queue in used
        if (weights := queue.annotations.get(HIERARCHY_WEIGHTS)) and not _has_path(queue)
        if not reads_weight or _as_number(weights) != queue.weight
    ]
    if setters:
        path = f"{ROOT_QUEUE}/{setters[0].name}"
        fix = f"for HDRF, give every Queue a {HIERARCHY}, such as {path}, and a weight for each level"
        fix = f"use spec.weight or, {fix}" if reads_weight else fix
        yield about(setters, f"no built-in plugin reads the annotation {HIERARCHY_WEIGHTS} without a path; {fix}")


def weights_below_one(used: Sequence[Queue]) -> Iterator[str]:
    """Yield one warning for the ``used`` Queues that have a hierarchy weight which HDRF raises to 1."""
    if setters := list(filter(_has_weight_below_one, used)):
        fix = "multiply the weights of that level, so that the smallest is 1 or more"
        yield about(setters, f"HDRF counts a weight below 1 in {HIERARCHY_WEIGHTS} as 1, as Volcano does; {fix}")


def is_read(name: str, profile: Framework) -> bool:
    """Return whether a built-in plugin of the profile reads this attribute of a Queue."""
    return not _readers(profile).isdisjoint(FIELDS[name].readers)


def about(queues: Sequence[Queue], text: str) -> str:
    """Return a warning that names the first of the Queues, and counts the others."""
    more = f" ({len(queues) - 1} more)" if len(queues) > 1 else ""
    return f"Queue/{queues[0].name}: {text}{more}"


def has_limit(queue: Queue) -> bool:
    return queue.state != "Open" or _has_affinity(queue) or any(getattr(queue, name) for name in QUEUE_AMOUNTS)


def _readers(profile: Framework) -> set[str]:
    if profile.fair_order is None:
        return set()
    readers = {_FAIR_SHARING, *(plugin.name for plugin in profile.fair_order.plugins)}
    if profile.reclaim is not None:
        readers.add(names.RECLAIM)
    if names.CAPACITY in readers and profile.profile.args.get(names.CAPACITY, {}).get("hierarchical"):
        readers.add(_QUOTA_TREE)
    return readers


def _unread(
    readers: set[str], used: Sequence[Queue], queues: Mapping[str, Queue]
) -> Iterator[tuple[Field, list[Queue]]]:
    """Yield each field that none of the ``readers`` reads, with the Queues in which it would make a difference."""
    for name, field in FIELDS.items():
        if not readers.isdisjoint(field.readers):
            continue
        if name == "state":
            yield from _unread_states(used, queues)
        elif name == "parent":
            yield from _unread_parents(used, queues, has_hdrf=names.HDRF in readers)
        elif setters := _setters(name, used, queues.values()):
            yield field, setters


def _setters(name: str, used: Sequence[Queue], every: Collection[Queue]) -> list[Queue]:
    if name in ("weight", "priority"):  # equal values order nothing
        default, differ = getattr(Queue(""), name), len({getattr(queue, name) for queue in used}) > 1
        return [queue for queue in used if differ and getattr(queue, name) != default]
    if name == "guarantee":  # that of an idle queue would keep the others out
        parents = {ROOT_QUEUE, *(queue.parent for queue in every)} - {queue.name for queue in used}
        return [queue for queue in every if queue.guarantee and queue.name not in parents]
    if name == "annotations":
        return [queue for queue in used if queue.annotations and _has_hierarchy(queue)]
    if name == "affinity":
        return list(filter(_has_affinity, used))
    return [queue for queue in used if getattr(queue, name)]


def _has_affinity(queue: Queue) -> bool:
    groups = queue.affinity
    return groups is not None and any((groups.required, groups.preferred, groups.forbidden, groups.avoided))


def _has_hierarchy(queue: Queue) -> bool:
    """Return whether the annotations say more than ``spec.weight``. Those that Volcano gives ``default`` do not."""
    levels = queue.annotations.get(HIERARCHY, "").count("/")
    weight = queue.annotations.get(HIERARCHY_WEIGHTS, "").rpartition("/")[2]
    return levels > 1 or (levels == 1 and weight not in ("1", str(queue.weight)))


def _has_path(queue: Queue) -> bool:
    """Return whether the hierarchy has a level below the root, whose own weight nothing reads."""
    return "/" in queue.annotations.get(HIERARCHY, "")


def _has_weight_below_one(queue: Queue) -> bool:
    """Return whether a level below the root has a weight below 1."""
    weights = queue.annotations.get(HIERARCHY_WEIGHTS, "").split("/")[1:]
    return _has_path(queue) and any(_as_number(text) < 1 for text in weights)


def _as_number(weight: str) -> float:
    """Return the value of a hierarchy weight. Invalid text gives 0, which HDRF also counts as 1."""
    return float(weight) if is_hierarchy_weight(weight) else 0


def _unread_states(used: Sequence[Queue], queues: Mapping[str, Queue]) -> Iterator[tuple[Field, list[Queue]]]:
    if {queue.state for queue in queues.values()} <= {"Open"}:
        return
    closed = [(queue, closer) for queue in used if (closer := _closer_of(queue, queues))]
    for first, closer in closed[:1]:
        who = "the queue" if closer is first else f"its parent {closer.name}"
        yield FIELDS["state"]._replace(path=f"status.state ({who} is {closer.state})"), [each for each, _ in closed]


def _unread_parents(
    used: Sequence[Queue], queues: Mapping[str, Queue], *, has_hdrf: bool
) -> Iterator[tuple[Field, list[Queue]]]:
    """Yield the parents' amounts if they have any, and else the hierarchy. A closed parent takes effect."""
    field = FIELDS["parent"]
    children = [each for each in used if each.parent not in ("", ROOT_QUEUE) and not _closer_of(each, queues)]
    if limited := [child for child in children if _parents_amount(child, queues)]:
        yield field._replace(path=_parents_amount(limited[0], queues), is_limit=True), limited
    elif not has_hdrf and children:
        fix = f'{field.fix}, or use policy="hdrf" and {_as_annotations(children[0], queues)}'
        yield field._replace(fix=fix), children
    elif without_path := [child for child in children if not child.annotations.get(HIERARCHY)]:
        yield field._replace(fix=f"for HDRF, {_as_annotations(without_path[0], queues)}"), without_path


def _parents_amount(queue: Queue, queues: Mapping[str, Queue]) -> str:
    parents = _path_up(queue, queues)[1:]
    stated = ((name, parent) for parent in parents for name in reversed(QUEUE_AMOUNTS) if getattr(parent, name))
    return next((f"the spec.{name} of its parent {parent.name}" for name, parent in stated), "")


def _as_annotations(queue: Queue, queues: Mapping[str, Queue]) -> str:
    """Return the advice that gives HDRF the same hierarchy as ``spec.parent`` does."""
    levels = [Queue(ROOT_QUEUE), *reversed(_path_up(queue, queues))]
    path, weights = "/".join(each.name for each in levels), "/".join(str(each.weight) for each in levels)
    return f"annotate the queue with {HIERARCHY}: {path} and {HIERARCHY_WEIGHTS}: {weights}"


def _closer_of(queue: Queue, queues: Mapping[str, Queue]) -> Queue | None:
    """Return the Queue whose state keeps jobs out of this one, or None."""
    return closing_queue(queue, queues) or (None if queue.state == "Open" else queue)


def _path_up(queue: Queue, queues: Mapping[str, Queue]) -> list[Queue]:
    """Return the Queue and its ancestors. The root is left out, because Volcano gives it the whole cluster."""
    path = {queue.name: queue}
    while queue.parent not in ("", ROOT_QUEUE) and queue.parent not in path:
        queue = queues.get(queue.parent) or Queue(queue.parent)
        path[queue.name] = queue
    return list(path.values())
