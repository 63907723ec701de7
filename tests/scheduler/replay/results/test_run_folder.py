"""A run folder holds the earlier run or the new one, whole."""

import csv
import errno
import io
import itertools
import json
import os
import shutil
import signal
import sys
from hashlib import sha256
from pathlib import Path

import pytest

from gangsched import GangschedError, compare, replay_trace
from gangsched.replay.results import folder
from tests.scheduler.cli.command import gangsched


def run(out, name="old", **options):
    replay_trace([{"name": name, "submit": 0, "duration": len(name), "gpus": 1}], "1x8gpu", out=out, **options)


def contents(path):
    return {str(file.relative_to(path)): file.is_file() and file.read_bytes() for file in path.rglob("*")}


@pytest.fixture(params=["exchange", "no exchange", "working directory"])
def out(request, tmp_path, monkeypatch):
    """A folder with an earlier run, for each way of replacing it."""
    run(tmp_path / "out", queues=[])
    if request.param == "no exchange":
        monkeypatch.setattr(folder, "_exchange", lambda *_: False)
    elif request.param == "working directory":
        monkeypatch.chdir(tmp_path / "out")
    return tmp_path / "out"


def test_a_new_run_replaces_the_old_one_and_keeps_other_files(out, tmp_path):
    (out / "plots").mkdir()
    (out / "plots" / "pods.csv").write_text("mine")
    run(out, "newer")
    run(tmp_path / "fresh", "newer")
    assert contents(out) == contents(tmp_path / "fresh") | {"plots": False, "plots/pods.csv": b"mine"}
    assert sorted(os.listdir(tmp_path)) == ["fresh", "out"]
    assert os.listdir()


WITH_ALL_TABLES = {"queues": [], "causes": True, "price": {"cpu": 1, "A": 2}}
TABLES = ("queues", "causes", "costs")


def run_with_all_tables(out):
    rows = [{"submit": at, "duration": 100, "gpus": 8, "queue": queue} for at, queue in enumerate("aab")]
    replay_trace(rows, "1x8gpu,model=A", policy="drf", out=out, quiet=True, **WITH_ALL_TABLES)


def test_a_users_table_stays_and_the_runs_table_gets_a_number(out, tmp_path):
    run(out)  # this run has none of the tables
    mine = {f"{table}.csv": b"mine" for table in TABLES}
    for name, content in mine.items():
        (out / name).write_bytes(content)
    run_with_all_tables(tmp_path / "fresh")
    for _ in range(2):
        run_with_all_tables(out)
        assert mine.items() <= contents(out).items()
        assert sorted(file.name for file in out.glob("*-*")) == sorted(f"{table}-2.csv" for table in TABLES)
    for table in TABLES:
        assert (out / f"{table}-2.csv").read_bytes() == (tmp_path / "fresh" / f"{table}.csv").read_bytes()
    beside_mine, fresh = compare(runs=[out, tmp_path / "fresh"]).runs
    assert beside_mine.metrics == fresh.metrics
    run(out)
    assert (mine.items() <= contents(out).items(), list(out.glob("*-*"))) == (True, [])


def test_the_tables_that_an_old_run_does_not_list_are_replaced(out, tmp_path):
    run_with_all_tables(out)
    record = json.loads((out / "run.json").read_text())
    for table in TABLES:
        del record["tables"][table]
    (out / "run.json").write_text(json.dumps(record))
    run_with_all_tables(out)
    run_with_all_tables(tmp_path / "fresh")
    assert contents(out) == contents(tmp_path / "fresh")


def test_a_users_own_log_of_decisions_makes_no_run_folder(tmp_path):
    for name in ("decisions.jsonl", "config.json", "summary.json"):
        (tmp_path / name).write_text("mine")
    with pytest.raises(GangschedError, match=r"^--out: found a folder with other files"):
        run(tmp_path)
    assert set(contents(tmp_path).values()) == {b"mine"}


@pytest.mark.parametrize("missing", [("run.json", "summary.json"), ("pods.csv", "groups.csv")])
def test_a_run_that_lacks_some_files_is_replaced(out, tmp_path, missing):
    for name in missing:
        (out / name).unlink()
    run(out, "newer", queues=[])
    assert "newer" in (out / "groups.csv").read_text()


def test_a_run_does_not_replace_its_own_trace(out):
    before = contents(out)
    with pytest.raises(GangschedError, match=r"^--out: the new run would replace its own trace .*groups\.csv; choose"):
        replay_trace(out / "groups.csv", "1x8gpu", out=out, quiet=True)
    assert contents(out) == before
    trace = shutil.copyfile(out / "groups.csv", out / "jobs.csv")
    replay_trace(trace, "1x8gpu", out=out, quiet=True)
    assert trace.read_bytes() == before["groups.csv"]


