"""A run folder gives a comparison the same jobs as its replay, and a damaged one is refused."""

import csv
import json
import shutil
from pathlib import Path

import pytest

from gangsched import InputError, compare, replay_trace
from tests.scheduler.replay.traces import add, composite, delete, group, node, pod, write
from tests.scheduler.traces.histories import Job, written

LOW = dict(name="low", submit=0, duration=100, gpus=8, priority=1)
HIGH = dict(name="high", submit=5, duration=20, gpus=8, priority=9)
DOWN = [dict(node="node-1", down=50, up=None)]
COLUMNS = ("name", "queue", "created", "wait", "queued", "completion")


def both(trace, nodes=None, *, require=(), **options):
    """The comparison of a replay by itself, and that of its folder."""
    replay = replay_trace(trace, nodes, out="run", quiet=True, **{"retry": "on-release"} | options)
    return compare(runs={"run": replay}, require=require), compare(runs="run", require=require)


def trace(*events, cpus="4"):
    return write(Path("t.jsonl"), [add(0, node("n", cpus)), *events])


def jobs_of(result, columns=COLUMNS):
    return [tuple(job[name] for name in columns) for job in result.runs[0].jobs]


def edit_summary(change):
    summary = json.loads(Path("run/summary.json").read_text())
    change(summary)
    Path("run/summary.json").write_text(json.dumps(summary))


def as_of_0_6_0():
    """Make the folder one that does not record its whole jobs."""
    record = json.loads(Path("run/run.json").read_text())
    record.pop("tables", None)
    Path("run/run.json").write_text(json.dumps(record))


def keep_columns(file, count):
    as_of_0_6_0()
    rows = [row[:count] for row in csv.reader(Path("run", file).read_text().splitlines())]
    with open(Path("run", file), "w", newline="") as stream:
        csv.writer(stream).writerows(rows)


# --- the jobs ---------------------------------------------------------------------------------------------------------

EVICTION = [add(100, pod("low", "4", duration="10s")), add(101, pod("high", "4", duration="1s", priority=9))]
AFTER_EVICTION = [("low", "default", 100, 0, 1, 12), ("high", "default", 101, 0, 0, 1)]
STORIES = {
    "an evicted pod is one job": (EVICTION, AFTER_EVICTION),
    "a running pod that the trace replaces is two": (
        [add(0, pod("p", duration="9s")), delete(5, "Pod", "p"), add(5, pod("p", duration="2s"))],
        [("p", "default", 0, 0, 0, None), ("p", "default", 5, 0, 0, 2)],
    ),
    "so is a waiting one, in a replay with evictions": (
        [add(0, pod("p", "9")), delete(5, "Pod", "p"), add(5, pod("p", duration="2s")), *EVICTION],
        [("p", "default", 0, None, 5, None), ("p", "default", 5, 0, 0, 2), *AFTER_EVICTION],
    ),
    "and one that returns later": (
        [add(0, pod("p", duration="9s")), delete(5, "Pod", "p"), add(6, pod("p", duration="2s")), *EVICTION],
        [("p", "default", 0, 0, 0, None), ("p", "default", 6, 0, 0, 2), *AFTER_EVICTION],
    ),
    "a group leaves the line when it is deleted": (
        [add(1, group("g", 1)), add(1, pod("p", "9", "g")), delete(7, "PodGroup", "g"), delete(30, "Pod", "p")],
        [("g", "default", 1, None, 6, None)],
    ),
    "a group does not count the pods of an earlier one of its name": (
        [
            *(add(0, group("g", 1)), add(0, pod("old", "1", "g", "5s")), delete(8, "PodGroup", "g")),
            *(add(10, group("g", 1)), add(10, pod("new", "9", "g")), delete(15, "Pod", "new"), add(50, node("m"))),
        ],
        [("g", "default", 0, 0, 0, 5), ("g", "default", 10, None, 5, None)],
    ),
    "nor those of a later one": (
        [
            *(
                add(0, group("g", 1)),
                add(0, pod("old", "9", "g")),
                delete(3, "Pod", "old"),
                delete(10, "PodGroup", "g"),
            ),
            *(add(10, group("g", 1)), add(10, pod("new", "1", "g", "5s"))),
        ],
        [("g", "default", 0, None, 3, None), ("g", "default", 10, 0, 0, 5)],
    ),
    "a gang is in line while one pod of its minimum is missing": (
        [
            *(add(0, group("g", 2)), add(0, pod("a", "1", "g", "60s")), add(0, pod("b", "1", "g", "60s"))),
            *(delete(10, "Pod", "b"), add(25, pod("c", "1", "g", "35s"))),
        ],
        [("g", "default", 0, 0, 15, 60)],
    ),
    "a group of a tree that never starts has the time of its tree": (
        [
            *(add(0, composite("top", 1)), add(0, group("fits", 1, "top")), add(0, group("large", 1, "top"))),
            *(add(0, pod("b", "9", "large")), add(4, pod("a", "1", "fits", "60s"))),
        ],
        [("fits", "default", 0, 4, 4, 64), ("large", "default", 0, None, 4, None)],
    ),
}


