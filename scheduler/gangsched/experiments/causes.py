"""Explains the longest waits of a run.

The longest waits are known only at the end, and diagnosing every job would cost far more than the replay. So the trace
is replayed a second time, until the last of those waits ends.
"""

from __future__ import annotations

import math
import warnings

from gangsched.experiments.policies import Options
from gangsched.experiments.run import Run
from gangsched.replay.player import Player, ReadOnlyHook
from gangsched.replay.result_tables import Row
from gangsched.replay.run import replay_trace
from gangsched.replay.waits import WaitWatch
from gangsched.traces.times import seconds
from gangsched_framework.errors import GangschedWarning

SAMPLES = 20
"""The most diagnoses of one wait."""

_FIRST_PASS_ONLY = ("out", "check", "tracing", "logging", "quiet", "until", "on_instant")


def causes_of_longest_waits(run: Run, options: Options) -> dict[str, list[Row]]:
    """For each job that waited longest, its causes as in ``replay --why``, largest first.

    ``options`` produced ``run``.
    """
    waits = run.longest_waits()
    if not waits:
        return {}
    watches = []
    for job, until in waits:
        name = job["job"] if job["job"].count("/") == 2 else f"podgroup/{job['job']}"
        watches.append(WaitWatch([name], every=int((until - job["created"]) * 1e9 / SAMPLES)))

    class WhileWaiting(ReadOnlyHook):
        def __call__(self, player: Player) -> None:
            now = seconds(player.ledger.now)
            for (job, until), watch in zip(waits, watches, strict=True):
                if job["created"] <= now <= until:
                    watch(player)

    again = {name: value for name, value in options.items() if name not in _FIRST_PASS_ONLY}
    with warnings.catch_warnings(action="ignore", category=GangschedWarning):
        replay_trace(**again, until=math.ceil(max(until for _, until in waits)), quiet=True, on_instant=WhileWaiting())
    causes = {}
    for (job, until), watch in zip(waits, watches, strict=True):
        watch.close(round(until * 1e9))
        causes[job["job"]] = [cause for wait in watch.waits.values() for cause in wait.document()["causes"]]
    return causes
