import pickle
from pathlib import Path

from gangsched import Replay

of_jobs, of_engine = pickle.loads(Path("stored.pickle").read_bytes())
for replay in (of_jobs, of_engine):
    assert type(replay) is Replay
    assert [pod["bound"] for pod in replay.pods] == [0, 60]
    assert len(replay.whole_jobs) == len(replay.bindings) == 2
    assert replay.shares and replay.causes and str(replay)
assert (of_jobs.summary["path"], of_engine.summary["path"]) == ("job-level", "engine")
