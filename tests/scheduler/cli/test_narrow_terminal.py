"""On 80 columns every table fits and keeps its figures. A pipe gets each row on one line."""

import re
from pathlib import Path

import pytest

from gangsched.documents.narrow import blocks, with_text
from tests.scheduler.cli.command import gangsched

EXAMPLES = Path(__file__).parents[3] / "examples"
JOBS = (
    "submit,duration,gpus,cpus,memory,queue\n0,100,8,1,1Gi,vision-research\n1,900,16,1,1Gi,speech\n3,10,64,1,1Gi,nlp\n"
)
COMMANDS = [
    "replay JOBS --pool 0..2x8gpu --causes --policy proportion",
    "replay JOBS --nodes 2x8gpu --gangs none --pod-per-gpu --policy srtf",
    "top queues -f kueue",
    "top queues -f why/cluster.yaml -f why/queue.yaml",
    "whatif -f why/cluster.yaml --add-nodes 5 --fit why/topology.yaml",
    pytest.param("sweep JOBS --nodes 2x8gpu --policy fifo --policy sjf --seeds 2 --no-cache", marks=pytest.mark.slow),
]


@pytest.mark.quick(every=2)
@pytest.mark.parametrize("command", COMMANDS)
def test_the_output_fits_and_loses_no_figure(command, tmp_path, monkeypatch):
    (tmp_path / "jobs.csv").write_text(JOBS)
    monkeypatch.chdir(EXAMPLES)

    def on(columns):
        monkeypatch.setenv("COLUMNS", str(columns))
        return gangsched(*(str(tmp_path / "jobs.csv") if word == "JOBS" else word for word in command.split())).stdout

    narrow, wide = on(80), on(120)
    assert max(map(len, narrow.splitlines())) <= 80 < max(map(len, wide.splitlines()))
    assert set(re.findall(r"\S*\d\S*", narrow)) == set(re.findall(r"\S*\d\S*", wide))


def on_80_columns(monkeypatch, *words):
    monkeypatch.setenv("COLUMNS", "80")
    text = gangsched(*map(str, words)).stdout
    assert max(map(len, text.splitlines())) <= 80
    return text


def test_run_tells_replicas_apart(monkeypatch):
    text = on_80_columns(monkeypatch, "run", "-f", EXAMPLES / "serving")
    assert sorted(re.findall(r"default/chat-0-decode-(\d)-worker-0 and 1 more", text)) == ["0", "1", "2"]


def test_compare_names_a_shared_cause_without_cutting_a_label(tmp_path, monkeypatch):
    jobs = tmp_path / "jobs.csv"
    jobs.write_text("submit,duration,gpus\n0,900,8\n100,60,8\n")  # srtf evicts, so the delay has several parts
    options = ["--nodes", "1x8gpu", "--policy", "fifo", "--policy", "srtf", "--evicted", "restart", "--causes", "-j", 1]
    text = on_80_columns(monkeypatch, "compare", jobs, *options)
    assert re.search(r"of which queued +\d", text)
    assert re.search("main cause of time queued +nodes full +nodes full", text)


@pytest.mark.parametrize(
    ("word", "last_column"), [("--list", "ABOUT"), ("GangScheduling/20Nodes_10x3", "SPEED-UP FROM CACHING")]
)
def test_bench_fits(word, last_column, monkeypatch):
    assert last_column in on_80_columns(monkeypatch, "bench", word, "--rounds", 1)


def test_each_block_repeats_the_names_and_has_no_empty_row():
    rows = [("QUEUE", "PODS", "RESOURCE", "USED"), ("a", "2", "cpu", "4"), ("", "", "memory", "8Gi")]
    assert blocks(rows, 25, right=(1, 3), split=2).split("\n") == [
        "QUEUE   PODS",
        "a          2",
        "",
        "QUEUE   RESOURCE   USED",
        "a       cpu           4",
        "        memory      8Gi",
    ]


def test_a_name_that_leaves_no_room_loses_its_middle():
    rows = [("JOB", "PODS"), ("a" * 20 + "z" * 20, "2")]
    assert blocks(rows, 20).split("\n") == ["JOB             PODS", "aaaaa...zzzzz   2"]


def test_a_word_that_does_not_fit_beside_its_row_goes_below_it():
    rows = [("cycles", "7"), ("hash", "f" * 38), ("note", "a " * 20)]
    assert with_text(rows, 40).split("\n") == [
        "cycles   7",
        "hash",
        "  " + "f" * 38,
        "note     " + " ".join("a" * 16),
        "         a a a a",
    ]
