"""Pools of nodes that grow and shrink by cluster-autoscaler's rules (docs/reference/pools.md).

``controller`` looks at the cluster every ten seconds. Each look places the waiting pods in a ``simulation``. Then
``scale_up`` chooses the nodes to order, and ``scale_down`` those that are unneeded.
"""
