"""Notes what a replay's Queues state in vain, so that a comparison can say why new weights change nothing.

The replay does not warn of that itself. A policy without fair sharing is the usual baseline for one with it, and its
shares are measured against the same weights.

An example is a new ``spec.weight`` under ``fifo``. It can still move the excess, which is measured by the weights.
Nothing is noted beside a user's own plugins.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence

from gangsched.host.unheeded.queue_fields import FIELDS
from gangsched_framework.objects import Queue
from gangsched_framework.policies import HIERARCHY, HIERARCHY_WEIGHTS, ROOT_QUEUE
from gangsched_framework.text import counted, listed

UnreadFields = Mapping[str, Mapping[str, object]]
"""By each attribute of ``Queue`` that a run's policy does not read: the Queues that state it, with their values."""

_STATED: Mapping[str, Callable[[Queue], object]] = {
    "weight": lambda queue: queue.weight if queue.weight != 1 else None,
    "priority": lambda queue: queue.priority or None,
    "annotations": lambda queue: (
        " ".join(queue.annotations.get(key, "") for key in (HIERARCHY, HIERARCHY_WEIGHTS)).strip() or None
    ),
    "parent": lambda queue: queue.parent if queue.parent not in ("", ROOT_QUEUE) else None,
}
"""Each gives a value that JSON can hold, or None for the default."""
_READING_POLICY = {"weight": "drf", "priority": "proportion", "annotations": "hdrf", "parent": "hdrf"}


def stated_in_vain(unread: Iterable[str], queues: Mapping[str, Queue]) -> UnreadFields:
    """Return what the ``queues`` state in the attributes that are ``unread``."""
    return {
        attribute: {name: value for name in sorted(queues) if (value := _STATED[attribute](queues[name])) is not None}
        for attribute in unread
    }


def unread_differences(runs: Sequence[UnreadFields]) -> Iterator[str]:
    """Yield a sentence for each field in which some runs differ, although none of those runs reads it.

    So a baseline that ignores the weights, as ``fifo`` does beside ``drf``, is not listed. A run folder of 1.14.0 or
    earlier has no such notes, and is not checked.
    """
    for attribute, policy in _READING_POLICY.items():
        stated = [run[attribute] for run in runs if attribute in run]
        names = sorted({name for values in stated for name in values})
        differing = [name for name in names if any(values.get(name) != stated[0].get(name) for values in stated)]
        if differing:
            what = f"{FIELDS[attribute].path} of {counted(len(differing), '[queue|queues]')} ({listed(differing)})"
            yield (
                f"the runs differ in {what}, but their policy does not read that field, so it changes no decision; "
                f"to see its effect, compare under a policy such as {policy}"
            )
