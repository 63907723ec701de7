"""Checks a change of Kueue's or Volcano's queues by itself, whether or not the queues have jobs.

``compare``, ``sweep`` and ``whatif`` all call ``check_queues``. docs/reference/whatif.md describes it.
"""

from gangsched.queue_check.check import QueueRefused, check_queues, failing_on_refusal
from gangsched.queue_check.problems import Problem, QueueCheck
from gangsched.queue_check.queue_set import QueueSet

__all__ = ["Problem", "QueueCheck", "QueueRefused", "QueueSet", "check_queues", "failing_on_refusal"]
