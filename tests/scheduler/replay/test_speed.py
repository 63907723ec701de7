"""Speed by GPU model: how long jobs take, what backfill plans with, and how speeds are read."""

import pickle
from pathlib import Path

import pytest

from gangsched import Engine, compare, replay_trace
from gangsched_framework.errors import InputError
from tests.scheduler.replay import traces
from tests.scheduler.replay.noted import GPU, marked, noted, replayed, with_gpus

HOUR = 3600
MIXED = [{"name": "a", "gpus": 8, "model": "A100"}, {"name": "h", "gpus": 8, "model": "NVIDIA-H100-80GB"}]
PLUGIN = f"{Path(__file__).parents[3]}/examples/fastest_model.py:FastestModel"


def job(name, duration, gpus=8, submit=0, **more):
    return {"name": name, "submit": submit, "duration": duration, "gpus": gpus, **more}


def play(jobs, nodes=MIXED, policy="fifo", notes=None, **options):
    return replay_trace(jobs, nodes, policy=policy, on_note=([] if notes is None else notes).append, **options)


def times(replay, column="finished"):
    return {row["name"]: row[column] for row in replay.jobs}


def test_a_job_runs_at_the_speed_of_its_node_and_loses_no_time():
    replay = play([job("a", 100), job("h", 100)], speed={"a100": 0.5, "h100": 4})
    assert times(replay) == times(replay, "duration") == {"a": 200, "h": 25}
    assert replay.summary["gpu_seconds"] == {"capacity": 3200, "useful": 1800, "idle": 1400, "held": 0, "lost": 0}
    assert replay.summary["bounded_slowdown"]["max"] == 1


def test_a_gang_runs_at_the_speed_of_its_slowest_node_times_the_slowdown():
    nodes = [node | {"rack": node["name"]} for node in MIXED]
    replay = play([job("wide", 120, 16)], nodes, speed="A100=2,H100=4", slowdown="rack=1.5")
    assert times(replay) == {"wide": 90}
    assert (replay.summary["gpu_seconds"]["useful"], replay.summary["gpu_seconds"]["lost"]) == (16 * 60, 16 * 30)


WITH_CPU_NODE = [{"name": "c", "gpus": 0, "cpus": 96}, {"name": "h", "gpus": 8, "cpus": 16, "model": "H100"}]


def with_launcher(duration, submit=0, **more):
    launcher = job("train", duration, 0, submit, role="launcher", cpus=64, **more)
    return [launcher, job("train", duration, 8, submit, role="worker", cpus=8, **more)]


def test_a_launcher_on_a_node_without_gpus_does_not_slow_its_job():
    (row,) = play(with_launcher(100), WITH_CPU_NODE, speed="H100=2").whole_jobs
    assert (row["finished"], row["duration"]) == (50, 50)


@pytest.mark.parametrize("policy", ["easy", "conservative"])
def test_backfill_plans_a_waiting_and_a_running_job_without_its_launcher(policy):
    def starts(*jobs):
        rows = [{"role": "", "cpus": 1} | each for each in jobs]
        nodes = [*WITH_CPU_NODE, WITH_CPU_NODE[1] | {"name": "i"}]
        return {row["name"]: row["placed"] for row in play(rows, nodes, policy, speed="H100=2").whole_jobs}

    wide = job("wide", 20, 16, 1)
    assert starts(job("first", 140), wide, *with_launcher(100, 2))["train"] == 2  # it ends at 52, before 70
    assert starts(*with_launcher(100), wide, job("late", 140, 8, 2))["wide"] == 50  # `late` would end at 72


def test_a_recorded_time_is_converted_without_the_launchers_node():
    launcher, worker = with_launcher(100, start=0)
    (row,) = play([launcher | {"node": "c"}, worker | {"node": "h"}], WITH_CPU_NODE, speed="H100=2").whole_jobs
    assert row["finished"] == 100


def test_saved_work_carries_over_to_a_node_of_another_speed():
    outage = [{"node": "a", "down": 50, "up": ""}]
    replay = play([job("j", 330)], speed={"A100": 2, "H100": 4}, failures=outage, checkpoint=90)
    assert times(replay) == {"j": 50 + 60}  # 100 done, 90 saved, 240 left
    assert times(replay, "duration") == {"j": 45 + 60}
    assert replay.summary["gpu_seconds"]["lost"] == 8 * 5


def test_a_pool_s_nodes_have_their_model_s_speed():
    notes = []
    replay = play([job("j", 100)], None, notes=notes, pool="0..2x8gpu,model=H100", boot=10, speed="H100=2")
    assert times(replay)["j"] - times(replay, "placed")["j"] == 50
    assert not [note for note in notes if note.startswith("warning")]


