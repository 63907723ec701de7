"""The table of queues that a replay prints."""

from gangsched import replay_trace


def test_a_queue_in_which_nothing_started_has_no_wait():
    rows = [dict(submit=0, duration=10, gpus=gpus, queue=queue) for gpus, queue in ((8, "served"), (16, "starved"))]
    lines = str(replay_trace(rows, "1x8gpu", policy="fifo", queues=[], quiet=True)).splitlines()
    assert [line.split()[:4] for line in lines if line.startswith(("served", "starved"))] == [
        ["served", "1", "0s", "0s"],
        ["starved", "0", "-", "-"],
    ]
