"""Proportion's water-filling for many instants at once. It equals ``fairshare.deserved.divide`` bit for bit."""

from __future__ import annotations

from functools import reduce

import numpy as np
from numpy.typing import NDArray

from gangsched_plugins.fairshare.amounts import EPSILON

Array = NDArray[np.float64]


def deserved_over_time(total: Array, counted: NDArray[np.bool_], weights: Array, requests: Array) -> Array:
    """What each queue deserves, for queues without a guarantee or a capability.

    ``requests`` and the result are indexed by queue (in name order), resource and instant. A queue of weight 0 takes no
    part. Rounds continue while any resource marked in ``counted`` has some left.
    """
    result = np.zeros(requests.shape)
    wanted = np.flatnonzero(requests.any(axis=(0, 2)))
    unmet = requests.any(axis=1) & (weights > 0)[:, None]
    instants = np.flatnonzero(unmet.any(axis=0))
    requests, unmet = requests.take(wanted, 1).take(instants, 2), unmet.take(instants, 1)
    offered, deserved = np.repeat(total[:, None], len(instants), 1), np.zeros(requests.shape)
    while len(instants):
        parts = weights[:, None] * unmet
        parts /= parts.sum(axis=0)
        before, offer = deserved, offered[wanted] * parts[:, None]
        deserved = np.minimum(np.minimum(before + offer, total[wanted, None]), requests)
        unmet &= (deserved > before).any(axis=1) & (requests - deserved >= EPSILON).any(axis=1)
        left = offered.copy()
        # Add the queues one by one. numpy's own sum may use another order and differ in the last bit.
        left[wanted] = np.maximum(offered[wanted] - reduce(np.add, deserved - before), 0)
        again = unmet.any(axis=0) & (left != offered).any(axis=0) & (left[counted] >= EPSILON).any(axis=0)
        result[:, wanted[:, None], instants[~again]] = deserved.compress(~again, -1)
        instants, unmet = instants[again], unmet.compress(again, -1)
        offered, requests, deserved = (each.compress(again, -1) for each in (left, requests, deserved))
    return result
