"""Each submitted job counts once in every result, whatever becomes of its optional children and of its name."""

import csv
import json
import pickle
from pathlib import Path

import numpy as np
import pytest

from gangsched import Engine, InputError, compare, replay_trace, sweep
from gangsched.experiments.old_definitions import RECOUNTED_TREES
from gangsched.experiments.report import charts
from gangsched.host.observer import Observer
from gangsched.replay.results import folder
from gangsched.replay.results.text import replay_text
from gangsched_framework.durations import DURATION, SECOND
from gangsched_framework.objects import QUEUE_NAME, EntityKey
from tests import kueue_manifests as kueue
from tests.scheduler.replay.traces import add, composite, delete, group, node, pod, write
from tests.scheduler.why import manifests

ROOT = "compositepodgroup/default/t"
URGENT = pod("urgent", "2", duration="30s", priority=9)


@pytest.fixture(autouse=True)
def in_a_new_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def child(name, cpus=2, parent="t", duration=""):
    return [group(name, 1, parent), pod(f"{name}-0", str(cpus), name, duration)]


def tree(minimum, *children, duration="100s"):
    root = composite("t", minimum)
    root["metadata"]["annotations"] = {QUEUE_NAME: "lab", **({DURATION: duration} if duration else {})}
    return [root, *(obj for each in children for obj in each)]


def added(time, objects):
    return [add(time, obj) for obj in objects]


def deleted(time, objects):
    return [delete(time, obj["kind"], obj["metadata"]["name"]) for obj in objects]


def played(*events, **options):
    """On one node of 4 CPUs."""
    trace = write(Path("t.jsonl"), [add(0, node("n")), *events])
    return replay_trace(trace, **{"retry": "on-release", "quiet": True, "queues": [], "out": "run"} | options)


def cells(rows, names):
    return [tuple(row[name] for name in names.split()) for row in rows]


HALF = tree(1, child("a"), child("b", 9))
BOTH = tree(2, child("a"), child("b"))
EITHER = tree(1, child("a"), child("b"))
TIMED_PODS = tree(1, child("a", duration="40s"), child("b", 9, duration="70s"), duration="")
LIVES = {
    "an optional child never runs": (added(0, HALF), (0, 0, 200, 100, "succeeded", 200)),
    "an optional child is evicted": ([*added(0, EITHER), add(10, URGENT)], (0, 0, 30, 100, "succeeded", 115)),
    "a needed child is evicted": ([*added(0, BOTH), add(10, URGENT)], (0, 30, 0, 100, "succeeded", 140)),
    "its pods have the durations": (added(0, TIMED_PODS), (0, 0, 40, 70, "succeeded", 40)),
    "it is deleted after its end": ([*added(0, TIMED_PODS), *deleted(90, TIMED_PODS)], (0, 0, 40, 70, "succeeded", 40)),
    "an optional child runs last": (
        added(0, tree(1, child("a", 4, duration="40s"), child("b", 4, duration="70s"), duration="")),
        (0, 0, 40, 70, "succeeded", 110),
    ),
    "it is cancelled": ([*added(0, HALF), *deleted(20, HALF)], (0, 0, 20, 100, "deleted", 20)),
    "it is cancelled after one child's end": (
        [*added(0, tree(1, child("a", duration="5s"), child("b"), duration="")), *deleted(20, EITHER)],
        (0, 0, 0, 5, "deleted", 20),
    ),
    "it is cancelled while it waits": (
        [*added(0, tree(2, child("a"), child("b", 9))), *deleted(20, BOTH[:1])],
        (None, 20, 0, 100, "deleted", 20),
    ),
    "a child that has succeeded is deleted": (
        [
            *added(0, tree(2, child("a", duration="5s"), child("b", duration="50s"), child("c", 9), duration="")),
            *deleted(20, child("a")),
        ],
        (0, 0, 50, 50, "succeeded", 50),
    ),
    "a needed child is deleted": ([*added(0, BOTH), *deleted(20, child("a"))], (0, 0, 0, 100, "stalled", None)),
    "it arrives with its first gang": (
        [*added(0, BOTH[:1]), *added(5, child("a")), *added(8, child("b"))],
        (3, 3, 0, 100, "succeeded", 108),
    ),
    "its root comes last": ([*added(0, BOTH[1:]), *added(8, BOTH[:1])], (8, 8, 0, 100, "succeeded", 108)),
    "a child comes after its end": ([*added(0, EITHER), *added(500, child("c"))], (0, 0, 0, 100, "succeeded", 100)),
    "only its root is replaced": (
        [*added(0, tree(3, child("a"), child("b"))), *deleted(20, BOTH[:1]), *added(20, BOTH[:1])],
        (20, 20, 0, 100, "succeeded", 120),
    ),
}


