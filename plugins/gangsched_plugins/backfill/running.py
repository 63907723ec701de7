"""What the plugins that plan with run times need to know about the pods on the nodes."""

from __future__ import annotations

from collections.abc import Iterable

from gangsched_framework.durations import FOREVER
from gangsched_framework.objects import Pod
from gangsched_framework.state.node_table import NodeTable


def end_of(pod: Pod, length: int, now: int) -> int:
    """When a pod on a node ends if it runs for ``length``. One that is still being bound counts as starting now."""
    start = pod.status.start_time
    if start is None:
        start = pod.creation_timestamp if pod.node_name else now
    return FOREVER if length == FOREVER else min(FOREVER, start + length)


class PodChanges:
    """Reports which pods on the nodes have changed, to a caller that keeps a record of each pod."""

    def __init__(self, table: NodeTable) -> None:
        self._table = table
        self._cursor = table.move_cursor()
        self.again: dict[str, int] = {}
        """Key -> row of the pods that the next ``read`` returns even if they have not changed."""

    def read(self, known: Iterable[str]) -> list[tuple[str, int, Pod | None]]:
        """(key, row, pod) for each pod that may have changed; pod is None if it is gone.

        ``known`` has the keys of the pods that the caller has a record of.
        """
        pods, moves = self._table.pods, self._cursor.read()
        if moves is None:
            rows = dict.fromkeys(known, -1) | {key: row for row, on_node in enumerate(pods) for key in on_node}
        else:
            rows = self.again | {pod.key: row for pod, row, _ in moves}
        changes = [(key, row, pods[row].get(key) if row >= 0 else None) for key, row in rows.items()]
        self.again = {key: row for key, row, pod in changes if pod is not None and not pod.node_name}
        return changes
