"""The two promises: programs written for a release still run, and what it stored still opens. See README.md."""

import json
import logging
import runpy
import shutil
import subprocess
import sys
from collections import defaultdict
from functools import partial
from pathlib import Path

import pytest

from gangsched import Engine, InputError
from gangsched.host import warning_log
from tests.budget import in_ci
from tests.conformance.answers import look_up
from tests.grove_manifests import nodes
from tests.scheduler.cli.command import gangsched

HERE = Path(__file__).parent
SHARED = HERE / "shared"
BENCH, BUILDER = HERE / "0.1.0-early/conform-and-bench", HERE / "0.1.0/builder-link"
QUICK = sorted({file.parent for file in HERE.glob("*/*/case.json")} - {BENCH, BUILDER})

pytestmark = pytest.mark.filterwarnings("ignore::gangsched_framework.errors.GangschedWarning")


def cases_with(key):
    folders = [folder for folder in QUICK if key in json.loads((folder / "case.json").read_bytes())]
    return pytest.mark.parametrize("case", folders, ids=lambda f: f"{f.parent.name}/{f.name}", indirect=True)


@pytest.fixture(autouse=True)
def tables_are_replayed_both_ways():
    """Switches off the fixture of this name: a released program sees the product as it is installed."""


@pytest.fixture
def case(request, tmp_path, monkeypatch):
    """The content of a case.json. The current folder is a copy of the case, because the programs write files.

    The shared modules are copied too, and not put on ``sys.path``, because commands and workers load some by file name.
    """
    monkeypatch.chdir(shutil.copytree(request.param, tmp_path / "case"))
    content = json.loads(Path("case.json").read_bytes())
    for module in content.get("shared", []):
        shutil.copy(SHARED / module, Path.cwd())
    return content


def run_here(run_elsewhere, command, **options):
    """``subprocess.run``, but a gangsched command runs in this process, which saves a second each time."""
    words = [Path(word).name for word in command]
    if "gangsched" not in words:  # a library's own call, such as matplotlib's search for fonts
        return run_elsewhere(command, **options)
    result = gangsched(*command[words.index("gangsched") + 1 :], stdin=options.get("input"))
    output = (result.stdout, result.stderr) if options.get("text") else (result.stdout_bytes, result.stderr_bytes)
    done = subprocess.CompletedProcess(command, result.exit_code, *output)
    if options.get("check"):
        done.check_returncode()
    return done


def run_program(case, monkeypatch):
    monkeypatch.syspath_prepend(Path.cwd())
    monkeypatch.delenv("PYTEST_XDIST_WORKER", raising=False)  # else a program's own pytest would time no benchmark
    monkeypatch.setattr(subprocess, "run", partial(run_here, subprocess.run))
    logger = logging.getLogger("gangsched")  # a program may silence it, or add a handler
    level = logger.level
    warning_log._logged_as.cache_clear()  # a process logs each text once, and another program may have had the same
    monkeypatch.setattr(logger, "handlers", list(logger.handlers))
    try:
        runpy.run_path(str(Path.cwd() / case["python"]), run_name="__main__")
    finally:
        logger.setLevel(level)
        for module in Path().glob("*.py"):  # other cases have modules of the same names
            sys.modules.pop(module.stem, None)


@pytest.mark.quick(
    without=[
        *("0.1.0/replay-compare-sweep", "0.4.0/decisions", "0.5.0/fleet-and-maintenance"),
        *("0.7.0/fixture", "0.8.0/fixture", "0.9.0/delay", "1.0.0/fixture", "1.1.0/benchmarks"),
        *("0.1.0/policy-presets", "0.1.0/supplied-plugins", "0.1.0/why-and-whatif", "0.2.0/presets-and-tables"),
        *("0.3.0/studies", "0.5.0/goals-and-markdown", "0.6.0/lost-work", "0.6.0/queue-check", "0.7.0/event-forms"),
        *("0.8.0/turns-and-reclaim", "0.9.0/grove-and-dynamo", "1.0.0/ages", "1.0.0/changes-at-a-time"),
        *("1.3.0/later-waits", "1.3.0/plugins", "1.3.0/sweep-cache", "1.4.0/job-order", "1.4.0/sweep-cache"),
        *("1.5.0/sweep-cache", "1.6.0/sweep-cache", "1.7.0/sweep-cache", "1.8.0/sweep-cache", "1.9.0/sweep-cache"),
        *("1.10.0/sweep-cache", "1.11.0/sweep-cache", "1.12.0/sweep-cache", "1.13.0/sweep-cache"),
        *("1.14.0/sweep-cache", "1.14.0/builder-link", "2.0.0/sweep-cache", "2.0.0/builder-link"),
        *(f"1.{minor}.0/checkpoints" for minor in range(2, 14)),
    ],
    every=2,
)
@cases_with("python")
def test_a_program_of_a_release_runs(case, monkeypatch):
    if any(Path().glob("stored/*.parquet")):
        pytest.importorskip("pyarrow")  # the extra `parquet`
    run_program(case, monkeypatch)


