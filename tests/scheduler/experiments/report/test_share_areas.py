"""The chart of shares draws each queue's whole GPU time, although a long replay keeps only some samples."""

import pytest

from gangsched import compare, replay_trace

HOUR, HOURS = 3600, 1500
DURATIONS = {"long": 2400, "short": 300}


def test_short_jobs_keep_their_area_in_a_replay_and_in_its_folder():
    pytest.importorskip("matplotlib")
    jobs = [
        {"submit": hour * HOUR + offset, "duration": DURATIONS[queue], "gpus": 8, "queue": queue}
        for hour in range(HOURS)
        for queue, offset in (("long", 0), ("short", 3000))
    ]
    replay = replay_trace(jobs, "1x8gpu", policy="drf", out="run", quiet=True)
    assert len({row["time"] for row in replay.shares}) < len(jobs)
    for run in (replay, "run"):
        panels = {axes.get_title(loc="left"): axes for axes in compare(runs=[run]).chart("queues").axes}
        drawn = {queue: panels[queue].patches[0].get_data().values.mean() for queue in DURATIONS}
        assert drawn == pytest.approx({queue: 8 * each / HOUR for queue, each in DURATIONS.items()}, rel=0.01)
