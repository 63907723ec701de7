"""When requests may be sent: a rate limit, and the pause before a retry."""

from __future__ import annotations

import random
import threading
import time


def backoff(failures: int, longest: float = 5.0) -> float:
    """Seconds to wait. They double with each failure, and are jittered so that retries do not arrive together."""
    return min(0.125 * 2.0 ** min(failures, 16), longest) * random.uniform(0.5, 1)


class RateLimit:
    """A token bucket. An urgent request reserves the next token, and other requests get only the tokens left over."""

    def __init__(self, qps: float, burst: int) -> None:
        self._qps, self._burst = qps, burst
        self._tokens, self._counted = float(burst), time.monotonic()
        self._lock = threading.Lock()

    def wait(self, urgent: bool, stop: threading.Event) -> None:
        while True:
            with self._lock:
                now = time.monotonic()
                self._tokens = min(self._burst, self._tokens + (now - self._counted) * self._qps)
                self._counted, pause = now, (1 - self._tokens) / self._qps
                if urgent or pause <= 0:
                    self._tokens -= 1
            if pause <= 0 or stop.wait(pause) or urgent:
                return