@pytest.mark.parametrize("events, expected", LIVES.values(), ids=LIVES)
def test_a_tree_is_one_job(events, expected):
    run = played(*events)
    own = [job for job in run.whole_jobs if job["name"] != "urgent"]
    assert cells(own, "wait queued below_full_size duration outcome ended") == [expected]
    assert cells(own, "id name queue") == [(ROOT, "t", "lab")]
    leaves = [job for job in run.jobs if job["name"] != "urgent"]
    assert set(cells(leaves, "root queue queued")) == {(ROOT, "lab", expected[1])}
    assert compare(runs="run").runs[0].whole_rows == run.whole_jobs


def test_with_speeds_a_trees_duration_is_the_longest_run_time_of_its_children():
    fast = node("fast", **{"nvidia.com/gpu": "2"})
    fast["metadata"]["labels"] = {"nvidia.com/gpu.product": "H100"}
    timed = tree(2, child("a", duration="40s"), child("b", duration="70s"), duration="")
    for each in timed:
        if each["kind"] == "Pod":
            each["spec"]["containers"][0]["resources"]["limits"] = {"nvidia.com/gpu": "1"}
    run = played(*added(0, [fast, *timed]), speed={"H100": 2})
    assert cells(run.whole_jobs, "duration ended") == [(35, 35)]


def test_a_gang_has_finished_although_a_spare_pod_never_ran_and_is_deleted_at_its_end():
    gang = [*child("g", parent="", duration="40s"), pod("spare", "9", "g", "40s")]
    run = played(*added(0, gang), delete(40, "Pod", "spare"))
    assert cells(run.jobs, "finished") == cells(run.whole_jobs, "ended") == [(40,)]


def test_a_tree_fails_only_if_it_loses_a_child_that_it_needs():
    ends = [played(*added(0, each), add(10, URGENT), evicted="lost").whole_jobs[0] for each in (BOTH, EITHER)]
    assert cells(ends, "outcome reason ended below_full_size") == [
        ("failed", "PodLost", 10, 0),
        ("succeeded", "Completed", 190, 180),
    ]


def test_only_a_tree_below_its_minimum_is_stuck_at_the_end():
    runs = [played(*added(0, each), add(10, URGENT), until=25) for each in (BOTH, EITHER)]
    assert cells([run.whole_jobs[0] for run in runs], "outcome queued below_full_size") == [
        ("queued", 15, 0),
        ("running", 0, 15),
    ]
    assert [compare(runs={"r": run}, require="queued_max<=1d").goals[0]["stopped"] for run in runs] == [1, 0]


def test_the_summary_counts_the_tree_and_lists_its_optional_gang_apart():
    run = played(*added(0, [*HALF, group("huge", 1), pod("huge-0", "9", "huge")]))
    assert [(each["gang"], each.get("optional")) for each in run.summary["never_placed"]] == [
        ("default/b", True),
        ("default/huge", None),
    ]
    assert "\n1 optional gang never started, and its job ran without it." in str(run)
    assert ("default/huge" in str(run), "default/b" in str(run)) == (True, False)
    needed, optional = replay_text(run.figures, wide=True).partition("NEVER PLACED")[2].split("OPTIONAL, NOT PLACED")
    assert ("default/huge" in needed, "default/b" in needed, "default/b" in optional) == (True, False, True)
    assert run.summary["bounded_slowdown"]["max"] == 2