@pytest.mark.parametrize("written", [0, 2, 5])
def test_a_full_disk_leaves_the_old_run(out, tmp_path, monkeypatch, written):
    before, calls = contents(tmp_path), iter(range(9))

    def fsync(_):
        if next(calls) == written:
            raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(os, "fsync", fsync)
    with pytest.raises(GangschedError, match="No space left"):
        run(out, "newer")
    assert contents(tmp_path) == before


def test_a_system_that_cannot_swap_folders_gets_no_links(tmp_path, monkeypatch):
    run(tmp_path / "out")
    (tmp_path / "out" / "notes.txt").write_text("mine")
    monkeypatch.setattr(folder, "_renameat2", lambda: None)
    monkeypatch.setattr(os, "link", lambda *_: pytest.fail("a file was linked"))
    run(tmp_path / "out", "newer")
    assert "newer" in (tmp_path / "out" / "groups.csv").read_text()


def test_the_error_for_a_locked_file_names_it_and_the_folder_with_the_new_run(tmp_path, monkeypatch):
    def replace_as_on_windows(source, target):
        if os.path.basename(target) == "pods.csv":
            raise PermissionError(errno.EACCES, "Access denied", source, None, target)
        os.rename(source, target)

    run(tmp_path / "out")
    run(tmp_path / "fresh", "newer")
    monkeypatch.setattr(folder, "_renameat2", lambda: None)
    monkeypatch.setattr(os, "replace", replace_as_on_windows)
    with pytest.raises(GangschedError, match=r"out/pods\.csv: Access denied; close it") as raised:
        run(tmp_path / "out", "newer")
    assert contents(tmp_path / str(raised.value).partition("new run is in ")[2]) == contents(tmp_path / "fresh")


def test_nothing_changes_on_disk_while_the_trace_plays(out, tmp_path):
    before, seen = contents(tmp_path), []
    run(out, "newer", on_instant=lambda _: seen.append(contents(tmp_path)))
    assert seen[0] == seen[-1] == before


@pytest.mark.parametrize("name, cell", [("=1+1", "'=1+1"), ("@x", "'@x"), ("-2+3", "'-2+3"), ("a\x1bb", "a\\x1bb")])
def test_a_name_stays_text_in_a_spreadsheet(tmp_path, name, cell):
    run(tmp_path, name)
    (row,) = csv.DictReader((tmp_path / "groups.csv").read_text().splitlines())
    assert row["name"] == cell


def run_and_die(out, step):
    """In a child process: SIGKILL before the file operation number ``step`` of publishing."""
    seen = []

    def count(event, _arguments):
        if event == "tempfile.mkdtemp" or (seen and event.startswith(("open", "os.", "ctypes."))):
            seen.append(event)
            if len(seen) == step:
                signal.raise_signal(signal.SIGKILL)

    try:
        sys.addaudithook(count)
        run(out, "newer")
    finally:
        os._exit(0)


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="only Linux swaps two folders in one step")
@pytest.mark.filterwarnings("ignore:.*fork.*:DeprecationWarning")
def test_a_kill_at_any_step_leaves_a_whole_run(tmp_path):
    for name in ("old", "newer"):
        run(tmp_path / name, name)
    whole, left = [contents(tmp_path / "old"), contents(tmp_path / "newer")], []
    for step in itertools.count(1):
        out = shutil.copytree(tmp_path / "old", tmp_path / str(step))
        if not (child := os.fork()):
            run_and_die(out, step)
        if not os.WIFSIGNALED(os.waitpid(child, 0)[1]):
            break
        left.append(whole.index(contents(out)))
    assert left == sorted(left)
    assert set(left) == {0, 1}


