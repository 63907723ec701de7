"""What people share holds no credential from a table's columns or a plugin's error, and --keep brings a value back."""

import csv
import json
import shlex
from pathlib import Path

import pytest

from gangsched import GangschedError, compare, replay_trace, sweep
from gangsched.redaction.cells import without_quoted_cells
from gangsched_framework.api import unresolvable
from tests.scheduler.cli.command import gangsched

KEY = "madeUp0Key4711"
HASH = "4f2a9c0e" * 5


@pytest.fixture(autouse=True)
def in_own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def table():
    """On one node, the jobs of the second key wait for 0 and 200 s, and that of the first for 100 s."""
    rows = [
        dict(name=f"curl -u ci:{KEY}", submit=0, duration=100, gpus=gpus, api_key=f"{KEY}{number}", commit=HASH)
        | dict(repo=f"https://ci:{KEY}@git.example.com/a.git")
        for number, gpus in ((2, 8), (1, 8), (2, 8), (3, 16))
    ]
    with open("jobs.csv", "w", newline="") as file:
        writer = csv.DictWriter(file, list(rows[0]))
        writer.writeheader()
        writer.writerows(rows)
    return "jobs.csv"


def files_with_key(folder):
    files = [file for file in Path(folder).rglob("*") if file.is_file()]
    assert files
    return [file.name for file in files if KEY.lower() in file.read_text(encoding="utf-8").lower()]


def rows_of(file):
    return list(csv.DictReader(Path(file).read_text().splitlines()))


@pytest.mark.parametrize("full_engine", [False, True])
def test_a_run_folder_has_no_credential_but_a_plugin_and_the_result_do(full_engine):
    class ByKey:
        def sort_key(self, job):
            return job.columns["api_key"] != f"{KEY}1", job.arrival

    replay = replay_trace(table(), "1x8gpu", plugins=[ByKey], out="run", full_engine=full_engine, quiet=True)
    assert [job["wait"] for job in replay.whole_jobs] == [100, 0, 200, None]
    assert replay.whole_jobs[0]["api_key"] == f"{KEY}2"
    assert files_with_key("run") == []
    for rows in map(rows_of, ("run/groups.csv", "run/whole_jobs.csv")):
        assert [row["api_key"] for row in rows] == ["[dropped 2]", "[dropped]", "[dropped 2]", "[dropped 3]"]
        assert {(row["repo"], row["commit"]) for row in rows} == {("[dropped]", HASH)}


def annotated_pod():
    metadata = {"name": "p", "annotations": {"column.gangsched.dev/hf_token": KEY, "gangsched.dev/duration": "1m"}}
    spec = {"containers": [{"name": "main", "image": "train"}]}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}
    return [{"gangsched_trace": 1}, {"t": 0, "add": pod}]


def test_an_annotation_is_a_column_too():
    replay_trace(annotated_pod(), "1x8gpu", out="run", quiet=True)
    assert files_with_key("run") == []
    assert rows_of("run/whole_jobs.csv")[0]["hf_token"] == "[dropped]"


def test_a_skipped_row_is_quoted_without_its_credential():
    Path("jobs.csv").write_text(f"submit,duration,gpus\n0,60,8\n0,--token={KEY},8\n")
    replay_trace("jobs.csv", "1x8gpu", out="run", lenient=True, quiet=True)
    assert files_with_key("run") == []
    assert "--token=[dropped]" in Path("run/summary.json").read_text()


def test_a_comparison_matches_the_values_of_a_folder_with_those_of_a_replay():
    replay_trace(table(), "1x8gpu", policy="fifo", out="run", quiet=True)
    compared = compare("jobs.csv", "1x8gpu", policies=["fifo"], runs=["run"], by="api_key", quiet=True)
    longest = [(row["value"], row["wait_max"]) for row in compared.by if row["value"] != "[dropped 3]"]
    assert longest == [("[dropped 2]", 200)] * 2 + [("[dropped]", 100)] * 2


def test_a_comparison_repeats_no_credential_from_the_warnings_of_a_summary():
    replay_trace(table(), "1x8gpu", policy="fifo", out="run", quiet=True)
    file = Path("run/summary.json")
    file.write_text(json.dumps(json.loads(file.read_text()) | {"warnings": [f"no node fits train --token={KEY}"]}))
    compared = compare("jobs.csv", "1x8gpu", policies=["sjf"], runs=["run"], quiet=True)
    assert "no node fits train --token=[dropped]" in compared.warnings


def test_a_name_with_a_credential_goes_whole_from_the_jobs_that_did_not_start():
    Path("jobs.csv").write_text(f"name,submit,duration,gpus\nok,0,60,8\ntrain --token=abcd1234 --wandb {KEY},0,60,16\n")
    compared = compare("jobs.csv", "1x8gpu", policies=["fifo", "sjf"], processes=1, quiet=True)
    assert compared.warnings[0].startswith("1 of 2 jobs did not start ([dropped])")