@pytest.mark.usefixtures("sweeps_without_workers")
def test_a_sweep_does_not_miss_a_goal_for_an_optional_gang():
    trace = write(Path("t.jsonl"), added(0, HALF))
    result = sweep(trace, "1xcpu=4", policies=["fifo"], require="queued_max<=1s", processes=1)
    assert cells(result.runs, "jobs never_placed queued_max") == [(1, 0, 0)]
    assert "MISSED" not in str(result)


def test_under_volcano_a_tree_is_still_one_job():
    run = played(*added(0, BOTH), policy="volcano", retry=None)
    assert cells(run.whole_jobs, "id queue outcome") == [(ROOT, "default", "succeeded")]


@pytest.mark.parametrize(
    "objects, key",
    [
        (HALF, ROOT),
        ([group("g", 1), pod("p", "1", "g", "200s")], "default/g"),
        ([pod("p", duration="200s")], "pod/default/p"),
    ],
)
def test_a_name_that_is_used_again_is_another_job(objects, key):
    run = played(*added(0, objects), *deleted(300, objects), *added(300, objects[::-1]))
    assert cells(run.whole_jobs, "id created finished") == [(key, 0, 200), (f"{key}#2", 300, 500)]
    (stored,) = compare(runs="run").runs
    assert {(each["created"], stored.job_of(each)["id"]) for each in stored.pods} == {(0, key), (300, f"{key}#2")}


def test_a_gang_that_outlives_its_finished_tree_may_serve_the_next():
    root, gang, first = tree(1, child("a", duration="5s"), duration="")
    run = played(*added(0, [root, gang, first]), *deleted(20, [root]), *added(30, [root, pod("next", "1", "a", "7s")]))
    assert cells(run.whole_jobs, "id created finished") == [(ROOT, 0, 5), (f"{ROOT}#2", 30, 37)]


@pytest.mark.parametrize("first_replaced, lost", [(0, [0, 0]), (1, [40]), (2, [40])], ids=["tree", "gang", "pod"])
def test_progress_is_lost_if_the_same_job_starts_again_with_new_pods(first_replaced, lost):
    objects = tree(1, child("a"))
    objects[2]["spec"]["containers"][0]["resources"] = {"limits": {kueue.GPU: 4}}
    replaced = objects[first_replaced:]
    run = played(*added(0, [kueue.node("g"), *objects]), *deleted(10, replaced), *added(10, replaced))
    assert [job["lost_gpu_seconds"] for job in run.whole_jobs] == lost
    assert run.summary["gpu_seconds"]["useful"] == 440 - sum(lost)


def test_a_job_that_at_adds_is_an_arrival_in_the_text():
    run = played(*added(5, HALF), at={20: pod("late", duration="10s")}, out=None)
    assert "(last arrival at 20s)" in str(run)
    grown = played(*added(0, HALF), *added(5, [node("new")]), at={20: pod("late", duration="10s")}, out=None)
    assert "% until the trace's last event)" in str(grown)
    assert "(last arrival at 5s)" in str(played(*added(5, HALF), at={20: node("new")}, out=None))


@pytest.mark.parametrize(
    ("ahead", "titles"),
    [
        ([], ["waiting", "delay (below full size)"]),
        ([pod("first", "4", duration="30s")], ["delay", "  waiting", "  below full size"]),
    ],
)
def test_only_the_wide_text_has_rows_of_zeros_and_repeated_rows(ahead, titles):
    def titles_in(text):
        table = text.split("\n\n")[1].partition("\ncompletion")[0]
        return [line.partition("   ")[0] for line in table.splitlines()[1:]]

    run = played(*added(0, ahead), *added(5, HALF))
    assert titles_in(str(run)) == titles
    assert titles_in(replay_text(run.figures, wide=True)) == [
        "waiting",
        "delay",
        "  queued",
        "  below full size",
        "  redone",
    ]