@pytest.mark.parametrize("events, expected", STORIES.values(), ids=STORIES)
def test_a_folder_has_the_jobs_of_its_replay(events, expected):
    live, stored = both(trace(*events), grace=0)
    assert jobs_of(stored) == jobs_of(live)
    assert sorted(jobs_of(live), key=lambda job: job[2]) == expected
    as_of_0_6_0()
    assert jobs_of(compare(runs="run")) == jobs_of(live)


def test_a_pod_that_an_outage_restarts_is_one_job():
    outage = [dict(node="n", down=4, up=40)]
    live, stored = both(trace(add(0, node("small", "500m")), add(0, pod("p", duration="9s"))), failures=outage)
    assert jobs_of(stored) == jobs_of(live) == [("p", "default", 0, 0, 36, 49)]


def test_a_folder_keeps_names_fractions_and_the_duration_that_a_job_asked_for():
    names = ["=sum", "a=b", "'quoted", "team/job"]
    jobs = [dict(name=name, submit=at, duration=2.5, gpus=2, queue="lab") for at, name in enumerate(names)]
    _, stored = both(jobs, "1x8gpu", until=4)
    assert str(jobs_of(stored, ("name", "queue", "gpus", "duration", "completion"))) == str(
        [(name, "lab", 2, 2.5, completion) for name, completion in zip(names, (2.5, 2.5, None, None), strict=True)]
    )


def test_under_volcano_a_group_without_a_queue_has_that_of_its_pods():
    def in_queue(manifest, name):
        manifest["metadata"]["annotations"] = {"scheduling.volcano.sh/queue-name": name}
        return manifest

    events = [add(0, group("own", 1)), add(0, in_queue(pod("a", "1", "own"), "lab")), add(0, group("empty", 1))]
    events += [add(0, in_queue(group("named", 1), "web"))]
    for result in both(trace(*events), policy="volcano"):
        assert jobs_of(result, COLUMNS[:2]) == [("own", "lab"), ("empty", "default"), ("named", "web")]


def test_in_a_folder_of_0_1_0_a_job_lasts_as_long_as_its_longest_pod():
    pods = [pod("a", "1", "g", "5s"), pod("b", "1", "g", "8s"), pod("alone", duration="3s")]
    both(trace(add(0, group("g", 2)), *(add(0, each) for each in pods)))
    keep_columns("pods.csv", 8)
    keep_columns("groups.csv", 9)
    result = compare(runs="run")
    assert jobs_of(result, ("job", "name", "duration")) == [("default/g", "g", 8), ("pod/default/alone", "alone", 3)]
    assert [(row["job"], row["gpus"]) for row in result.runs[0].pods] == [
        *[("default/g", None)] * 2,
        ("pod/default/alone", None),
    ]


def test_a_folder_has_the_shares_of_its_replay():
    live, stored = both([LOW | dict(queue="a"), HIGH | dict(queue="b")], "1x8gpu", policy="fifo", queues=[])
    assert {row["queue"] for row in stored.runs[0].shares} == {"a", "b"}
    assert stored.runs[0].shares == [pytest.approx(row) for row in live.runs[0].shares]


def test_a_wait_ends_with_the_start_the_deletion_of_the_last_pod_or_the_replay():
    events = [add(0, pod("runs", "4", duration="20s")), add(0, pod("next", "4", duration="30s"))]
    events += [add(0, pod("stays", "9")), add(0, pod("leaves", "9")), delete(0.5, "Pod", "leaves")]
    for result in both(trace(*events)):
        waits = [(job["name"], until) for job, until in result.runs[0].longest_waits()]
        assert waits == [("stays", 50), ("next", 20), ("leaves", 0.5)]


def test_the_recorded_completion_of_an_evicted_job_has_all_its_time_in_line():
    """It was in line for 10 s and then for 30 s, and its last run took 100 s."""
    history = written([Job("a", "lab", 0, 2, [(10, 20), (50, 150)])], "recording", Path())
    for result in both(history, "2x8gpu", policy="fifo"):
        assert (result.recorded["wait_mean"], result.recorded["completion_mean"]) == (10, 140)


def test_the_folder_of_a_history_may_have_a_job_that_never_started():
    history = written([Job("a", "lab", 0, 2, [(10, 20)]), Job("b", "lab", 5, 2, [(None, None)])], "workloads", Path())
    for result in both(history, "2x8gpu", policy="fifo"):
        assert [job["recorded_queued"] for job in result.runs[0].jobs] == [10, None]


