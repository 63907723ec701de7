"""Kueue's topology-aware scheduling: Kueue chooses a job's nodes when it admits the job.

``domains`` arranges a flavor's nodes in a tree, and ``ledger`` knows what is free in each leaf. ``search`` chooses the
leaves of one pod set, and ``placing`` calls it for a whole Workload. ``pins`` gives each pod its leaf, and ``failures``
replaces a failed node; ``controller`` calls both. ``dumped`` reads a cluster's assignments. ``waiting`` says why a
Workload has no place.
"""