@pytest.mark.parametrize("options", [{"retry": "backoff"}, {"policy": "drf"}], ids=str)
@pytest.mark.parametrize("groups", [[group("g", 1)], [composite("t", 1), group("g", 1, "t")]], ids=["gang", "tree"])
def test_a_job_that_is_refused_for_its_priorities_gets_that_reason(groups, options):
    run = played(*added(0, [*groups, pod("g-0", "1", "g", priority=9)]), **options)
    for (row,) in (run.whole_jobs, run.pods, run.summary["never_placed"]):
        assert "priority" in row["why"]


def test_a_deletion_is_not_called_an_arrival():
    assert "last arrival at 5s" in str(played(*added(5, HALF)))
    assert "last event at 20s" in str(played(*added(5, HALF), *deleted(20, HALF)))


def test_the_columns_of_a_table_keep_their_names():
    rows = [dict(name="j", submit=0, duration=9, gpus=1, outcome="odd", queued_again="x", below_full_size="y")]
    run = replay_trace(rows, "1x8gpu", out="run", quiet=True)
    assert cells(run.whole_jobs, "outcome job_outcome job_below_full_size") == [("odd", "succeeded", 0)]
    result = compare(runs="run", by="outcome")
    assert (result.runs[0].whole_rows, result.by[0]["value"]) == (run.whole_jobs, "odd")


# --- the run folder ---------------------------------------------------------------------------------------------------


def test_the_folder_says_who_evicted_whom():
    run = played(*added(0, tree(1, child("a", 4))), add(10, URGENT))
    by = "pod/default/urgent"
    row = dict(time=10, pod="default/a-0", node="n", job="default/a", id=ROOT, queue="lab")
    assert run.evictions == [row | dict(by=by, by_id=by, by_queue="default", reclaims_for=None)]
    assert list(csv.DictReader(Path("run/evictions.csv").read_text().splitlines())) == [
        run.evictions[0] | {"time": "10", "reclaims_for": ""}
    ]


def test_a_preemptor_that_is_a_gang_is_named_by_its_job():
    rows = [dict(submit=at, duration=50, gpus=8, priority=at, queue="lab") for at in (1, 9)]
    run = replay_trace(rows, "1x8gpu", quiet=True)
    assert cells(run.evictions, "id by_id by_queue") == [(*(job["id"] for job in run.whole_jobs), "lab")]


def test_kueues_preemptor_is_named_too():
    queues = kueue.queue("lab", 8, preemption={"withinClusterQueue": "LowerPriority"})
    start = [
        kueue.node("g"),
        kueue.flavor(),
        *queues,
        kueue.priority_class(9),
        kueue.job("low", "lab", 1, 8, seconds=50),
    ]
    run = played(
        *added(0, start), add(5, kueue.job("high", "lab", 1, 8, priority=9, seconds=5)), queues=None, policy="kueue"
    )
    low, high = (job["id"] for job in run.whole_jobs)
    assert cells(run.evictions, "id by by_id by_queue") == [(low, "job/default/high", high, "lab")]


def test_the_log_names_the_groups_that_a_binding_cycle_rolled_back():
    replica = [composite("r", 2, "t"), *child("r-fits", 1, "r"), *child("r-large", 9, "r")]
    run = played(*added(0, tree(1, child("a"), replica)), retry=None)
    first, *later = map(json.loads, Path("run/decisions.jsonl").read_text().splitlines())
    assert (first["pods"]["default/a-0"], first["rolled_back"]) == ("n", ["podgroup/default/r-fits"])
    assert {"rolled_back" in line for line in later} == {False}
    assert run.summary["decisions_hash"] == replay_trace("t.jsonl", queues=[], quiet=True).summary["decisions_hash"]