@pytest.mark.slow
@pytest.mark.parametrize("case", [BENCH], ids=["0.1.0-early"], indirect=True)
def test_the_flags_of_conform_and_bench_work(case, monkeypatch, no_full_collections):
    monkeypatch.setattr("gangsched.cli.bench.ORACLE_WORK", 400)  # the case compares no figure, only the keys
    run_program(case, monkeypatch)


@pytest.mark.slow
@pytest.mark.parametrize("case", [BUILDER], ids=["0.1.0"], indirect=True)
def test_a_link_of_the_builder_opens(case):
    subprocess.run([sys.executable, case["python"]], check=True)  # it starts a server and a browser


def test_no_case_has_its_own_copy_of_a_module():
    places = defaultdict(list)
    for module in HERE.glob("*/*/*.py"):
        places[module.read_bytes()].append(module.relative_to(HERE).as_posix())
    assert [copies for copies in places.values() if len(copies) > 1] == []


@cases_with("args")
def test_a_stored_file_opens(case):
    result = gangsched(*case["args"])
    assert result.exit_code in case.get("exit", [0]), result.stderr
    answer = json.loads(result.stdout)
    assert {path: look_up(answer, path) for path in case["json"]} == case["json"]
    said = (result.stdout + result.stderr).lower()
    assert [words for words in case.get("contains", []) if words not in said] == []
    assert [words for words in case.get("lacks", []) if words in said] == []


def scaled_up(value):
    """The manifest with one more in each ``replicas`` that no partition depends on."""
    if isinstance(value, dict) and "partitionPolicy" not in value:
        return {key: item + 1 if key == "replicas" else scaled_up(item) for key, item in value.items()}
    return list(map(scaled_up, value)) if isinstance(value, list) else value


CHECKPOINTS = sorted(HERE.glob("*/*/stored/[A-Z]*.json.gz"))


@pytest.mark.parametrize(
    "file",
    [file if file.name.startswith(("HeldByGrove", "Workloads")) else in_ci(file) for file in CHECKPOINTS],
    ids=lambda file: f"{file.parts[-4]}/{file.name}",
)
def test_the_workloads_of_a_checkpoint_can_be_applied_again_and_scaled(file):
    try:
        untouched = Engine.load(file)
    except InputError as error:
        if "plugins=" in str(error):
            pytest.skip("only the case's own program has its plugins")
        raise
    manifests = [each.manifest for each in untouched.api_server.workloads.applied.values() if each.manifest]
    same, scaled = untouched.fork(), untouched.fork()
    same.apply(manifests)
    scaled.apply(scaled_up(manifests))
    for engine in (untouched, same, scaled):
        engine.apply(nodes(0, 0, 24))
        engine.run_until(engine.now + 20 * 10**9)
    assert same.bindings == untouched.bindings
    if file == HERE / "2.0.0/checkpoints/stored/Kueue.json.gz":  # each job now needs 12 GPUs of a quota of 8
        assert (len(scaled.cluster.pods), scaled.bindings) == (6, {})
    else:
        assert len(scaled.bindings) >= len(untouched.bindings)
    if any(each["kind"] in ("PodCliqueSet", "DynamoGraphDeployment") for each in manifests):
        assert len(untouched.bindings) < len(scaled.bindings) == len(scaled.cluster.pods)
