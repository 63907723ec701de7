"""A queue's means in a run folder of 2.0.0 began at time 0. They are read, and drawn, as those of a new run."""

import json
from pathlib import Path

import pytest

from gangsched import replay_trace
from gangsched.experiments.report.share_chart import ChartSeries
from gangsched.experiments.run import read_run
from tests.scheduler.why.manifests import node, obj, pod, template

DAY, GPU = 86_400, "nvidia.com/gpu"


def as_of_2_0(folder, before=0):
    """``before`` is how many GPUs the queue had in the ten days before its first job."""
    record, summary = (json.loads(Path(folder, name).read_text()) for name in ("run.json", "summary.json"))
    del record["_queue_means_from_start"]
    for figure in ("allocated", "deserved"):
        means = summary["queues"]["default"][figure]
        means[GPU] = round((10 * before + means[GPU]) / 11, 6)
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


@pytest.mark.parametrize("is_old", [False, True])
def test_a_daemon_sets_earlier_days_change_neither_the_mean_nor_the_chart(is_old, tmp_path):
    each = template(1, 1, {"labels": {"app": "probe"}}, restartPolicy="Always")
    daemons = obj(
        "apps/v1", "DaemonSet", "probe", spec={"selector": {"matchLabels": {"app": "probe"}}, "template": each}
    )
    job = pod("train", 4, meta={"annotations": {"gangsched.dev/duration": "24h"}})
    trace = [{"gangsched_trace": 1}, {"t": 0, "add": [node("a", 8), daemons]}, {"t": 10 * DAY, "add": job}]
    replay_trace(trace, policy="drf", out=tmp_path / "run", quiet=True)
    if is_old:
        as_of_2_0(tmp_path / "run", before=1)
    run = read_run(tmp_path / "run")
    assert run.summary["queues"]["default"]["allocated"][GPU] == pytest.approx(1 + 4, abs=1e-4)
    share = ChartSeries.of([run], ["default"], GPU, run.start, run.end).of_runs[0]["default"]
    assert list(share.held) == pytest.approx([1 + 4] * len(share.held), abs=1e-4)
