"""Finds what an update has left out because its author meant it as a patch.

An update replaces the whole object. Stored traces must keep opening, so these faults are only warnings, unless the
update has never been valid. The update still takes effect. An author who means it requests 0, or names the queue
``default``. Recordings, the updates of workloads and those of a pod that has ended draw no such warning.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from gangsched.documents.errors import invalid, printable
from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.marks import KUEUE_QUEUE
from gangsched.manifests.reading.unchecked import text_at
from gangsched.manifests.validation.resources import is_whole
from gangsched.traces.events import Identity
from gangsched.traces.native.short_forms import lacking_field, was_completed
from gangsched_framework.errors import InputError
from gangsched_framework.objects import DEFAULT_QUEUE, QUEUE_NAME, ClusterObject, Group, Pod


def omissions(
    old: ClusterObject | None, new: ClusterObject | None, manifest: Raw | None, known: Mapping[Identity, ClusterObject]
) -> Iterator[InputError]:
    """Yield a fault if the update ``new`` drops a pod's requests, and one if it drops a job's queue.

    ``manifest`` is the one that gave ``new``, if any did. ``known`` has the trace's objects.
    """
    if not (isinstance(old, Pod | Group) and isinstance(new, Pod | Group)):
        return
    if isinstance(old, Pod) and isinstance(new, Pod):
        if old.terminal or new.terminal:
            return
        if names := _dropped_requests(old, new):
            yield invalid(f"the update drops the pod's requests for {', '.join(names)}; repeat them, or request 0")
    if (queue := _dropped_queue(old, new, manifest)) and _decides_queue(new, known):
        yield invalid(f"the update drops the job's queue {printable(queue)}; repeat it, or name another queue")


def refusal_of_patch(
    old: ClusterObject | None, new: ClusterObject, manifest: Raw, known: Mapping[Identity, ClusterObject]
) -> InputError | None:
    """Return the update's first omission if the update also leaves out a required field that the object has had."""
    field = lacking_field(manifest)
    if not field or not isinstance(old, Pod | Group) or was_completed(old):
        return None
    problem = next(omissions(old, new, manifest, known), None)
    if problem is not None:
        problem.message += f"; it also lacks the {field}, and an update replaces the whole object"
    return problem


def _dropped_requests(old: Pod, new: Pod) -> list[str]:
    """Return the resources that the pod no longer names, if it has lost a device or all its requests.

    A device counts by itself, because a LimitRange gives CPU and memory to a container that names nothing.
    """
    remaining = _requests(new)
    dropped = sorted(name for name, amount in _requests(old).items() if amount and name not in remaining)
    has_lost_all = not any(remaining.values())
    return dropped if has_lost_all or any(map(is_whole, dropped)) else []


def _requests(pod: Pod) -> dict[str, int]:
    """Return the largest request for each resource that the pod or one of its containers names."""
    spec = pod.spec
    largest = dict(spec.resources or {})
    for container in (*spec.containers, *spec.init_containers):
        for name, amount in container.requests.items():
            largest[name] = max(amount, largest.get(name, 0))
    return largest


def _dropped_queue(old: Pod | Group, new: Pod | Group, manifest: Raw | None) -> str:
    """Return the queue that the object has named until now, if it names none any more. Otherwise return ''."""
    if KUEUE_QUEUE in old.labels and KUEUE_QUEUE not in new.labels:
        return old.labels[KUEUE_QUEUE]
    queue = old.annotations.get(QUEUE_NAME, DEFAULT_QUEUE)
    is_named = QUEUE_NAME in new.annotations
    if manifest is not None and text_at(manifest, "apiVersion").startswith("scheduling.volcano.sh/"):
        is_named = bool(text_at(manifest, "spec", "queue"))  # the decoder has filled in the default
    return "" if is_named or queue == DEFAULT_QUEUE else queue


def _decides_queue(obj: Pod | Group, known: Mapping[Identity, ClusterObject]) -> bool:
    """Whether the job may take its queue from this object. A pod's counts only if its root names none."""
    if not isinstance(obj, Pod):
        return not obj.parent_name
    group = known.get(Identity("PodGroup", obj.namespace, obj.group_name))
    return not isinstance(group, Group) or not (group.parent_name or QUEUE_NAME in group.annotations)