@pytest.mark.slow
@pytest.mark.usefixtures("sweeps_without_workers")
@pytest.mark.parametrize("command", ["compare", "sweep"])
def test_no_report_or_output_has_a_credential(command):
    options = ["--policy=fifo", "--policy=sjf", "--by=api_key", "--require=wait_max<=150s", "--processes=1"]
    result = gangsched(command, table(), "--nodes=1x8gpu", *options, "--report=out/report.html", "-ojson")
    assert result.exit_code == 1, result.stderr
    assert "[dropped 2]" in result.stdout
    assert (KEY in result.stdout, files_with_key("out")) == (False, [])


@pytest.mark.usefixtures("sweeps_without_workers")
@pytest.mark.parametrize("by, reused", [("commit", 1), ("api_key", 0)])
def test_a_sweep_caches_no_credential(by, reused):
    for _ in range(2):
        swept = sweep(table(), "1x8gpu", policies="fifo", by=by, require="wait_max<=150s", cache="cache", quiet=True)
    assert swept.reused == reused
    assert KEY not in json.dumps(swept.settings) + "".join(file.read_text() for file in Path("cache").iterdir())


@pytest.mark.parametrize("trace", [table, annotated_pod])
def test_a_status_that_quotes_a_cell_reaches_no_run_folder(trace):
    class Refuses:
        def filter(self, state, pod, node):
            cells = (text for key, text in pod.annotations.items() if key.endswith(("api_key", "hf_token")))
            return unresolvable(f"{next(cells)} has no budget")

    replay_trace(trace(), "1x8gpu", policy="fifo", plugins=[Refuses], out="run", quiet=True)
    assert files_with_key("run") == []
    assert "[dropped] has no budget" in rows_of("run/whole_jobs.csv")[0]["why"]


QUOTES_CELLS = """
class Quotes:
    def filter(self, state, pod, node):
        raise OSError(f"refused {sorted(pod.annotations.values())}")
"""


@pytest.mark.parametrize("trace", [table, annotated_pod])
def test_the_error_of_a_swept_run_quotes_no_cell(trace):
    Path("quotes.py").write_text(QUOTES_CELLS)
    (run,) = sweep(trace(), "1x8gpu", policies="fifo", plugins=["quotes.py:Quotes"], quiet=True).runs
    assert ("[dropped]" in run["error"], KEY in run["error"]) == (True, False)


@pytest.mark.parametrize("options", [[], ["--full-engine", "--report=report.html"]])
def test_the_error_of_a_replay_quotes_no_cell(options):
    Path("parses.py").write_text("class Parses:\n  def sort_key(self, job): return int(job.columns['api_key'])")
    result = gangsched("replay", table(), "--nodes=1x8gpu", "--plugin=parses.py:Parses", *options)
    assert (result.exit_code, KEY in result.stderr) == (2, False)
    assert "with base 10: '[dropped]'" in result.stderr


RAISES = """
class Raises:
    def __init__(self, args, handle):
        self.problem = OSError(f"{args['token']} is refused in {args['region']}")
        if args.get("early"):
            raise self.problem

    def filter(self, state, pod, node):
        raise self.problem
"""


@pytest.mark.parametrize(
    "command, exit_code",
    [
        (["run", "-f", "pod.json", "--nodes=1x8gpu"], 2),
        (["replay", "jobs.csv", "--nodes=1x8gpu"], 2),
        (["compare", "jobs.csv", "--nodes=1x8gpu", "--policy=fifo", "--processes=1"], 2),
        (["config", "view", "--plugin-arg=Raises.early=true"], 0),
    ],
)
def test_no_command_prints_the_credential_that_a_plugins_exception_quotes(command, exit_code):
    table()
    Path("pod.json").write_text(json.dumps(annotated_pod()[1]["add"]))
    Path("raises.py").write_text(RAISES)
    profile = {"pluginConfig": [{"name": "Raises", "args": {"token": "swordfish", "region": "north"}}]}
    config = {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "profiles": [profile],
    }
    Path("config.json").write_text(json.dumps(config))
    result = gangsched(*command, "--plugin=raises.py:Raises", "-c", "config.json")
    assert result.exit_code == exit_code
    assert "[dropped] is refused in north" in result.stderr
    assert "swordfish" not in result.stdout + result.stderr
    assert ("token=[dropped]" in result.stdout) == (exit_code == 0)


TAKES_ARGUMENTS = """
class Prices:
    def __init__(self, args, handle):
        pass

    def sort_key(self, job):
        return job.arrival
"""


def with_argument(value=HASH):
    Path("prices.py").write_text(TAKES_ARGUMENTS)
    return ["--plugin=prices.py:Prices", f"--plugin-arg=Prices.account={value}"]


def advised_flags(result):
    """The flags that the notes on stderr name."""
    assert result.exit_code in (0, 1), result.stderr
    notes = [line.partition("if they hold none, replay with ")[2] for line in result.stderr.splitlines()]
    return shlex.split(" ".join(notes))


