"""Turns what a real cluster ran, from a recording or a list, into the work that was submitted to it.

An old recording lacks what its release did not store. That has these effects on a replay:

- Up to 0.4.0, it lacks the ends of Workloads. So a withdrawn job seems to wait, and one that was evicted for good seems
  finished.
- Up to 0.4.0, it lacks failure rules, such as ``backoffLimit``. So an evicted pod is replaced, but its job never
  restarts or fails.
- Up to 0.4.0, it lacks the annotation ``ran-on``. So durations count as measured on nodes of speed 1.
- Up to 0.3.0, it lacks Workloads. So a job arrives with its first pod, and keeps its flavor's selector.
- Up to 0.2.0, it lacks waits. So a pod's real start is taken as its end minus its duration.
- Up to 0.2.0, it lacks evictions. So evictions are inferred from the pods' names, indexes, priorities and times, with a
  warning.
"""