def test_an_exact_name_wins_and_other_nodes_have_speed_1():
    nodes = [{"name": "a", "gpus": 8, "model": "A100"}, {"name": "b", "gpus": 8, "model": "A100-80GB"}]
    assert times(play([job("a", 100), job("b", 100)], nodes, speed="A100=2")) == {"a": 50, "b": 100}


def test_added_nodes_do_not_take_a_model_s_name_from_the_cluster_s_own():
    replay = play([job("a", 100), job("b", 100)], MIXED[1:], add_nodes="1x8gpu,model=H100", speed="H100=2")
    assert times(replay) == {"a": 50, "b": 50}


def test_the_row_with_the_most_matches_wins_also_on_columns_that_the_replay_reads():
    speeds = [
        {"model": "H100", "App": "", "gpus": "", "team": "", "speed": 2},
        {"model": "H100", "App": "bert", "gpus": "", "team": "", "speed": 4},
        {"model": "H100", "App": "bert", "gpus": 2, "team": "x", "speed": 10},
    ]
    jobs = [job("a", 100, 1, app="gpt", team="x"), job("b", 100, 1, app="bert", team="x")]
    jobs += [job("c", 100, 2, app="bert", team="x"), job("d", 100, 2, app="bert", team="y")]
    notes = []
    assert times(play(jobs, MIXED[1:], notes=notes, speed=speeds)) == {"a": 50, "b": 25, "c": 10, "d": 25}
    assert not [note for note in notes if "warning" in note or "not read" in note]


@pytest.mark.quick(only=["-200-easy", "H100-2-conservative"])
@pytest.mark.parametrize("policy", ["easy", "conservative"])
@pytest.mark.parametrize(("model", "start"), [("", 200), ("H100", 2)])
def test_backfill_plans_with_the_slowest_node_that_a_job_may_get(policy, model, start):
    """The hole on the fast node lasts until 100. The last job fits there only if it cannot get the slow node."""
    jobs = [job("first", 100, gpu_model="A100"), job("wide", 100, 16, 1), job("last", 150, 8, 2, gpu_model=model)]
    placed = times(play([{"gpu_model": ""} | each for each in jobs], policy=policy, speed="H100=2"), "placed")
    assert (placed["wide"], placed["last"]) == (100, start)


@pytest.mark.parametrize("policy", ["easy", "conservative"])
def test_backfill_expects_a_running_gang_to_end_by_its_slowest_node(policy):
    """The job of 12 GPUs could start at 25 if the gang's pod on the fast node ended by itself."""
    nodes = [*MIXED, {"name": "i", "gpus": 8, "model": "NVIDIA-H100-80GB"}]
    jobs = [job("gang", 100, 16), job("next", 10, 16, 1), job("last", 90, 8, 2)]
    assert times(play(jobs, nodes, policy, speed="H100=4"), "placed") == {"gang": 0, "next": 100, "last": 2}


def test_backfill_does_not_count_a_node_without_gpus_as_the_slowest():
    nodes = [
        {"name": name, "gpus": gpus, "model": "H100" * bool(gpus)} for name, gpus in (("c", 0), ("g", 8), ("h", 8))
    ]
    jobs = [job("first", 200), job("wide", 100, 16, 1), job("last", 150, 8, 2)]
    assert times(play(jobs, nodes, "easy", speed="H100=2"), "placed")["last"] == 2


def test_no_scheduler_knows_speed_but_the_example_plugin():
    speeds = [("model", "app", "speed"), ("A100", "old", 2), ("H100", "new", 2)]
    jobs = [job("new", 100, 1, app="new"), job("old", 100, 1, app="old"), job("new2", 100, 1, app="new")]
    assert play(jobs, speed=speeds).bindings == play(jobs).bindings
    assert times(play(jobs, speed=speeds, plugins=[PLUGIN])) == {"new": 50, "old": 50, "new2": 50}


@pytest.mark.parametrize("copy", [Engine.fork, lambda engine: pickle.loads(pickle.dumps(engine))])
def test_a_copy_of_the_engine_keeps_the_speeds(copy):
    copies = []
    play(
        [job("a", 100), job("b", 100)], MIXED[1:], speed="H100=4", on_instant=lambda at: copies.append(copy(at.engine))
    )
    copies[0].run_until(25 * 10**9)
    assert copies[0].api_server.progress.next_due() == 50 * 10**9


