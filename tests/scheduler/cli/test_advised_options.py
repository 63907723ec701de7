"""A command accepts the option that it advises, and the option has the promised effect."""

import json
import re
import shlex
from pathlib import Path

import pytest

from gangsched import compare, replay_trace, sweep
from gangsched_framework.testing import make_queue
from tests.grove_manifests import pod
from tests.scheduler.cli.command import gangsched, gangsched_json

DAY = 86400
NODES = ("--nodes", "1x8gpu")
COMPARE = ("compare", "jobs.csv", *NODES, "--policy", "fifo", "--policy", "sjf", "-j", "1")
SWEEP = ("sweep", "jobs.csv", "--no-cache", "-j", "1")
BENCH = ("bench", "GangScheduling/4Nodes_2x2", "--rounds", "1")


@pytest.fixture(autouse=True)
def in_own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def write(name, *lines):
    Path(name).write_text("\n".join(lines) + "\n", encoding="utf-8")


def write_days(count):
    """On each day, short jobs arrive behind a long one."""
    day = [(0, 600), (10, 18000), *((20 + index, 300) for index in range(8))]
    write("jobs.csv", "submit,duration,gpus", *(f"{n * DAY + at},{took}s,8" for n in range(count) for at, took in day))


def said(*args):
    result = gangsched(*args)
    return " ".join((result.stderr + result.stdout).split())


def advised(pattern, *args):
    return shlex.split(re.search(pattern, said(*args))[0])


@pytest.mark.parametrize("given", ["queue=user", "duration=Run Time"])
def test_compare_takes_the_advised_unit_beside_the_columns_that_it_has(given):
    write("jobs.csv", "submit,Run Time,gpus,user", "0,30,8,a", "6000,20,8,b", "9000,40,8,a")
    command = (*COMPARE, "--columns", given)
    result = gangsched_json(*command, *advised("--columns '.*?'", *command))
    assert re.search(r'"completion_mean": 1800\b', json.dumps(result))


@pytest.mark.parametrize("values", [("queue=a", "queue=b"), ("duration=a:h", "duration=a:min")])
def test_compare_refuses_two_values_for_a_field(values):
    assert "may be given once" in said(*COMPARE, "--columns", values[0], "--columns", values[1])


def test_an_error_quotes_the_column_that_it_advises():
    write("jobs.csv", "Submit Time,duration,gpus", "45000,1h,8", "45001,1h,8")
    command = ("replay", "jobs.csv", *NODES)
    assert gangsched_json(*command, *advised("--columns '.*?'", *command))["end_seconds"] == DAY + 3600


@pytest.mark.parametrize("days", [3, 14, 15])
def test_a_seed_keeps_the_waits_of_equal_days_and_needs_no_advice(days):
    write_days(days)
    command = ("replay", "jobs.csv", *NODES, "--policy", "fifo")
    assert "--resample" not in said(*command, "--seed", "1")
    assert gangsched_json(*command, "--seed", "1")["queued_seconds"] == gangsched_json(*command)["queued_seconds"]


def test_one_day_gets_no_advice_that_needs_more():
    write_days(1)
    assert "--resample" not in said("replay", "jobs.csv", *NODES, "--seed", "1")
    assert "That holds for this one replay." in said(*SWEEP, "--nodes", "1..2x8gpu", "--require", "queued_p90<=9h")
    assert "compare a trace of at least 3 whole days" in said(*COMPARE)


def test_the_advised_seeds_make_a_gain_clear():
    write_days(4)
    assert "sjf clearly cuts" in said(*COMPARE, *advised(r"--seeds \d+", *COMPARE))


@pytest.mark.parametrize(("policies", "verb"), [(["fifo", "sjf"], "cuts"), (["sjf", "fifo"], "raises")])
def test_seeds_leave_a_short_trace_its_verdict(policies, verb):
    write_days(1)
    finding = compare("jobs.csv", "1x8gpu", policies=policies, seeds=2, processes=1, quiet=True).finding
    assert finding["winner"] is None
    assert (
        finding["sentences"][0]
        == f"{policies[1]} {verb} the mean time queued against {policies[0]} in this short trace."
    )


def test_seeds_do_not_hide_who_pays_for_a_gain_in_a_short_trace():
    write("jobs.csv", "submit,duration,gpus,queue", "0,10m,8,a", "10,5h,8,b", *["20,5m,8,a"] * 8)
    price = re.search(r", but .*?\.", said(*COMPARE))[0]
    assert f"in this short trace{price}" in said(*COMPARE, "--seeds", "2")


