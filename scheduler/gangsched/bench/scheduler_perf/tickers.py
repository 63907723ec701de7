"""The operations that go on in the background: ``churn``, and ``deletePods`` at a rate."""

from __future__ import annotations

import math
from collections.abc import Sequence
from functools import cache

from gangsched.bench.background import Change, Ticker
from gangsched.bench.scheduler_perf.operation import Operation
from gangsched.engine.model.settings import SECOND
from gangsched.manifests import Decoder
from gangsched_framework.objects import ClusterObject, Pod

_DEFAULT_MILLISECONDS = 500


def churn(operation: Operation, decoder: Decoder) -> Ticker:
    """Each tick creates one object of each template. Raises InputError.

    Under ``recreate``, ``number`` such ticks take turns with ``number`` ticks that delete those objects again.
    """
    recreates = operation.required("mode") == "recreate"
    number = operation.whole("number")
    if recreates and not number:
        raise operation.error(
            'the opcode churn in mode recreate needs a number from 1; set its field "number" to 1 or more'
        )
    templates = operation.churn_templates(several=number != 1)

    @cache  # cached, because all rounds share the objects and a later tick must delete the same ones
    def created(_tick: int) -> list[ClusterObject]:
        return [obj for source, manifest in templates for obj in decoder.decode(manifest, where=source)]

    def change(tick: int) -> Change:
        if recreates and tick // number % 2:
            return Change(delete=created(tick - number))
        return Change(add=created(tick))

    created(0)  # a bad template fails now, even if the workload ends before the first tick
    milliseconds = operation.whole("intervalMilliseconds") or _DEFAULT_MILLISECONDS
    return Ticker(milliseconds * SECOND // 1000, math.inf if recreates or not number else number, change)


def deletion(pods: Sequence[Pod], per_second: int) -> Ticker:
    return Ticker(max(1, SECOND // per_second), len(pods), lambda tick: Change(delete=[pods[tick]]))
