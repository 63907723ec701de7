"""The pages on asking a cluster print what they show. Those that need a server are tested in tests/scheduler/live."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.docs.pages import ROOT, assert_shown, blocks, follow
from tests.scheduler.cli.command import gangsched_json

JSON_GUIDE = "docs/guides/cluster.md#read-the-json-from-a-script"
BLOCKED = "-f cluster.yaml -f fragmentation.yaml"


@pytest.fixture(autouse=True)
def among_the_examples(tmp_path, monkeypatch):
    """A folder that serves both as examples/why and as the root of the checkout."""
    shutil.copytree(ROOT / "examples/why", tmp_path, dirs_exist_ok=True)
    (tmp_path / "examples").symlink_to(ROOT / "examples")
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize(
    "page, exit_codes",
    [
        ("guides/cluster.md#explain-a-stuck-job", [0]),
        ("guides/cluster.md#find-out-what-happened-to-a-job", [0, 0]),
        ("reference/why.md#a-job-that-would-fit", [0]),
        ("guides/cluster.md#try-a-change", [0]),
        ("guides/cluster.md#will-a-rolling-update-get-stuck", [0, 0]),
    ],
)
def test_the_transcripts(page, exit_codes):
    steps = list(follow(f"docs/{page}"))
    for step in steps:
        assert_shown(*step)
    assert [result.exit_code for _, _, result in steps] == exit_codes


def test_the_python_example():
    [example] = blocks("docs/reference/why.md", "python")
    exec(example, {})


def shell(script):
    path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
    return subprocess.run(
        ["sh", "-c", script], env=os.environ | {"PATH": path}, capture_output=True, text=True, check=False
    )


@pytest.mark.slow
@pytest.mark.skipif(shutil.which("jq") is None, reason="needs jq")
def test_the_jq_line():
    assert shell(blocks(JSON_GUIDE, "sh")[0]).stdout == blocks(JSON_GUIDE, "text")[0]


@pytest.mark.parametrize(
    "page, command, exit_code",
    [
        ("why", f"why {BLOCKED}", 0),
        ("why", f"why job/train {BLOCKED}", 0),
        ("whatif", f"whatif {BLOCKED} --drain gpu-3 --fit topology.yaml --fail-on stranded", 0),
        ("commands", f"run {BLOCKED}", 1),
        ("commands", f"explain pod/train-00000 {BLOCKED}", 0),
        ("commands", f"explain podgroup/train {BLOCKED}", 0),
        ("commands", "top queues -f cluster.yaml -f queue.yaml", 0),
        ("commands", f"top jobs {BLOCKED}", 0),
    ],
)
def test_the_reference_lists_the_keys_of_a_document_and_of_its_jobs(page, command, exit_code):
    text = (ROOT / f"docs/reference/{page}.md").read_text(encoding="utf-8")
    document = gangsched_json(*command.split(), code=exit_code)
    lists = [document.get(name) for name in ("jobs", "queues", "remedies", "waiting")]
    entries = [entry for each in lists if isinstance(each, list) for entry in each]
    assert [key for each in (document, *entries) for key in each if f"`{key}`" not in text] == []