@pytest.mark.parametrize("can_swap", [True, False])
def test_a_new_table_overwrites_no_file_of_the_user(can_swap, monkeypatch):
    if not can_swap:
        monkeypatch.setattr(folder, "_exchange", lambda *_: False)
    played()
    mine = {"jobs.csv", "whole_jobs.csv", "evictions.csv", "capacity.csv"}
    for name in mine:
        Path("run", name).write_text("mine")
    for events, numbered in (([add(10, URGENT)], {"evictions-2.csv", "whole_jobs-2.csv"}), ([], {"whole_jobs-2.csv"})):
        run = played(*added(0, BOTH), *events)
        assert {file.name for file in Path("run").glob("*-*")} == numbered
        assert {Path("run", name).read_text() for name in mine} == {"mine"}
        assert compare(runs="run").runs[0].whole_rows == run.whole_jobs


def test_a_table_that_a_spreadsheet_has_sorted_and_saved_reads_the_same():
    run, file = played(*added(0, BOTH), add(10, URGENT)), Path("run/whole_jobs.csv")
    header, *rows = file.read_text().replace("False", "FALSE").splitlines()
    file.write_text("\r\n".join([header, *reversed(rows), "", ""]), encoding="utf-8-sig")
    assert compare(runs="run").runs[0].whole_rows == run.whole_jobs


def name_tables(tables):
    Path("run/run.json").write_text(json.dumps(json.loads(Path("run/run.json").read_text()) | {"tables": tables}))


def test_an_edited_run_json_cannot_claim_another_file():
    played(*added(0, BOTH))
    Path("run/notes.csv").write_text("mine")
    name_tables({"evictions": "notes.csv"})
    played(*added(0, BOTH))
    assert Path("run/notes.csv").read_text() == "mine"


def test_an_older_folder_says_that_its_trees_are_recounted():
    played(*added(0, HALF))
    assert RECOUNTED_TREES not in compare(runs="run").not_judged
    name_tables({})
    assert RECOUNTED_TREES in compare(runs="run").not_judged


@pytest.mark.parametrize(
    "change, message",
    [
        (lambda text: text.splitlines()[0], "summary.json counts more jobs"),
        (lambda text: text.replace("outcome", "result"), ":1: found no column outcome"),
        (lambda text: text.replace("succeeded", ""), ":2: outcome: found an empty cell"),
        (lambda text: text.replace("10..40", "10..nan"), ":2: queued_again: found '10..nan'"),
        (lambda text: text.replace("Completed,140", "Completed,late"), ":2: ended: found 'late'"),
    ],
)
def test_a_damaged_table_of_whole_jobs_is_named(change, message):
    played(*added(0, BOTH), add(10, URGENT))
    Path("run/whole_jobs.csv").write_text(change(Path("run/whole_jobs.csv").read_text()))
    with pytest.raises(InputError, match=f"whole_jobs.csv.*{message}"):
        compare(runs="run")


# --- the report -------------------------------------------------------------------------------------------------------


def test_the_report_draws_a_tree_as_one_job_that_waits_after_an_eviction():
    live, stored = compare(runs={"live": played(*added(0, BOTH), add(10, URGENT), causes=True), "stored": "run"}).runs
    assert sum(cause["seconds"] for cause in live.causes[ROOT]) == 30
    assert [(job["name"], until) for job, until in stored.longest_waits()] == [("t", 40)]
    (axes,) = charts.timeline([stored], charts.timeline_jobs(stored)).axes
    assert [label.get_text() for label in axes.get_yticklabels()] == ["t (4 CPU)", "urgent (2 CPU)"]
    waits, bars = ([tuple(line[:, 0]) for line in each.get_segments() if line[0, 1] == 0] for each in axes.collections)
    assert (waits[1:], bars) == ([(10, 40)], [(0, 10), (40, 140)])
    backlog = charts.over_time([stored], 0, 150).axes[1].lines[0]
    assert np.interp([5, 25, 60], *backlog.get_data()) == pytest.approx([0, 1, 0])


