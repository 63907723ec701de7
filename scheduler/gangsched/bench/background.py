"""Changes that go on beside a workload, such as churn, on the virtual clock."""

from __future__ import annotations

import heapq
from collections.abc import Callable, Sequence

from attrs import frozen

from gangsched_framework.objects import ClusterObject


@frozen
class Change:
    add: Sequence[ClusterObject] = ()
    delete: Sequence[ClusterObject] = ()


@frozen
class Ticker:
    """One change after each ``interval`` of nanoseconds, ``ticks`` times, which may be infinite.

    ``change`` gives the change of tick 0, 1 and so on.
    """

    interval: int
    ticks: float
    change: Callable[[int], Change]


class Background:
    """The tickers of one trial that still have ticks left."""

    def __init__(self) -> None:
        self._tickers: list[Ticker] = []
        self._ticks: list[tuple[int, int, int]] = []
        """A heap of the next tick of each ticker: its time, the ticker's index, and its number."""

    def start(self, ticker: Ticker, now: int) -> None:
        self._tickers.append(ticker)
        self._plan_tick(len(self._tickers) - 1, 0, now)

    def next_due(self) -> int | None:
        return self._ticks[0][0] if self._ticks else None

    def pop(self) -> Change:
        """The change that is due next."""
        time, index, number = heapq.heappop(self._ticks)
        self._plan_tick(index, number + 1, time)
        return self._tickers[index].change(number)

    def _plan_tick(self, index: int, number: int, after: int) -> None:
        ticker = self._tickers[index]
        if number < ticker.ticks:
            heapq.heappush(self._ticks, (after + ticker.interval, index, number))
