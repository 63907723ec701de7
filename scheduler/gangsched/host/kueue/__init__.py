"""Simulates how Kueue 0.19 admits jobs. Read ``controller`` first.

``pod_sets`` groups pods into Workloads. ``line`` orders the pending Workloads of a ClusterQueue. ``cycle`` evaluates
the first Workload, or head, of each ClusterQueue. For each head, ``flavors`` chooses flavors that have room in the
``quota`` tree, and ``preemption`` or ``fair_sharing`` finds victims. If a flavor has a Topology, ``topology`` also
chooses the nodes.

``admitted`` lets a Workload's pods in and evicts them, ``readiness`` keeps its timeouts, and ``adoption`` takes over
what a real cluster has decided.
"""