def test_a_growing_cluster_that_is_always_full_is_drawn_full():
    run = played(add(0, pod("a", "4", duration="100s")), *added(60, [node("m", "12"), pod("b", "12", duration="40s")]))
    for each in compare(runs={"live": run, "stored": "run"}).runs:
        assert charts.usage(each, np.array([0, 50, 70, 100]), "cpus") == pytest.approx([1, 1, 1])


# --- the host ---------------------------------------------------------------------------------------------------------


def engine_with(objects):
    engine = Engine(finish_by_duration=True, retry="on-release")
    engine.apply(node("n"), *objects)
    return engine


def test_observers_hear_when_a_job_gains_and_loses_its_minimum_and_ends():
    engine, observer, heard = engine_with(BOTH), Observer(), []
    for call in ("job_gained_minimum", "job_lost_minimum", "job_ended"):
        setattr(observer, call, lambda job, call=call: heard.append((call, engine.now // SECOND)))
    engine.api_server.watch(observer)
    engine.run_until(10 * SECOND, lambda: engine.delete("pod/a-0"))
    engine.run_until(20 * SECOND, lambda: engine.apply(child("a")[1]))
    engine.run()
    assert heard == [
        ("job_gained_minimum", 0),
        ("job_lost_minimum", 10),
        ("job_gained_minimum", 20),
        ("job_ended", 120),
    ]


def test_a_job_that_fails_ends_once_for_its_own_reason_and_does_not_lose_its_minimum():
    engine, observer, heard = Engine(finish_by_duration=True), Observer(), []
    for call in ("job_lost_minimum", "job_ended"):
        setattr(observer, call, lambda job, call=call: heard.append((call, job.end)))
    engine.api_server.watch(observer)
    engine.apply(manifests.node("n"), manifests.job("j", 1, activeDeadlineSeconds=10))
    engine.run_until(20 * SECOND)
    assert heard == [("job_ended", (10 * SECOND, "failed", "DeadlineExceeded"))]


@pytest.mark.parametrize("copy", [Engine.fork, lambda engine: pickle.loads(pickle.dumps(engine))])
def test_a_copy_of_an_engine_goes_on_with_its_own_record(copy):
    engine = engine_with(tree(2, child("a", duration="5s"), child("b", duration="50s"), child("c", 9), duration=""))
    engine.run_until(20 * SECOND, lambda: engine.delete(child("a")))
    other = copy(engine)
    job, copied = (each.lifecycle.records.member(EntityKey(ROOT)).job for each in (engine, other))
    other.run()
    assert (job.end, copied.end) == (None, (50 * SECOND, "succeeded", "Completed"))
    assert (copied.spans_queued(other.now), copied.time_below_full_size(other.now)) == ([(0, 0)], 50 * SECOND)


@pytest.mark.parametrize("objects", [HALF, TIMED_PODS[::-1], child("orphan"), [URGENT]])
@pytest.mark.parametrize("seconds", [10, 500])
def test_an_engine_keeps_no_record_of_a_deleted_job(objects, seconds):
    engine = engine_with(objects)
    assert len(engine.lifecycle.records.export_state()["jobs"]) == 1
    engine.run_until(seconds * SECOND, lambda: engine.delete(objects))
    assert engine.lifecycle.records.export_state()["jobs"] == []


def test_a_replay_under_volcano_warns_of_a_tree_once():
    notes = []
    played(*added(0, EITHER), policy="volcano", retry=None, quiet=False, on_note=notes.append)
    (warning,) = [text for text in map(str, notes) if "tree" in text]
    assert "Volcano knows no CompositePodGroup" in warning


def test_a_tree_without_a_duration_of_its_own_has_that_of_its_longest_child():
    objects = tree(2, child("a", duration="30s"), child("b", duration="70s"), duration="")
    assert cells(played(*added(0, objects)).whole_jobs, "duration") == [(70,)]
