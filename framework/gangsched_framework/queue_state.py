"""Frozen copies of the scheduling queue's contents, for users. The field names match the conformance recordings."""

from __future__ import annotations

from collections.abc import Mapping

from attrs import frozen

from gangsched_framework.objects import EntityKey


@frozen
class EntityState:
    """A waiting pod or tree of groups. Times are in nanoseconds.

    Attributes:
        ts: Its timestamp in the queue.
        members: The pod names of each PodGroup, in the order in which they will be tried. Empty for a single pod.
        gated_by: The PreEnqueue plugin that holds it.
        reason: That plugin's message.
        rejected_by: The plugins that rejected each pod, by ``namespace/name``. They are sorted, and those that returned
            Pending come last, as ``pending:NAME``.
        expires: When its backoff ends.
        heap: In backoffQ, ``error`` after an Error and ``entity`` otherwise.
    """

    key: EntityKey
    ts: int
    attempts: int = 0
    unschedulable: int = 0
    errors: int = 0
    members: Mapping[EntityKey, tuple[str, ...]] = {}
    gated_by: str = ""
    reason: str = ""
    rejected_by: Mapping[str, tuple[str, ...]] = {}
    expires: int | None = None
    heap: str = ""


@frozen
class QueueState:
    """The contents of the scheduling queue.

    Attributes:
        active: The jobs in activeQ.
        backoff: The jobs in backoffQ.
        parked: The unschedulable and gated jobs, which wait for a cluster event.
        incomplete: The pods whose group, or one of its ancestors, does not exist.
        pending: The pods that wait for the current cycle of their tree to end.
        in_flight: The pods that are being scheduled.
    """

    active: tuple[EntityState, ...] = ()
    backoff: tuple[EntityState, ...] = ()
    parked: tuple[EntityState, ...] = ()
    incomplete: Mapping[EntityKey, tuple[str, ...]] = {}
    pending: Mapping[EntityKey, tuple[str, ...]] = {}
    in_flight: tuple[str, ...] = ()
