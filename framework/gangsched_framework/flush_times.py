"""The times of kube-scheduler's periodic flush, in nanoseconds. ``QueueSettings`` derives all others from these."""

from gangsched_framework.durations import SECOND

UNSCHEDULABLE_TIMEOUT = 300 * SECOND
"""The flush retries an entity that has been unschedulable for longer than this."""

LEFTOVER_PERIOD = 30 * SECOND
"""The flush looks for such entities this often."""
