"""A run folder of 1.14.0, whose figures began at time 0, compares with a new run of the same decisions."""

import json
import shutil
from pathlib import Path

import pytest

from gangsched import compare, replay_trace
from gangsched.experiments.old_starts import FROM_TIME_0
from gangsched.experiments.run import read_run

STORED = Path(__file__).resolve().parents[2] / "released/1.14.0/run-folders"
FIRST_JOB = 2 * 86_400


@pytest.fixture
def old():
    """Five jobs on one node, of which the first arrives after two days."""
    folder = Path(shutil.copytree(STORED / "stored/late", "old", copy_function=shutil.copyfile))
    folder.chmod(0o755)
    return folder


def test_equal_decisions_give_equal_figures(old):
    assert json.loads((old / "summary.json").read_bytes())["gpu_utilisation"] < 0.05
    result = compare(runs=[old, replay_trace(STORED / "late.jsonl", policy="fifo", quiet=True)], quiet=True)
    stored, new = ({key: value for key, value in row.items() if key != "run"} for row in result.table)
    assert stored == pytest.approx(new, abs=1e-4)
    assert stored["gpu_utilisation"] == pytest.approx(5 * 4 / (3 * 8), abs=1e-4)
    assert result.warnings == result.not_judged == []


def test_a_new_folder_is_not_moved_again():
    replay = replay_trace(STORED / "late.jsonl", policy="fifo", out="new", quiet=True)
    assert read_run("new").summary["gpu_utilisation"] == replay.summary["gpu_utilisation"]


def test_a_folder_whose_nodes_changed_says_that_its_figures_are_rough(old):
    (old / "capacity.csv").write_text(f"time,gpus,cpus\n0,8,64\n{FIRST_JOB // 2},16,128\n")
    record = json.loads((old / "run.json").read_bytes())
    record["tables"]["capacity"] = "capacity.csv"
    (old / "run.json").write_text(json.dumps(record))
    assert compare(runs=[old], quiet=True).not_judged == [FROM_TIME_0]


def test_a_seeded_folder_without_a_resample_has_drawn_its_jobs():
    assert "resample" not in json.loads((STORED / "stored/seeded/run.json").read_bytes())["options"]
    assert read_run(STORED / "stored/seeded").options["resample"] == "jobs"
