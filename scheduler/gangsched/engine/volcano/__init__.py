"""Volcano sessions: the second scheduling algorithm over the same cluster (docs/reference/volcano.md).

The early patches of Volcano 1.15 let ``reclaim`` evict for a node that the filters refuse, keep a pod waiting for a
nominated node that is gone, and bind a part of a gang whose pods only claim devices. Neither 1.15.4 nor this model
does.
"""