@pytest.mark.parametrize("verb", ["run", "why"])
def test_a_command_without_the_option_retry_takes_a_backfill_plugin(verb):
    write("pod.json", json.dumps(pod("web", 1)))
    result = gangsched(verb, "-f", "pod.json", *NODES, "--plugin", "EasyBackfill")
    assert (result.exit_code, result.stderr) == (0, "")


def test_bench_advises_only_what_it_takes():
    command = (*BENCH, "--plugin", "Reclaim")
    assert gangsched_json(*command, "--plugin", *advised(r"\w+(?= or HDRF)", *command))[0]["pods"] == 4
    assert "bench cannot, but the pytest fixture" in said(*BENCH, "--plugin", "EasyBackfill")


def test_the_advised_file_lists_a_lone_pod():
    write("jobs.csv", "submit,duration,gpus", "0,1h,8")
    command = (
        "replay",
        "jobs.csv",
        *NODES,
        "--feature-gates",
        "GenericWorkload=false,CompositePodGroup=false,TopologyAwareWorkloadScheduling=false",
    )
    file = re.search(r"--out lists the jobs in (\S+)", said(*command, "--why", "other", "--out", "run"))[1]
    name = Path("run", file).read_text(encoding="utf-8").splitlines()[1].split(",")[0]
    result = gangsched(*command, "--why", name)
    assert (result.exit_code, "no job" in result.stderr) == (0, False)


@pytest.mark.usefixtures("sweeps_without_workers")
def test_a_sweeps_seeds_shuffle_tied_nodes_under_a_slowdown():
    write("jobs.csv", "submit,duration,gpus", "0,60s,16")
    result = gangsched_json(*SWEEP, "--nodes", "4x8gpu,rack=2", "--slowdown", "rack=2", "--seeds", "8")
    assert {round(run["completion_mean"] / 60) for run in result["runs"]} == {1, 2}  # in one rack, and in two
    assert not [text for text in result["warnings"] if "ties" in text]


@pytest.mark.usefixtures("sweeps_without_workers")
def test_a_sweeps_warning_is_early_and_names_its_runs_with_and_without_the_cache():
    write("jobs.csv", "submit,duration,gpus,queue", "0,1h,4,a", "0,1h,4,b")
    options = {"queues": [make_queue("a").guarantee(gpu=4).obj()], "cache": "cache", "processes": 1}
    for _ in range(2):
        notes = []
        result = sweep("jobs.csv", "1x8gpu", policies=["drf", "proportion", "hdrf"], on_note=notes.append, **options)
        ((warning, runs),) = (text.split(" (under ") for text in result.warnings)
        assert runs == "drf; hdrf)"
        first, *progress = (note for note in notes if note.startswith(("warning", "[")))
        assert (first, len(progress)) == (f"warning: {warning} (first under drf)", 3 - result.reused)
        assert f"under drf, hdrf: {warning}" in result.not_judged


@pytest.mark.parametrize("policy", ["proportion", "volcano"])
@pytest.mark.parametrize("names", [["ml_vision"] * 3, ["ml-vision", "ML-Vision", "ML-Vision"]])
def test_the_advised_spelling_puts_a_tables_jobs_under_their_queues_limit(names, policy):
    def replay(queues):
        rows = [{"submit": 0, "duration": 600, "gpus": 4, "queue": name} for name in (*queues, "speech")]
        limited = make_queue("ml-vision").capability(gpu=4).obj()
        summary = replay_trace(rows, "2x8gpu", queues=[limited], policy=policy, quiet=True).summary
        return summary["end_seconds"] // 600, re.findall(r'change "(.*?)" to "(.*?)"', str(summary.get("warnings")))

    turns, ((old, new),) = replay(names)
    assert turns == 1
    assert replay(name.replace(old, new) for name in names) == (3, [])


@pytest.mark.parametrize("priorities", [(5, 0), (0, 5)])
def test_the_warning_about_priorities_uses_the_tables_name(priorities):
    write("jobs.csv", "name,submit,duration,gpus,priority", *(f"bert-{each},0,1h,8,{each}" for each in priorities))
    profile = {"plugins": {"queueSort": {"enabled": [{"name": "DRF"}], "disabled": [{"name": "*"}]}}}
    config = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
    write("config.json", json.dumps(config | {"profiles": [profile]}))
    assert "job bert-5: its priority" in said("replay", "jobs.csv", *NODES, "--config", "config.json")
