"""One options value, or its keywords, through replay_trace, compare and sweep."""

import inspect
import pickle
import sys
from datetime import timedelta
from typing import get_type_hints

import pytest

from gangsched import GangschedError, compare, replay_trace, sweep
from gangsched.replay.options import ReplayKeywords, ReplayOptions


@pytest.fixture
def jobs(tmp_path):
    (tmp_path / "jobs.csv").write_text("submit,duration,gpus\n0,100,8\n1,500,8\n2,10,8\n")
    return str(tmp_path / "jobs.csv")


def test_the_keywords_have_the_types_of_the_fields():
    fields = get_type_hints(ReplayOptions)
    del fields["trace"], fields["nodes"]
    assert get_type_hints(ReplayKeywords) == fields
    assert inspect.signature(compare).parameters["load"].default == 1


@pytest.mark.parametrize("as_value", [False, True])
def test_all_three_functions_run_the_policy_and_the_time_given(jobs, as_value):
    given = {"nodes": "1x8gpu", "policy": "sjf", "until": timedelta(seconds=105)}
    given = {"options": pickle.loads(pickle.dumps(ReplayOptions(**given)))} if as_value else given
    replay = replay_trace(jobs, **given)
    assert [job["placed"] for job in replay.jobs] == [0, None, 100]
    (compared,), (swept,) = compare(jobs, **given).table, sweep(jobs, **given).runs
    assert compared["run"] == swept["policy"] == "sjf"
    assert compared["decisions_hash"] == swept["decisions_hash"] == replay.summary["decisions_hash"]


def test_keywords_and_policies_override_the_value(jobs):
    options = ReplayOptions(trace=jobs, nodes="1x8gpu", policy="sjf")
    assert replay_trace(options=options, policy="fifo").jobs[2]["placed"] == 600
    runs = compare(options=options, policies={"a": {}, "b": ReplayOptions(policy="fifo")}).runs
    assert [run.jobs[2]["placed"] for run in runs] == [100, 600]


@pytest.mark.parametrize(
    ("call", "meant"),
    [
        (lambda: replay_trace("x", node="1x8gpu"), "nodes"),
        (lambda: ReplayOptions(polcy="sjf"), "policy"),
        (lambda: compare("x", proceses=2), "processes"),
        (lambda: compare("x", policies={"a": {"plugin": []}}), "plugins"),
        (lambda: sweep("x", untill=5), "until"),
    ],
)
def test_a_misspelt_keyword_gets_a_suggestion(call, meant):
    with pytest.raises(GangschedError, match=rf"did you mean {meant}\?") as caught:
        call()
    assert isinstance(caught.value, TypeError)


@pytest.mark.parametrize("function", [replay_trace, compare, sweep])
def test_notes_go_to_the_callback_in_place_of_stderr(jobs, function, capfd):
    notes = []
    function(jobs, "1x8gpu", on_note=notes.append)
    assert f"{jobs}: 3 jobs, format table" in notes
    assert not capfd.readouterr().err


def test_compare_leaves_stderr_alone(jobs):
    streams = []
    compare(jobs, "1x8gpu", on_start=lambda _: streams.append(sys.stderr))
    assert streams == [sys.stderr]


class NewestFirstAtFirst:
    def __init__(self, calls):
        self.calls = calls

    def sort_key(self, job):
        self.calls -= 1
        return -job.arrival if self.calls > 0 else job.arrival


def test_each_run_gets_its_own_copy_of_a_plugin_instance(jobs, tmp_path):
    agent = NewestFirstAtFirst(7)
    policies = {"a": {"plugins": [agent]}, "b": {"plugins": [agent]}, "c": {"plugins": [NewestFirstAtFirst(0)]}}
    given = {"nodes": "1x8gpu", "policy": "fifo", "policies": policies}
    for rows in (compare(jobs, **given).table, sweep(jobs, cache=tmp_path / "cache", **given).runs):
        assert [row["wait_max"] for row in rows] == [109, 109, 598]
    assert agent.calls == 7
    assert not list((tmp_path / "cache").iterdir())
