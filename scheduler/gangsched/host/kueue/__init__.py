"""Kueue's admission, as Kueue 0.19 does it. Read ``controller`` first.

``pod_sets`` groups pods into Workloads. Each ClusterQueue keeps its pending Workloads in a ``line``. A ``cycle``
evaluates the head of each line: ``flavors`` finds its flavors in the ``quota`` tree, and ``preemption`` or
``fair_sharing`` finds its victims.
"""