def test_the_pods_of_a_history_that_have_no_group_stay_one_job():
    history = written([Job("a", "lab", 0, 2, [(10, 20)])], "dump", Path())
    live, stored = both(history, "1x8gpu", policy="kube")
    assert (jobs_of(stored), len(stored.runs[0].pods)) == (jobs_of(live), 2)
    assert stored.table[0]["jobs"] == 1


def test_a_column_of_a_table_stays_text_although_a_history_has_one_of_its_name():
    _, stored = both([LOW | dict(start=5, recorded_queued="soon")], "1x8gpu")
    assert (jobs_of(stored, ["recorded_queued"]), stored.recorded["completion_mean"]) == ([("soon",)], 105)


# --- jobs that fail or get stuck --------------------------------------------------------------------------------------

ROLES = [LOW | dict(role=role, gpus=4) for role in ("ps", "worker")]
LATE = dict(name="late", submit=40, duration=1000, gpus=4, priority=1)
NEVER = dict(name="never", submit=0, duration=1, gpus=16, priority=1)


@pytest.mark.parametrize(
    "jobs, options, failed, never_placed, stopped",
    [
        ([LOW, HIGH], dict(evicted="lost"), 1, 0, 1),
        ([*ROLES, HIGH | dict(role="")], dict(evicted="lost"), 1, 0, 1),
        ([LOW, HIGH, LATE, NEVER], dict(evicted="lost", until=60), 1, 1, 1),
        ([LOW, HIGH], dict(until=10), 0, 0, 1),
        ([LOW, HIGH], dict(until=30), 0, 0, 0),
        ([LOW | dict(pods=2, gpus=16, minimum=1)], dict(until=150), 0, 0, 0),
    ],
    ids=["lost", "a lost tree", "beside others", "evicted", "back again", "above its minimum"],
)
def test_a_folder_and_its_replay_count_the_same_unserved_jobs(jobs, options, failed, never_placed, stopped):
    results = both(jobs, "1x8gpu", require="queued_max<=1d", **options)
    as_of_0_6_0()
    for result in (*results, compare(runs="run", require="queued_max<=1d")):
        (goal,), (run,) = result.goals, result.runs
        assert (len(run.failed), goal["never_placed"], goal["stopped"]) == (failed, never_placed, stopped)


@pytest.mark.parametrize(
    "jobs, options, stopped",
    [([LOW, HIGH], dict(evicted="lost"), 1), ([LOW], dict(evicted="lost", failures=DOWN), 1), ([LOW], {}, 0)],
)
def test_a_folder_that_does_not_count_its_failed_jobs_still_shows_them(jobs, options, stopped):
    both(jobs, "1x8gpu", **options)
    as_of_0_6_0()
    edit_summary(lambda summary: summary.pop("failed"))
    assert compare(runs="run", require="queued_max<=1d").goals[0]["stopped"] == stopped


def test_only_a_job_that_started_and_has_no_pod_left_is_taken_for_failed():
    timed = group("g", 1, **{"gangsched.dev/duration": "90s"})
    gang = [add(0, timed), add(0, pod("done", "1", "g", "1s")), add(0, pod("evicted", "1", "g"))]
    left = [add(0, pod("left", "9")), delete(2, "Pod", "left")]
    events = trace(*gang, *left, add(5, pod("high", "4", duration="1s", priority=9)))
    for result in both(events, evicted="lost", grace=0):
        assert result.runs[0].failed == {"default/g"}


@pytest.mark.parametrize(
    "last_events, stopped",
    [
        ([delete(10, "Pod", "b"), add(10, pod("c", "9", "g"))], 1),
        ([add(10, pod("c", "9", "g"))], 0),
        ([delete(10, "Pod", "b")], 0),
        ([add(10, pod("c", "1", "g", "1s")), delete(15, "Pod", "b"), add(15, pod("d", "9", "g"))], 0),
    ],
    ids=["a missing pod waits", "a further pod waits", "no pod waits", "a finished pod counts"],
)
def test_a_gang_is_stuck_if_too_few_pods_run_and_one_waits(last_events, stopped):
    gang = [add(0, group("g", 2)), add(0, pod("a", "1", "g", "90s")), add(0, pod("b", "1", "g", "90s"))]
    for result in both(trace(*gang, *last_events), until=20, require="queued_max<=1d"):
        assert result.goals[0]["stopped"] == stopped


