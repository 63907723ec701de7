"""Kueue's admission, as Kueue 0.19 does it. Read ``controller`` first.

``pod_sets`` sorts pods into Workloads, which wait in a ``line``. A ``cycle`` judges the head of each line: ``flavors``
finds its flavors in the ``quota`` tree, and ``preemption`` or ``fair_sharing`` finds its victims.
"""
