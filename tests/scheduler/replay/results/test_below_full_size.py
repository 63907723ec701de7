"""An elastic job without a gang counts its time below full size, so its delay is how late it finishes."""

import csv
import json
from pathlib import Path

import pytest

from gangsched import Engine, Recorder, replay_trace
from gangsched.experiments.run import read_run
from tests.scheduler.why.manifests import node, obj, pod, template

HOUR = 3600
ONE_HOUR = {"annotations": {"gangsched.dev/duration": "1h"}}


def training(workers=4, least=None):
    each = template(8, 1)
    each["spec"]["containers"][0]["name"] = "pytorch"
    spec = {"pytorchReplicaSpecs": {"Worker": {"replicas": workers, "restartPolicy": "OnFailure", "template": each}}}
    if least:
        spec["elasticPolicy"] = {"minReplicas": least, "maxReplicas": workers}
    return obj("kubeflow.org/v1", "PyTorchJob", "train", ONE_HOUR, spec=spec)


def replayed(*events, **options):
    return replay_trace([{"gangsched_trace": 1}, *events], policy="kube", quiet=True, **options)


def figures(replay):
    row = next(row for row in replay.whole_jobs if row["name"] == "train")
    return row["completion"], row["queued"], row["below_full_size"], row["delay"]


def nodes(*numbers):
    return [node(f"n{number}", 8) for number in numbers]


def test_half_the_workers_take_twice_as_long():
    replay = replayed({"t": 0, "add": [*nodes(0, 1), training(least=2)]})
    assert figures(replay) == (2 * HOUR, 0, 2 * HOUR, HOUR)
    assert replay.summary["delay_seconds"]["mean"] == HOUR


def test_it_counts_from_the_minimum_until_the_full_size():
    """Ten minutes below the minimum, and twenty at half the speed."""
    events = [(0, [*nodes(0), training(least=2)]), (600, nodes(1)), (1800, nodes(2, 3))]
    replay = replayed(*({"t": time, "add": objects} for time, objects in events))
    assert figures(replay) == (HOUR + 1200, 600, 1200, 1200)


def test_a_job_that_needs_all_its_pods_counts_its_wait_once():
    replay = replayed({"t": 0, "add": [*nodes(0, 1), training()]}, {"t": 600, "add": nodes(2, 3)})
    assert figures(replay) == (HOUR + 600, 600, 0, 600)


@pytest.mark.parametrize("least", [2, None])
def test_after_an_eviction_the_delay_is_how_late_it_finishes(least):
    urgent = pod("urgent", 8, meta=ONE_HOUR, priorityClassName="system-cluster-critical")
    replay = replayed({"t": 0, "add": [*nodes(0, 1, 2, 3), training(least=least)]}, {"t": 600, "add": urgent})
    completion, _, _, delay = figures(replay)
    assert delay == pytest.approx(completion - HOUR)
    assert delay > 0


def test_an_unfinished_job_counts_up_to_the_end():
    replay = replayed({"t": 0, "add": [*nodes(0, 1), training(least=2)]}, until="1h")
    assert figures(replay) == (None, 0, HOUR, HOUR / 2)


def test_pods_that_are_evicted_in_the_instant_of_their_start_lose_no_time():
    engine = Engine(policy="fifo", finish_by_duration=True)
    recorder = Recorder(engine)
    engine.apply(node("a"), node("b"), training(workers=2))
    engine.run_ready()
    engine.apply(node("c"), node("d"))
    engine.drain("a")
    engine.drain("b")
    engine.run()
    assert figures(recorder.result()) == (HOUR, 0, 0, 0)


def test_a_folder_that_lacks_that_time_says_so(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def warns():
        return any("the delay of an elastic job without a gang" in text for text in read_run("run").warnings)

    replayed({"t": 0, "add": [*nodes(0, 1), training(least=2)]}, out="run")
    record, table = Path("run/run.json"), Path("run/whole_jobs.csv")
    record.write_text(json.dumps(json.loads(record.read_text()) | {"gangsched": "2.0.0"}))
    assert not warns()
    (row,) = csv.DictReader(table.read_text().splitlines())
    with table.open("w", newline="") as file:
        csv.writer(file).writerows([row, (row | {"below_full_size": ""}).values()])
    assert warns()
