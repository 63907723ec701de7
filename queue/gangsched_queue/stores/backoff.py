"""How long an entity backs off after a failed attempt. Times are in nanoseconds."""

from __future__ import annotations

import math

from gangsched_framework.infos import QueueingParams
from gangsched_queue.settings import SECOND, QueueSettings


def backoff_count(params: QueueingParams) -> int:
    """The number of consecutive errors if there are any, and otherwise the number of rejections."""
    return params.consecutive_errors or params.unschedulable_count


def backoff_duration(count: int, members: int, settings: QueueSettings) -> int:
    """The backoff after ``count`` failures. It doubles each time, up to a maximum that grows with √members.

    It must grow at each step until its maximum, because ``BackoffQueue.durations`` stops where it does not.
    """
    if count == 0 or settings.max_backoff == 0:
        return 0
    maximum = settings.max_backoff
    if members > 1:
        maximum = int(float(maximum) * math.sqrt(members))  # in float64, as upstream computes it
    doublings = count - 1
    if settings.initial_backoff > maximum >> doublings:
        return maximum
    return settings.initial_backoff << doublings


def expiration(timestamp: int, duration: int, settings: QueueSettings) -> int:
    """When a backoff ends. With SchedulerPopFromBackoffQ, the time is rounded down to a whole second."""
    end = timestamp + duration
    return end - end % SECOND if settings.pop_from_backoff else end


def is_expired(expires: int, now: int, settings: QueueSettings) -> bool:
    """Whether a backoff is over. With SchedulerPopFromBackoffQ, the whole second of its end must have passed."""
    return expires < (now - now % SECOND if settings.pop_from_backoff else now)


def release_time(expires: int) -> int:
    """The time of the flush that ends a backoff with this expiration. A flush runs every whole second."""
    return expires - expires % SECOND + SECOND


def count_failure(entity: QueueingParams, error: bool) -> None:
    """Errors and rejections have separate counts. A rejection resets the count of errors."""
    if error:
        entity.consecutive_errors += 1
    else:
        entity.unschedulable_count += 1
        entity.consecutive_errors = 0