def test_a_fork_backfills_as_the_replay_does():
    """The last job fits the hole from 25 to 100 only at speed 4."""
    jobs = [job("long", 400), job("short", 100), job("wide", 100, 16, 1), job("last", 200, 8, 2)]
    forks = {}
    options = {"speed": "H100=4", "on_instant": lambda at: forks.update({at.engine.now: at.engine.fork()})}
    assert times(play(jobs, "2x8gpu,model=H100", "easy", **options), "placed")["last"] == 25
    fork = forks[2 * 10**9]
    fork.run_until(30 * 10**9)
    assert "default/job-000004-0" in fork.bindings


def test_a_table_that_names_each_job_s_nodes_replays_as_it_was():
    jobs = [job("fast", 100, NodeList="h", gpu_model="H100"), job("gang", 100, 16, 200, NodeList="a,h", gpu_model="")]
    jobs.append(job("elsewhere", 90, 8, 400, NodeList="gone[1-2]", gpu_model="H100"))
    notes = []
    assert times(play(jobs, notes=notes, speed="A100=2,H100=3")) == {"fast": 100, "gang": 300, "elsewhere": 430}
    assert "warning: --speed: 1 job ran on unknown nodes. The replay assumes that those nodes had speed 1" in notes


def test_one_run_of_a_comparison_has_its_own_speed():
    result = compare([job("a", 100)], MIXED[:1], policies=["fifo", "fifo+speed=A100=4"], processes=1, quiet=True)
    assert [run.jobs[0]["finished"] for run in result.runs] == [100, 25]


@pytest.mark.parametrize(
    ("options", "want"),
    [
        ({"speed": "B200=2"}, "no node or pool has the model B200; the models are A100, NVIDIA-H100-80GB"),
        ({"speed": [("model", "ap", "speed"), ("A100", "x", 2), ("A100", "", 3)]}, "the jobs have no column ap"),
        ({"speed": [("model", "name", "speed"), ("A100", "A", 2)]}, "no job that ran matches the row for name=A"),
        ({"speed": "A100=2", "jobs": [job("cpu", 10, 0, cpus=1)]}, "a pod that uses no GPU"),
        ({"nodes": [MIXED[0] | {"speed": 2}]}, "column speed is only a label; to use it, give --speed"),
        ({"nodes": [MIXED[0] | {"Price": 2.5}]}, "column Price is only a label; to use it, give --price"),
    ],
)
def test_a_note_says_what_is_not_used(options, want):
    notes = []
    play(**{"jobs": [job("a", 10)]} | options, notes=notes)
    assert want in "\n".join(notes)


@pytest.mark.parametrize(
    "text", ["H100=0", "H100=-1", "H100=nan", "H100=inf", "H100=", "=2", "H100=2,5", "2", "H100=1e9"]
)
def test_a_bad_speed_is_an_error(text):
    with pytest.raises(InputError, match="MODEL=FACTOR"):
        play([job("a", 10)], speed=text)


@pytest.mark.parametrize(
    ("content", "want"),
    [
        ("model,speed\nH100,fast\n", r"speeds.csv:2: speed: found text \"fast\""),
        ("model,speed\nH100,\n", "speeds.csv:2: speed"),
        (
            "model,speed\nH100,2\nh100,3\n",
            "speeds.csv:3: this row of the table of speeds is a duplicate: an earlier row",
        ),
        ("model,factor\nH100,2\n", "the columns model and speed"),
        ("model,speed\n", "lists no speeds"),
        ("model,speed,app\nH100,2,bert\n", "the jobs have no column app"),
    ],
)
def test_a_bad_table_is_an_error(tmp_path, content, want):
    (tmp_path / "speeds.csv").write_text(content)
    with pytest.raises(InputError, match=want):
        play([job("a", 10)], speed=tmp_path / "speeds.csv")


def test_a_table_from_a_spreadsheet_is_read(tmp_path):
    (tmp_path / "speeds.csv").write_bytes(
        "\ufeffOur speeds\r\n\r\nGPU Model;Speed;Notes\r\nA100;2,5;guess\r\n;\r\n".encode()
    )
    assert times(play([job("a", 100)], speed=tmp_path / "speeds.csv")) == {"a": 40}


WITHOUT_GPUS = "a pod that uses no GPU. The replay still applies the speed of that pod's node"
JOBS_HAVE = {0: "", 1: "1 job has", 2: "2 jobs have", 3: "3 jobs have"}
A100, NO_GPUS = ("a", 8, "A100"), ("c", 0, "")


