"""Takes the nodes of a replay down and brings them back, and keeps a record of what that costs."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from heapq import heappop, heappush
from typing import Any

from gangsched.replay.playing.gpu_time import Loss, gpu_seconds
from gangsched.traces.outages import Outage, drawn_outages

MOST_IN_VAIN = 10_000
"""The replay ends after this many random outages, plus 20 for each node, during which no job arrives or ends."""

_DOWN, _UP = 0, 1


class Failures:
    """The upcoming outages. With an ``mtbf`` in nanoseconds, each node that joins also gets random outages."""

    def __init__(self, listed: Iterable[Outage] = (), mtbf: int = 0, repair: int = 0, seed: int = 0) -> None:
        self._mtbf, self._repair, self._seed = mtbf, repair, seed
        self._ahead: list[tuple[int, int, str, bool]] = []  # time, _DOWN or _UP, node, and whether it was drawn
        self._draws: dict[str, Iterator[Outage]] = {}
        self._times: list[int] = []
        self._in_vain = 0
        self.down: Counter[str] = Counter()
        """The nodes that are down, each with its number of overlapping outages."""
        self._for_good_since: dict[str, int] = {}  # the nodes with an outage that never ends
        self._scaled_down: set[str] = set()  # their random outages hit nothing
        self.unknown_nodes: dict[str, None] = {}
        self.jobs_stopped = 0
        self.loss = Loss()
        for outage in listed:
            self._plan(outage, is_drawn=False)

    def node_joined(self, name: str, now: int) -> None:
        if self._mtbf and name not in self._draws:
            self._draws[name] = drawn_outages(name, now, self._mtbf, self._repair, self._seed)
            self._plan(next(self._draws[name]), is_drawn=True)

    def node_provisioned(self, name: str) -> None:
        """A controller has added the node. It is a new machine, whatever outage its name had."""
        self._scaled_down.discard(name)
        self.down.pop(name, None)

    def node_released(self, name: str) -> None:
        self._scaled_down.add(name)

    def _plan(self, outage: Outage, is_drawn: bool) -> None:
        heappush(self._ahead, (outage.down, _DOWN, outage.node, is_drawn))
        if outage.up is not None:
            heappush(self._ahead, (outage.up, _UP, outage.node, is_drawn))
        else:
            self._for_good_since[outage.node] = min(outage.down, self._for_good_since.get(outage.node, outage.down))

    def progressed(self) -> None:
        """Note that a job has arrived or ended, which restarts the count towards ``MOST_IN_VAIN``."""
        self._in_vain = 0

    @property
    def is_hopeless(self) -> bool:
        return self._in_vain > MOST_IN_VAIN + 20 * len(self._draws)

    def awaits_repair(self, now: int) -> bool:
        """Whether a node that is down will come back."""
        return any(self._for_good_since.get(node, now + 1) > now for node in self.down)

    def next_time(self) -> int | None:
        return self._ahead[0][0] if self._ahead else None

    def take_due(self, now: int) -> Iterator[str]:
        """Yield each node that fails or is repaired now. ``down`` is updated before the node is yielded."""
        while self._ahead and self._ahead[0][0] <= now:
            _, change, node, is_drawn = heappop(self._ahead)
            is_void = (is_drawn and node in self._scaled_down) if change == _DOWN else node not in self.down
            if change == _UP and is_drawn:
                self._plan(next(self._draws[node]), is_drawn=True)
            if is_void:
                continue
            if change == _DOWN:
                self.down[node] += 1
                self._times.append(now)
                self._in_vain += is_drawn
            else:
                self.down[node] -= 1
                if not self.down[node]:
                    del self.down[node]
            yield node

    def document(self, end: int) -> dict[str, Any]:
        return {
            "outages": sum(time <= end for time in self._times),
            "jobs_stopped": self.jobs_stopped,
            "lost_gpu_seconds": gpu_seconds(self.loss.amount),
        }
