"""The guides on event traces, on an operator's tests and on tuning a policy work as printed, in an empty folder."""

import runpy
import shutil
import sys
from pathlib import Path

import pytest
import structlog
from prometheus_client import REGISTRY

from gangsched import Engine, replay_trace
from gangsched_framework.testing import make_node, make_pod
from tests.docs.pages import ROOT, assert_shown, blocks, follow

GENERATOR = "docs/guides/replay.md#generate-a-trace-and-save-it"
EVENTS = "docs/guides/replay.md#replay-an-event-trace"
OPERATOR = "docs/guides/engine-recipes.md#test-an-operator"
TUNING = "docs/guides/studies.md#tune-a-policys-threshold"


@pytest.fixture(autouse=True)
def in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    yield
    sys.modules.pop("trainer", None)
    sys.modules.pop("run_after", None)


def test_an_event_trace_is_written_replayed_and_read(capsys):
    (script,) = blocks(GENERATOR, "python")
    names = {}
    exec(script, names)
    assert len(names["EVENTS"]) == 1 + 9
    (step,) = follow(EVENTS)
    assert_shown(*step)
    for block in blocks(EVENTS, "python"):
        exec(block, names)
    assert capsys.readouterr().out == blocks(EVENTS, "text")[0]


@pytest.mark.parametrize(
    "recipes",
    [["drive-an-engine-from-simpy"], ["hear-of-a-jobs-end", "let-jobs-wait-for-other-jobs"]],
    ids=["simpy", "ends"],
)
def test_a_recipe_prints_what_it_shows(recipes, capsys):
    shutil.copy(ROOT / "examples/run_after.py", ".")
    names = {}
    for recipe in recipes:
        section = f"docs/guides/engine-recipes.md#{recipe}"
        (program,) = blocks(section, "python")
        exec(program, names)
        assert [capsys.readouterr().out] == blocks(section, "text")


def test_the_page_on_controllers_shows_the_example_file():
    (shown,) = blocks("docs/reference/controllers.md#an-example", "python")
    assert (ROOT / "examples/run_after.py").read_text(encoding="utf-8").endswith(shown)


def run_operators_test(name):
    page = runpy.run_path("test_trainer.py")
    page[name](page["engine"].__wrapped__())


@pytest.mark.parametrize("name", ["test_the_job_survives_one_crash_but_not_two", "test_a_drain_uses_no_retry"])
def test_the_operators_tests_pass(name):
    assert list(follow(OPERATOR)) == []
    run_operators_test(name)


def test_the_test_of_a_drain_fails_without_the_failure_policy():
    assert list(follow(OPERATOR)) == []
    lines = Path("trainer.py").read_text().splitlines()
    Path("trainer.py").write_text("\n".join(line for line in lines if "pod_failure_policy=" not in line))
    with pytest.raises(AssertionError):
        run_operators_test("test_a_drain_uses_no_retry")


def test_the_counters_follow_a_preemption():
    engine = Engine(logging=True)
    engine.apply(make_node("n").capacity(gpu=8, pods=110).obj())
    try:
        exec(blocks("docs/guides/engine-recipes.md#logging-and-metrics", "python")[0], {})
        for priority in (0, 1):
            engine.apply(make_pod(f"p{priority}").priority(priority).requests(gpu=8).obj())
            engine.run()
    finally:
        structlog.reset_defaults()
    assert REGISTRY.get_sample_value("pods_bound_total") == 2
    assert REGISTRY.get_sample_value("pods_evicted_total") == 1
    assert REGISTRY.get_sample_value("refusals_total", {"plugin": "NodeResourcesFit"}) == 1


def test_a_job_is_evicted_when_it_crosses_the_threshold():
    Path("tiresias.py").write_text(blocks(TUNING, "python")[0], encoding="utf-8")
    Path("jobs.csv").write_text(blocks(TUNING, "csv")[0], encoding="utf-8")
    options = {"policy": "fifo", "evicted": "resume", "plugins": ["tiresias.py:Tiresias"], "quiet": True}
    replay = replay_trace("jobs.csv", "1x8gpu", plugin_args="Tiresias.threshold=14400", **options)
    starts = {job["name"]: job["placed"] / 60 for job in replay.jobs}
    assert starts == {"pretrain": 0, "finetune": 30, "debug": 60, "eval": 180}  # 14,400 GPU-seconds are 30 minutes


@pytest.mark.slow
def test_the_threshold_is_swept():
    for step in follow(TUNING):
        assert_shown(*step)