@pytest.mark.parametrize(
    ("nodes", "speed", "jobs", "count"),
    [
        ([A100], "A100=2", [job("a", 9, 0, cpus=1), job("b", 9, 0, cpus=1), job("c", 9)], 2),
        ([A100, ("h", 8, "H100")], "H100=2", [job("a", 9, 0, cpus=1)], 0),
        ([NO_GPUS], "cpu=2", [job("a", 9, 0, cpus=1)], 0),
        ([A100], "A100=2", [job("too large", 9, 0, cpus=999)], 0),
    ],
)
def test_a_job_without_gpus_is_counted_if_the_speed_of_a_gpu_model_changes_its_time(nodes, speed, jobs, count):
    table = [("name", "gpus", "model", "cpu"), *((*node, 96) for node in nodes)]
    replay = noted(jobs, nodes=table, policy="fifo", speed=speed)
    assert [text for text in replay.warnings if "no GPU." in text] == [f"{JOBS_HAVE[count]} {WITHOUT_GPUS}"][:count]


def test_a_table_s_job_counts_once_however_many_pods_it_has():
    replay = noted([job("a", 9, 0, cpus=2, pods=2)], nodes="1x8gpu,model=A100", policy="fifo", speed="A100=2")
    assert replay.warnings == [f"1 job has {WITHOUT_GPUS}"]


def of_model(name, model):
    return marked(traces.node(name, **{GPU: "8"}), labels={"nvidia.com/gpu.product": model})


@pytest.mark.parametrize(
    ("objects", "speed", "count"),
    [
        ([traces.pod("a", duration="9s"), traces.pod("b", duration="9s"), traces.pod("for-ever")], "A100=2", 2),
        (
            [traces.group("g", 2), traces.pod("a", "1", "g", "9s"), with_gpus(traces.pod("b", "1", "g", "9s"), 1)],
            "A100=2",
            0,
        ),
    ],
    ids=["plain pods", "a launcher"],
)
def test_so_is_each_such_pod_of_a_native_trace_but_no_launcher(tmp_path, objects, speed, count):
    events = [traces.add(0, each) for each in (of_model("n", "A100"), *objects)]
    assert replayed(tmp_path, events, speed=speed).warnings == [f"{JOBS_HAVE[count]} {WITHOUT_GPUS}"][:count]


@pytest.mark.parametrize(
    ("speed", "is_doubtful"),
    [("A100=2", True), ("A100=1,H100=2", False), ([("model", "queue", "speed"), ("", "default", 2)], True)],
)
def test_a_recording_without_node_names_is_doubted_only_if_the_clusters_own_nodes_have_a_speed(
    tmp_path, speed, is_doubtful
):
    events = [traces.add(0, each) for each in (of_model("n", "A100"), with_gpus(traces.pod("a", duration="9s"), 1))]
    replay = replayed(tmp_path, events, {"recorded": True}, add_nodes="1x8gpu,model=H100", speed=speed)
    assert any("speed 1" in text for text in replay.warnings) == is_doubtful


@pytest.mark.parametrize(
    ("nodes", "options", "notes"),
    [
        (MIXED, {"speed": "a100=2"}, []),
        (MIXED, {"speed": "H100=2"}, ["--speed: the model H100 is taken to mean NVIDIA-H100-80GB"]),
        (
            "1x8gpu",
            {"speed": "H100=2"},
            [
                "warning: --speed: no node or pool has the model H100; "
                "no node has a model; give it as in 4x8gpu,model=H100"
            ],
        ),
        ([MIXED[0] | {"speed": "fast"}], {}, []),
        ([MIXED[0] | {"speed": 2}], {"speed": "A100=2"}, []),
        (
            [MIXED[0] | {"speed": 2, "price": 3}],
            {"price": "A100=3"},
            [
                "note: the replay takes no speeds or prices from the table of nodes, so the nodes' column speed is "
                "only a label; to use it, give --speed MODEL=FACTOR"
            ],
        ),
    ],
)
def test_a_note_says_how_a_model_or_a_column_is_understood(nodes, options, notes):
    found = noted([job("a", 10)], nodes=nodes, **options).notes
    assert [line for line in found if ("--speed" in line or "--price" in line) and "at speed 1" not in line] == notes


def test_among_rows_with_as_many_matches_one_that_names_the_model_wins():
    speeds = [("model", "app", "speed"), ("", "bert", 4), ("A100", "", 2)]
    assert times(play([job("a", 100, app="bert")], MIXED[:1], speed=speeds)) == {"a": 50}


def test_each_row_of_speeds_that_matches_no_job_is_named():
    speeds = [("model", "app", "user", "speed"), ("A100", "bert", "", 2), ("A100", "brt", "", 3), ("", "gpt", "ann", 4)]
    jobs = [job("a", 10, app="bert", user="ann"), job("b", 10, app="gpt", user="bob")]
    (warning,) = play(jobs, MIXED[:1], speed=speeds).summary["warnings"]
    assert "matches the row for app=brt, the row for app=gpt and user=ann;" in warning
