"""The figures and the Queue of docs/reference/fair-sharing.md are what the command says of them."""

from __future__ import annotations

import json
import re
from pathlib import Path

import pytest

from benchmarks.figures.share_picture import Run
from gangsched.manifests import read_files
from gangsched_framework.objects import Queue
from tests.scheduler.cli.command import gangsched

ROOT = Path(__file__).resolve().parents[3]
EXAMPLES = ROOT / "examples"
PAGE = (ROOT / "docs/reference/fair-sharing.md").read_text(encoding="utf-8")
TABLE = PAGE.partition("| | fifo |")[2]
ROWS = [[cell.strip() for cell in line.strip("|").split("|")] for line in TABLE.splitlines()[2:5]]
POLICIES = ("fifo", "drf", "proportion")


def test_the_queue_in_the_docs_is_one(tmp_path: Path) -> None:
    (text,) = re.findall(r"```yaml\n(apiVersion: scheduling.*?)```", PAGE, re.DOTALL)
    (tmp_path / "q.yaml").write_text(text, encoding="utf-8")
    loaded = read_files([str(tmp_path / "q.yaml")])
    (queue,) = loaded.objects
    assert isinstance(queue, Queue)
    assert (queue.name, queue.weight, loaded.warnings) == ("vision", 2, ())


@pytest.mark.slow
@pytest.mark.parametrize("column, policy", list(enumerate(POLICIES, start=1)), ids=POLICIES)
def test_a_column_of_the_table_is_what_its_replay_says(tmp_path: Path, column: int, policy: str) -> None:
    out = tmp_path / "out"
    trace, queues = str(EXAMPLES / "philly-10-days.csv.gz"), str(EXAMPLES / "philly-queues.yaml")
    gangsched("replay", trace, "--nodes", "64x8gpu", "--queues", queues, "--policy", policy, "--out", str(out))
    summary = json.loads((out / "summary.json").read_text(encoding="utf-8"))
    run = Run.read(policy, out, "nvidia.com/gpu")
    largest, waiting = summary["queues"]["ee9e8c"], summary["waiting_seconds"]
    assert [row[column] for row in ROWS] == [
        f"{run.hours_beyond:,.0f}",
        f"{waiting['mean'] / 60:.1f} min",
        f"{largest['waiting_seconds']['mean'] / 60:.0f} min",
    ]


def test_the_configuration_in_the_docs_loads_as_a_file(tmp_path):
    section = PAGE.partition("## Fair-share plugins")[2]
    (tmp_path / "c.yaml").write_text(section.split("```yaml")[1].split("```")[0], encoding="utf-8")
    assert "Proportion" in gangsched("config", "view", "-c", str(tmp_path / "c.yaml")).stdout
