"""A worker process can return a replay that had random outages."""

import pickle

from gangsched import replay_trace


def test_a_replay_with_random_outages_is_pickled():
    rows = [{"submit": 0, "duration": "20h", "gpus": 4}]
    replay = replay_trace(rows, nodes="1x8gpu", mtbf="4h", checkpoint="10m", quiet=True)
    copied = pickle.loads(pickle.dumps(replay))
    assert copied.summary["failures"]["outages"] > 0
    assert (copied.summary, copied.whole_jobs, str(copied)) == (replay.summary, replay.whole_jobs, str(replay))
