"""The summary of a replay: figures one can check by hand."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from gangsched import replay_trace
from gangsched.replay.results.summary import summarise
from gangsched.replay.results.text import replay_text
from tests.scheduler.replay.noted import replayed
from tests.scheduler.replay.play import SECOND, play
from tests.scheduler.replay.traces import add, delete, group, node, pod, update, write

GPU = "nvidia.com/gpu"
TRACE = [
    add(0, node("n1", **{GPU: "4"})),
    add(0, group("first", 2)),
    add(0, pod("first-0", in_group="first", duration="10s")),
    add(0, pod("first-1", in_group="first", duration="20s")),
    add(5, pod("plain", cpu="3", duration="10s")),  # waits for first-0, from 5 s to 10 s
    add(10, group("big", 1)),
    add(10, pod("big-0", cpu="9", in_group="big")),
    add(10, group("short", 2)),
    add(10, pod("short-0", in_group="short")),
    add(10, group("lonely", 1, "nobody")),
    add(10, pod("lonely-0", in_group="lonely")),
    add(10, group("left", 1)),
    delete(15, "PodGroup", "left"),
]


def with_gpus() -> list[dict[str, object]]:
    events = [dict(event) for event in TRACE]
    request = {"name": "c", "image": "x", "resources": {"requests": {GPU: "2"}, "limits": {GPU: "2"}}}
    gpu_pod = pod("train", duration="15s")
    gpu_pod["spec"]["containers"] = [request]
    return [*events[:4], add(0, gpu_pod), *events[4:]]


def test_every_figure_by_hand(tmp_path: Path) -> None:
    summary = summarise(play(write(tmp_path / "t.jsonl", with_gpus())))
    document = summary.document()
    assert document["gangs"] == {"submitted": 5, "placed": 1, "finished": 1, "never_placed": 4}
    assert document["pods"] == {"submitted": 7, "placed": 4, "finished": 4}
    assert document["end_seconds"] == 20
    assert document["last_arrival_seconds"] == 15
    # waiting: first 0, train 0, plain 5; completion: first 20, train 15, plain 15
    assert document["waiting_seconds"] == {"count": 3, "mean": 1.666, "p50": 0.0, "p90": 5.0, "p99": 5.0, "max": 5.0}
    assert document["completion_seconds"]["mean"] == 16.666
    # 2 of 4 GPUs for 15 of 20 seconds, and for all 15 until the last arrival
    assert document["gpu_utilisation"] == 0.375
    assert document["gpu_utilisation_until_last_arrival"] == 0.5
    # CPU: first-0 10 s, first-1 20 s, plain 3 × 10 s of 4 × 20 s
    assert document["utilisation"]["cpu"] == 0.75
    assert document["never_placed"] == [
        {"gang": "default/big", "since_seconds": 10, "why": "0/1 nodes are available: 1 Insufficient cpu."},
        {"gang": "default/short", "since_seconds": 10, "why": document["never_placed"][1]["why"]},
        {
            "gang": "default/lonely",
            "since_seconds": 10,
            "why": "incomplete: compositepodgroup/default/nobody does not exist",
        },
        {"gang": "default/left", "since_seconds": 10, "why": "deleted; never tried: 0 pods of 1"},
    ]
    assert document["never_placed"][1]["why"].startswith("gated by GangScheduling")


def test_no_gpu_no_utilisation(tmp_path: Path) -> None:
    summary = summarise(play(write(tmp_path / "t.jsonl", [add(0, node("n1")), add(0, pod("a"))])))
    assert summary.gpu_utilisation is None
    assert "GPU" not in replay_text(summary)
    assert "CPU utilisation   - (no time passed)" in replay_text(summary)


def test_useless_retries_do_not_stretch_the_time(tmp_path: Path) -> None:
    events = [
        add(0, node("n1", **{GPU: "4"})),
        add(0, pod("a", duration="11s")),
        add(0, group("big", 1)),
        add(0, pod("big-0", cpu="9", in_group="big")),
    ]
    result = play(write(tmp_path / "t.jsonl", events))
    assert result.end == 11 * SECOND
    assert summarise(result).utilisation["cpu"] == 0.25


def test_the_table_groups_reasons(tmp_path: Path) -> None:
    text = replay_text(summarise(play(write(tmp_path / "t.jsonl", TRACE))))
    lines = [line.split() for line in text.splitlines()]
    assert ["gangs", "5", "1", "1"] in lines
    assert lines[-5] == ["NEVER", "PLACED", "FIRST", "WHY"]
    assert any(line[:2] == ["1", "default/big"] for line in lines)


def test_a_lenient_replay_says_what_it_skipped(tmp_path: Path) -> None:
    path = write(tmp_path / "t.jsonl", [add(0, node("n1")), "nonsense"])
    text = replay_text(summarise(play(path, lenient=True)))
    assert f"skipped           1, first: {path}:3: found no JSON" in text


@pytest.mark.parametrize(("cpu_jobs", "resource"), [(10, "gpu"), (11, "cpu")])
def test_cpus_are_the_main_resource_if_over_ten_times_as_many_jobs_ask_for_them(cpu_jobs: int, resource: str) -> None:
    jobs = [dict(submit=0, duration=1, gpus=1, cpu=0), *[dict(submit=0, duration=1, gpus=0, cpu=1)] * cpu_jobs]
    assert replay_trace(jobs, "1x8gpu", quiet=True).summary["main_resource"] == resource


def test_counts_are_aligned_to_the_right(tmp_path: Path) -> None:
    head, *rows = replay_text(summarise(play(write(tmp_path / "t.jsonl", TRACE)))).splitlines()[:2]
    ends = [[word.end() for word in re.finditer(r"\S+", line)][-3:] for line in (head, *rows)]
    assert ends[0] == ends[1]


@pytest.mark.parametrize("full_engine", [False, True], ids=["job-level", "engine"])
@pytest.mark.parametrize(
    ("size", "resource"), [({"cpu": 9}, "cpu"), ({"memory": "90Gi"}, "memory"), ({"gpus": 9}, "nvidia.com/gpu")]
)
def test_a_job_that_never_starts_names_the_resource_that_the_nodes_lack(size, resource, full_engine):
    job = {"submit": 0, "duration": 5, "pods": 1, "gpus": 1, **size}
    replay = replay_trace([job], "2x8gpu,cpu=8,memory=64Gi", policy="fifo", full_engine=full_engine, quiet=True)
    assert replay.summary["never_placed"][0]["why"] == f"0/2 nodes are available: 2 Insufficient {resource}."


def test_a_short_job_that_starts_at_once_has_a_slowdown_of_one(tmp_path) -> None:
    replay = replayed(tmp_path, [add(0, node("n")), add(0, pod("p", duration="1s"))])
    assert replay.summary["bounded_slowdown"]["mean"] == 1


def test_the_slowdown_of_a_job_without_a_duration_counts_the_time_that_it_ran(tmp_path) -> None:
    events = [
        add(0, node("small", "0")),
        add(100, pod("p")),
        add(200, node("n")),
        update(300, pod("p") | {"status": {"phase": "Succeeded"}}),
    ]
    assert replayed(tmp_path, events, retry="on-release").summary["bounded_slowdown"]["mean"] == 2


def test_a_few_jobs_with_gpus_among_many_that_ask_for_nothing_make_gpus_the_main_resource() -> None:
    jobs = [{"submit": 0, "duration": 1, "gpus": gpus} for gpus in (1, *[0] * 10)]
    assert replay_trace(jobs, "1x8gpu", quiet=True).figures.main_resource == "gpu"