def test_a_gang_that_has_enough_pods_is_stuck_if_it_lacks_a_role():
    def of_role(name, cpu="1"):
        manifest = pod(name, cpu, "g")
        manifest["metadata"]["annotations"] = {"volcano.sh/task-spec": name[0]}
        return manifest

    start = [group("g", None, **{"gangsched.dev/needs": "a=1,b=1"}), of_role("a1"), of_role("a2"), of_role("b1")]
    events = trace(*(add(0, each) for each in start), delete(10, "Pod", "b1"), add(10, of_role("b2", "9")))
    for result in both(events, require="queued_max<=1d"):
        assert result.goals[0]["stopped"] == 1


def test_a_folder_of_0_1_0_tells_its_stuck_jobs_from_those_that_still_run():
    both([LOW, HIGH], "1x8gpu", until=10)
    keep_columns("pods.csv", 8)
    keep_columns("groups.csv", 9)
    assert compare(runs="run", require="queued_max<=1d").goals[0]["stopped"] == 1


# --- where the replay ends --------------------------------------------------------------------------------------------


CUT = (
    "jobs that arrive after 30s are left out, because the replay is cut there, as by --until; "
    "a job that still waits counts as "
    "unserved, also for a goal"
)


@pytest.mark.parametrize("until, not_judged", [(30, [CUT]), (5000, []), (None, [])])
def test_a_folder_says_that_until_left_jobs_out(until, not_judged):
    live, stored = both([LOW, LATE], "1x8gpu", until=until, policy="fifo")
    assert stored.not_judged == live.not_judged == not_judged
    assert (stored.runs[0].options["until"], stored.runs[0].options["grace"]) == (until, None)


def test_a_job_that_waits_at_until_gets_a_caveat_even_if_no_job_arrives_later():
    jobs = [{"submit": 0, "duration": 100, "gpus": 8}] * 2
    (caveat,) = compare(jobs, nodes="1x8gpu", until=50, policies=["fifo"]).not_judged
    assert caveat == "when --until ends the replay, a job that still waits counts as unserved, also for a goal"
    assert compare(jobs, nodes="1x8gpu", until=150, policies=["fifo"]).not_judged == []


def test_a_replay_without_jobs_can_be_compared_by_any_column():
    both([LATE], "1x8gpu", until=10)
    result = compare(runs="run", by="user")
    assert (result.finding["sentences"], result.by) == (["No job arrived."], [])


# --- damage -----------------------------------------------------------------------------------------------------------


@pytest.fixture(scope="module")
def whole_folder(tmp_path_factory):
    path, jobs = tmp_path_factory.mktemp("whole"), [LOW | dict(start=1), HIGH | dict(start=6)]
    replay_trace(jobs, "1x8gpu", policy="fifo", causes=True, out=path, quiet=True)
    return path


@pytest.fixture
def folder(whole_folder):
    return shutil.copytree(whole_folder, Path("run"))


def refusal():
    with pytest.raises(InputError) as caught:
        compare(runs="run")
    return str(caught.value)


@pytest.mark.parametrize("name", ["summary.json", "run.json"])
def test_a_folder_needs_both_of_its_records(folder, name):
    (folder / name).unlink()
    assert refusal() == "run: summary.json or run.json is missing; give a folder that replay --out wrote"


@pytest.mark.parametrize(
    "damage",
    [
        lambda summary: summary["waiting_seconds"].pop("p90"),
        lambda summary: summary["causes"]["capacity"].pop("job_seconds"),
        lambda summary: summary["causes_by_queue"]["default"]["order"].pop("idle_gpu_seconds"),
        lambda summary: summary.update(warnings=[1]),
        lambda summary: summary["recorded"]["waiting_seconds"].pop("count"),
    ],
    ids=["a metric", "a cause", "a cause of a queue", "a warning", "the recorded waits"],
)
def test_a_summary_with_a_bad_part_is_named(folder, damage):
    edit_summary(damage)
    assert refusal().startswith("run/summary.json: the file is not as replay --out writes it: ")


@pytest.mark.parametrize(
    "change, message",
    [
        (
            lambda lines: lines[:-1],
            "run: the run folder is inconsistent: "
            "groups.csv or pods.csv does not have the rows that summary.json counts",
        ),
        (lambda lines: [*lines, "a,b"], "run/pods.csv:4: found 2 cells, but expected 15 as in the header"),
        (lambda lines: [*lines, "," * 13 + "x,0"], "run/pods.csv:4: pod: found an empty cell, but expected a value"),
        (lambda lines: [*lines, '"a"b'], "run/pods.csv: cannot be read: ',' expected after '\"'"),
    ],
    ids=["a row is missing", "a short row", "an empty cell", "a stray quote"],
)
def test_a_bad_table_of_pods_is_named(folder, change, message):
    (folder / "pods.csv").write_text("\n".join(change((folder / "pods.csv").read_text().splitlines())))
    assert refusal() == message
