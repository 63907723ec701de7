"""Times of a dump, in nanoseconds since 1970. None is a time that the input does not give."""

from __future__ import annotations

from gangsched.manifests.reading.times import epoch_nanoseconds, rfc_3339
from gangsched.why.state.cluster import Cluster
from gangsched_framework.durations import SECOND
from gangsched_framework.errors import InputError

PATIENCE = 300 * SECOND
"""A step without a fault is overdue only after this long, because a large image, for example, takes minutes to pull."""
_YEAR_9999 = epoch_nanoseconds("9999-01-01T00:00:00Z")


def parsed(text: object) -> int | None:
    """Cut to whole seconds, as most times of a cluster are, so that two times of one second are equal."""
    try:
        time = epoch_nanoseconds(text) if text and isinstance(text, str) else 0
    except InputError:
        return None
    return time // SECOND * SECOND if 0 < time < _YEAR_9999 else None


def written(time: int | None) -> str | None:
    return None if time is None else f"{rfc_3339(time).partition('.')[0]}Z"


def of_engine(cluster: Cluster, time: int) -> int:
    return (epoch_nanoseconds(cluster.engine.decoder.context.defaults.start) + time) // SECOND * SECOND


def age(cluster: Cluster, time: int | None) -> int | None:
    """How long before the newest time of the dump this was."""
    return None if time is None or cluster.dump_time is None else of_engine(cluster, cluster.dump_time) - time