def test_run_json_holds_each_option_as_its_flag_takes_it_and_a_hash_of_each_file(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    files = {
        "jobs.csv": "submit,duration,gpus\n0,9,1\n",
        "config.yaml": "{apiVersion: kubescheduler.config.k8s.io/v1, kind: KubeSchedulerConfiguration}",
        "speeds.csv": "model,speed\nB,3\n",
        f"{tmp_path}/mine.py": "class Mine:\n    def score(self, state, pod, node):\n        return 0\n",
    }
    for name, text in files.items():
        (tmp_path / name).write_text(text)
    as_flags = {
        "nodes": ["1x8gpu,model=A"],
        "config": ["config.yaml"],
        "plugins": [f"{tmp_path}/mine.py:Mine"],
        "pool": ["0..1x8gpu,model=B", "0..1x4gpu,model=B"],
        "speed": ["A=2", "speeds.csv"],
        "add_nodes": "1x8gpu,model=A",
    }
    others = {"price": {"A": 1, "B": 2.5}, "slowdown": {"rack": 1.5}, "restart_cost": "1m", "boot": "2m", "until": 3}
    replay_trace("jobs.csv", out="run", format="auto", feature_gates={"GenericWorkload": True}, **as_flags, **others)
    stored = json.loads((tmp_path / "run" / "run.json").read_text())
    assert stored["options"] == as_flags | {
        **dict.fromkeys(("queues", "format", "columns", "policy", "retry")),
        "trace": "jobs.csv",
        "pod_per_gpu": False,
        "lenient": False,
        "load": 1,
        "operator_gangs": "auto",
        "price": "A=1,B=2.5",
        "slowdown": "rack=1.5",
        "restart_cost": 60,
        "boot": 120,
        "evicted": "resume",
        "until_nanoseconds": 3 * 10**9,
        "grace_nanoseconds": 0,
        "feature_gates": "GenericWorkload=true",
        "group_scheduling": "",
    }
    assert stored["inputs"] == [
        {"path": name, "sha256": sha256(text.encode()).hexdigest()} for name, text in files.items()
    ]


@pytest.mark.parametrize("fault", ["no hard links", "mount point", "read-only parent"])
def test_a_folder_that_cannot_be_swapped_gets_the_new_run_file_by_file(tmp_path, monkeypatch, fault):
    def refuse(*_):
        raise OSError(errno.EPERM, "Operation not permitted")

    monkeypatch.setattr(os, "fsync", lambda _: None)
    out = tmp_path / "out"
    run(out, policy="fifo")
    (out / "notes.txt").write_text("mine")
    before = out.stat().st_ino
    faults = {
        "no hard links": (os, "link", refuse),
        "mount point": (os.path, "ismount", lambda _: True),
        "read-only parent": (os, "access", lambda *_: False),
    }
    monkeypatch.setattr(*faults[fault])
    run(out, "newer", policy="fifo")
    assert (out.stat().st_ino, (out / "notes.txt").read_text()) == (before, "mine")
    assert "newer" in (out / "groups.csv").read_text()


def test_a_link_in_a_folder_stays_a_link(tmp_path, monkeypatch):
    monkeypatch.setattr(os, "fsync", lambda _: None)
    run(out := tmp_path / "out", policy="fifo")
    (out / "latest").symlink_to("plots")
    (out / "plots").mkdir()
    run(out, "newer", policy="fifo")
    assert (out / "latest").is_symlink()


def test_a_folder_whose_replacement_is_interrupted_does_not_look_finished(tmp_path, monkeypatch):
    def refuse(*_):
        raise OSError(errno.EIO, "Input/output error")

    monkeypatch.setattr(os, "fsync", lambda _: None)
    run(tmp_path, policy="fifo")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(Path, "replace", refuse)
    with pytest.raises(GangschedError, match="Input/output error"):
        run(tmp_path, "newer", policy="fifo")
    assert not {"run.json", "summary.json"} & set(os.listdir())
    assert len(list(tmp_path.glob(".gangsched-*/run/run.json"))) == 1


HARMLESS = ["-9", "-0.5", "-1e-05", "a\xa0b", "a\u3000b", "a\u200cb", "a\u200db"]
FORMULAS = ["-2+3", "-1e3*A1", "-inf", "-\u0663", "+1", "=1", "\xa0=1"]


@pytest.mark.parametrize(
    "text, cell",
    [
        *((text, text) for text in HARMLESS),
        *((text, f"'{text}") for text in FORMULAS),
        ("-1\n", "'-1\\n"),
        ("a\xa0\x1b\u202e\u2028", "a\xa0\\x1b\\u202e\\u2028"),
    ],
)
def test_only_formulas_and_control_characters_are_escaped(text, cell):
    stream = io.StringIO()
    folder.write_csv(stream, ["name"], [{"name": text}])
    assert stream.getvalue() == f"name\n{cell}\n"


def test_a_disk_that_fills_up_during_the_replay_is_reported_with_the_folder(tmp_path, monkeypatch):
    class Full(io.StringIO):
        def write(self, text):
            raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(folder.tempfile, "TemporaryFile", lambda *_, **__: Full())
    monkeypatch.chdir(tmp_path)
    with pytest.raises(OSError, match="No space left") as raised:
        run("monday")
    assert raised.value.filename == "monday"
    monkeypatch.setattr(sys.modules["gangsched.cli.main"], "_give_up_stdout", lambda: None)  # it needs a real stdout
    Path("jobs.csv").write_text("submit,duration,gpus\n0,1,1\n")
    answer = gangsched("replay", "jobs.csv", "--nodes", "1x8gpu", "--out", "monday")
    assert (answer.exit_code, answer.stderr.splitlines()[-1]) == (2, "gangsched: monday: No space left on device")
