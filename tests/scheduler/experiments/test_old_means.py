"""A queue's means in a run folder of 2.0.0 began at time 0. They are read, and drawn, as those of a new run."""

import json
from pathlib import Path

import pytest

from gangsched import replay_trace
from gangsched.experiments.report.share_chart import ChartSeries
from gangsched.experiments.run import read_run

DAY, GPU = 86_400, "nvidia.com/gpu"


def as_of_2_0(folder):
    record, summary = (json.loads(Path(folder, name).read_text()) for name in ("run.json", "summary.json"))
    del record["_queue_means_from_start"]
    for figure in ("allocated", "deserved"):
        means = summary["queues"]["default"][figure]
        means.update({name: round(mean / 11, 6) for name, mean in means.items()})
    Path(folder, "run.json").write_text(json.dumps(record))
    Path(folder, "summary.json").write_text(json.dumps(summary))


@pytest.mark.parametrize("is_old", [False, True])
def test_eight_gpus_on_the_eleventh_day_are_a_mean_of_eight(is_old, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    replay_trace([{"submit": 10 * DAY, "duration": DAY, "gpus": 8}], "2x8gpu", policy="drf", out="run", quiet=True)
    if is_old:
        as_of_2_0("run")
    run = read_run("run")
    assert run.summary["queues"]["default"]["allocated"][GPU] == pytest.approx(8, abs=1e-4)
    share = ChartSeries.of([run], ["default"], GPU, run.start, run.end).of_runs[0]["default"]
    assert [*share.held, *share.deserved] == pytest.approx([8] * 2 * len(share.held), abs=1e-4)
