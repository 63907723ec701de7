"""Rolls out a new template in steps. Each kind decides its steps with a ``RolloutRule``.

``outdated`` finds the pods that have another template, ``start`` plans the rollout when its manifest is applied,
``controller`` carries it on, and ``messages`` tells the user about it.
"""
