"""What the plugins that plan with run times need to know about the pods on the nodes."""

from __future__ import annotations

from collections.abc import Iterable

from gangsched_framework.job_times import JobProgress
from gangsched_framework.objects import EntityKey, Pod
from gangsched_framework.state.node_table import NodeTable
from gangsched_plugins.backfill.run_times import RunTimes


def start_of(pod: Pod, now: int) -> int:
    """When a pod on a node started. One that is still being bound counts as starting now."""
    start = pod.status.start_time
    if start is None:
        return pod.creation_timestamp if pod.node_name else now
    return start


class ProgressWatch:
    """Finds the pods whose expected end has moved although they have not, because their job changed its pace."""

    def __init__(self, times: RunTimes) -> None:
        self._times = times
        self._root_of: dict[str, EntityKey] = {}
        self._rows: dict[EntityKey, dict[str, int]] = {}
        self._progress: dict[EntityKey, JobProgress | None] = {}

    def note(self, key: str, row: int, pod: Pod | None) -> None:
        """Follow a pod on a node if its job runs as a whole. ``pod`` is None if it is gone."""
        if (known := self._root_of.pop(key, None)) is not None:
            del self._rows[known][key]
            if not self._rows[known]:
                del self._rows[known], self._progress[known]
        if pod is not None and (root := self._times.whole_job_of(pod)) is not None:
            self._root_of[key] = root.key
            if root.key not in self._rows:
                self._rows[root.key], self._progress[root.key] = {}, self._times.progress_of(root.key)
            self._rows[root.key][key] = row

    def changed(self) -> dict[str, int]:
        """Return the row of each such pod since the last call, by the pod's key."""
        rows: dict[str, int] = {}
        for root, before in self._progress.items():
            if (progress := self._times.progress_of(root)) != before:
                self._progress[root] = progress
                rows |= self._rows[root]
        return rows


class PodChanges:
    """Reports which pods on the nodes have changed, to a caller that keeps a record of each pod."""

    def __init__(self, table: NodeTable, times: RunTimes) -> None:
        self._watch = ProgressWatch(times)
        self._table = table
        self._cursor = table.move_cursor()
        self.again: dict[str, int] = {}
        """Key -> row of the pods that the next ``read`` returns even if they have not changed."""

    def read(self, known: Iterable[str]) -> list[tuple[str, int, Pod | None]]:
        """(key, row, pod) for each pod that may have changed; pod is None if it is gone.

        ``known`` has the keys of the pods that the caller has a record of.
        """
        pods, moves = self._table.pods, self._cursor.read()
        repaced = self._watch.changed()
        if moves is None:
            rows = dict.fromkeys(known, -1) | {key: row for row, on_node in enumerate(pods) for key in on_node}
        else:
            rows = repaced | self.again | {pod.key: row for pod, row, _ in moves}
        changes = [(key, row, pods[row].get(key) if row >= 0 else None) for key, row in rows.items()]
        self.again = {key: row for key, row, pod in changes if pod is not None and not pod.node_name}
        for change in changes:
            self._watch.note(*change)
        return changes
