"""The table of the queues' shares, for ``gangsched top`` and ``print``."""

from __future__ import annotations

from collections.abc import Iterator

from gangsched_framework.accounting.shares import Natural, QueueShare, SharesView
from gangsched_framework.amount_text import natural_number

NUMBER_COLUMNS = (1, 2, 4, *range(6, 12))
_NONE = "-"


def policy_line(view: SharesView) -> str:
    policy = view.policy.replace("Proportion measures", "the shares follow Proportion and do not affect scheduling")
    return f"policy: {policy}"


def queue_table(view: SharesView, *, wide: bool = False) -> list[list[str]]:
    """Return a header, and a row for each queue and resource. ``wide`` adds the limits."""
    header = ["QUEUE", "WEIGHT", "SHARE", "STATE", "PODS", "RESOURCE", "ALLOCATED", "DESERVED", "REQUEST"]
    rows = [[*header, *(["GUARANTEE", "CAPABILITY", "PRIORITY"] if wide else [])]]
    for queue in view.queues:
        rows += _queue_rows(queue, wide)
    return rows


def _queue_rows(queue: QueueShare, wide: bool) -> Iterator[list[str]]:
    state = "Overused" if queue.overused else queue.state or "Unknown"
    head = [queue.name, str(queue.weight), f"{queue.share:.3f}", state, str(queue.pods)]
    names = dict.fromkeys((*queue.deserved, *queue.request, *queue.allocated, *(queue.guarantee if wide else ())))
    for name in names or (_NONE,):
        parts = [queue.allocated, queue.deserved, queue.request]
        parts += [queue.guarantee, queue.capability] if wide else []
        cells = [_amount(part, name) for part in parts]
        yield [*head, name, *cells, *([str(queue.priority)] if wide else [])]
        head = [""] * len(head)


def _amount(amounts: Natural, name: str) -> str:
    return natural_number(name, amounts[name]) if name in amounts else _NONE