def test_the_note_of_a_replay_names_the_flags_that_bring_all_values_back():
    command = ["replay", table(), "--nodes=1x8gpu", *with_argument(), "--out=run"]
    flags = advised_flags(gangsched(*command))
    assert flags[1::2] == ["name", "api_key", "repo", "Prices.account"]
    assert [HASH in Path("run", file).read_text() for file in ("run.json", "config.json")] == [False, False]

    assert advised_flags(gangsched(*command, *flags)) == []
    with_marks = [file.name for file in Path("run").iterdir() if "[dropped" in file.read_text()]
    assert with_marks == ["summary.json"]  # a warning names the job with the login, and no message keeps one
    assert [HASH in Path("run", file).read_text() for file in ("run.json", "config.json")] == [True, True]
    assert rows_of("run/whole_jobs.csv")[0]["api_key"] == f"{KEY}2"


@pytest.mark.slow
@pytest.mark.usefixtures("sweeps_without_workers")
@pytest.mark.parametrize(
    "command, values, names",
    [
        (["replay"], HASH, {"Prices.account", "name"}),
        (["compare", "--by=api_key", "-j1"], f"{HASH},{HASH}0", {"Prices.account", "api_key", "name"}),
        (["sweep", "--by=api_key", "--require=wait_max<=150s", "-j1"], HASH, {"Prices.account", "api_key"}),
    ],
)
def test_the_notes_of_a_report_name_the_flags_that_bring_its_values_back(command, values, names):
    command = [*command, table(), "--nodes=1x8gpu", *with_argument(values), "--report=report.html", "-ojson"]
    result = gangsched(*command)
    flags = advised_flags(result)
    assert set(flags[1::2]) == names
    assert HASH not in result.stdout + Path("report.html").read_text(encoding="utf-8")

    result = gangsched(*command, *flags)
    assert advised_flags(result) == []
    assert f"Prices.account={HASH}" in Path("report.html").read_text(encoding="utf-8")
    assert (f"{KEY}2" in result.stdout) == ("api_key" in names)


def test_config_view_shows_an_argument_only_with_keep():
    command = ["config", "view", *with_argument(), "-ojson"]
    assert [HASH in gangsched(*command, *keep).stdout for keep in ([], ["--keep=Prices.*"])] == [False, True]


def jobs_with(column, cells):
    return [{"submit": 0, "duration": 100, "gpus": 8, column: cell} for cell in cells]


def longest_waits(compared):
    return {(row["value"], row["run"]): row["wait_max"] for row in compared.by}


def test_the_marks_of_folders_with_other_jobs_share_no_row():
    for month, models in (("jan", "ab"), ("feb", "bc")):
        jobs = jobs_with("command", [f"train --model {each}" for each in models])
        replay_trace(jobs, "1x8gpu", policy="fifo", out=month, quiet=True)
    notes = []
    compared = compare(runs=["jan", "feb"], by="command", require="wait_max<=1x", on_note=notes.append)
    assert longest_waits(compared) == {
        (f"{mark} in {month}", month): wait
        for month in ("jan", "feb")
        for mark, wait in (("[dropped]", 0), ("[dropped 2]", 100))
    }
    assert notes[-1].endswith("replay with --keep command")


def test_folders_with_other_jobs_share_the_rows_that_all_commands_keep():
    for month, keys in (("jan", "ab"), ("feb", "bc")):
        jobs = jobs_with("api_key", [KEY + each for each in keys])
        replay_trace(jobs, "1x8gpu", policy="fifo", keep="api_key", out=month, quiet=True)
    command = ["compare", "jan", "feb", "--by=api_key", "-ojson"]
    result = gangsched(*command)
    assert KEY not in result.stdout
    rows = json.loads(gangsched(*command, *advised_flags(result)).stdout)["by"]
    assert {row["run"]: row["wait_max"] for row in rows if row["value"] == f"{KEY}b"} == {"jan": 100, "feb": 0}


def test_a_dropped_name_joins_no_other_and_takes_none_with_it():
    jobs = jobs_with("name", [f"train --token={KEY}", "train --lr 0.1"])
    compared = compare(jobs, "1x8gpu", policies=["fifo"], by="name", quiet=True)
    assert longest_waits(compared) == {("[dropped]", "fifo"): 0, ("train --lr 0.1", "fifo"): 100}


@pytest.mark.parametrize("cell", [["train", "--wandb", KEY], {"wandb": KEY}])
def test_a_cell_from_python_need_not_be_text(cell):
    replay_trace(jobs_with("command", [cell]), "1x8gpu", out="run", quiet=True)
    assert files_with_key("run") == []


def test_an_error_loses_a_whole_command_that_begins_like_another():
    class Raises:
        def sort_key(self, job):
            if "wandb" in job.columns["command"]:
                raise OSError(f"cannot price {job.columns['command']} today")
            return 0

    jobs = jobs_with("command", ["train --lr 0.1", "train --lr 0.1 --wandb swordfish"])
    with pytest.raises(GangschedError, match=r"cannot price \[dropped\] today"):
        compare(jobs, "1x8gpu", plugins=[Raises], quiet=True)


@pytest.mark.parametrize("quote", [repr, json.dumps])
def test_a_message_loses_a_cell_that_it_quotes_with_escapes(quote):
    cell = "C:\\jobs\\train.py\n--wandb swordfish"

    assert without_quoted_cells(f"cannot run {quote(cell)}", [("cmd", cell)])[11:].strip("'\"") == "[dropped]"
