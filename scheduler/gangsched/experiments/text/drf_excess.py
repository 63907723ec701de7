"""Says where the excess cannot judge DRF.

The excess measures one resource against the amounts of water-filling, whereas DRF evens out each queue's dominant
resource. If those resources differ, even a perfect DRF allocation can have an excess.

The check goes by each queue's mean use, so it misses a short phase. It leaves out Volcano's sessions and the user's own
sorts.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping
from typing import Any

from gangsched.config.fair_share import orders_by_dominant_share
from gangsched.experiments.run import Run
from gangsched.replay.playing.excess import of_gpus
from gangsched_framework.resources import CPU

_GPU = "gpu"
_DRF_PRESETS = ("drf", "hdrf", "fairshare")
_CLEARLY_MORE = 1.01
"""The summary's figures are rounded, so two shares that tie can differ a little."""


def excess_under_drf(run: Run) -> Iterator[str]:
    """Yield a caveat if the run has an excess, and DRF ranks a queue that uses that resource by another one."""
    measured = CPU if run.summary.get("main_resource") == CPU else _GPU
    if not run.metrics.get(f"excess_{measured}_seconds") or not _orders_queues_by_dominant_share(run):
        return
    for queue, shares in _mean_shares(run.summary).items():
        if not shares.get(measured):
            continue
        dominant = max(shares, key=shares.__getitem__)
        if shares[dominant] > _CLEARLY_MORE * shares[measured]:
            yield (
                f"the excess cannot judge DRF here. It counts only {measured.upper()}s, but the dominant resource of "
                f"queue {queue} is {dominant}, so even a perfect DRF allocation can have an excess"
            )
            return


def _orders_queues_by_dominant_share(run: Run) -> bool:
    if not run._queue_sorts:
        return run.options.get("policy") in _DRF_PRESETS
    return orders_by_dominant_share(run._queue_sorts)


def _mean_shares(summary: Mapping[str, Any]) -> dict[str, dict[str, float]]:
    """Return each queue's mean share of each resource of the cluster.

    The summary lacks the cluster's size, so a share is the queue's part of the utilisation.
    """
    utilisation = {**summary["utilisation"], _GPU: summary.get("gpu_utilisation")}
    held = {name: _with_gpus_as_one(queue["allocated"]) for name, queue in summary.get("queues", {}).items()}
    held_by_all: Counter[str] = Counter()
    for amounts in held.values():
        held_by_all.update(amounts)

    def shares_of(amounts: Mapping[str, float]) -> dict[str, float]:
        return {
            resource: used * amounts[resource] / held_by_all[resource]
            for resource, used in utilisation.items()
            if used and amounts.get(resource)
        }

    return {name: shares_of(amounts) for name, amounts in held.items()}


def _with_gpus_as_one(amounts: Mapping[str, float]) -> dict[str, float]:
    """Add up the GPUs of all vendors and their fractions, as the excess does."""
    others = {name: amount for name, amount in amounts.items() if not of_gpus({name: 1})}
    return {**others, _GPU: of_gpus(amounts)}
