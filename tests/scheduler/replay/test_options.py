"""One options value, or its keywords, through replay_trace, compare and sweep."""

import inspect
import pickle
import re
import shlex
import sys
from datetime import timedelta
from typing import get_type_hints

import pytest

from gangsched import GangschedError, compare, replay_trace, sweep
from gangsched.experiments.report.page import replay_command
from gangsched.experiments.run import read_run
from gangsched.replay.options import FILES, ReplayKeywords, ReplayOptions
from tests.scheduler.cli.command import gangsched_json


@pytest.fixture
def jobs(tmp_path):
    (tmp_path / "jobs.csv").write_text("submit,duration,gpus\n0,100,8\n1,500,8\n2,10,8\n")
    return str(tmp_path / "jobs.csv")


def test_the_keywords_have_the_types_of_the_fields():
    fields = get_type_hints(ReplayOptions)
    del fields["trace"], fields["nodes"]
    assert get_type_hints(ReplayKeywords) == fields
    assert inspect.signature(compare).parameters["load"].default == 1


def test_every_option_that_reads_a_file_is_hashed():
    paths = {name for name, hint in get_type_hints(ReplayOptions).items() if "PathLike" in str(hint)}
    assert paths - {"out", "plugins"} == set(FILES)  # plugins are hashed with the files that they import


EXAMPLES = {
    "nodes": "1x8gpu,model=H100",
    "queues": "queues.yaml",
    "pool": "0..1x8gpu,model=H100",
    "add_nodes": "1x8gpu,model=H100",
    "removed_objects": "LocalQueue/team/main",
    "speed": "H100=2",
    "price": "H100=2",
    "boot": "1m",
    "scale_down_after": "2m",
    "format": "table",
    "columns": "gpus=gpus",
    "pod_per_gpu": None,
    "operator_gangs": "never",
    "lenient": None,
    "load": "2",
    "seed": "1",
    "resample": "none",
    "gangs": "flat",
    "topology": "rack",
    "slowdown": "rack=2",
    "failures": "outages.csv",
    "mtbf": "9d",
    "repair": "1m",
    "checkpoint": "1m",
    "policy": "fifo",
    "retry": "backoff",
    "config": "config.yaml",
    "plugins": "GPUSharing",
    "plugin_args": "InterPodAffinity.hardPodAffinityWeight=2",
    "feature_gates": "CompositePodGroup=false",
    "emulated_version": "1.37",
    "group_scheduling": "preCheck=false",
    "until": "1h",
    "at": "1m=queues.yaml",
    "evicted": "resume",
    "restart_cost": "1s",
    "grace": "1s",
    "keep": "command",
}
"""A value for the flag of each option that can change a result. None if the flag takes no value."""
CHANGE_NO_RESULT = {"tracing", "logging", "idle", "check", "full_engine", "causes", "out", "quiet"}
WITHOUT_FLAG = {"trace", "node_order", "job_order", "on_note", "on_progress", "on_start", "on_instant"}


def test_a_run_folder_and_the_report_repeat_every_option(jobs, tmp_path, monkeypatch):
    assert {*EXAMPLES, *CHANGE_NO_RESULT, *WITHOUT_FLAG} == set(get_type_hints(ReplayOptions))
    monkeypatch.chdir(tmp_path)
    (tmp_path / "queues.yaml").write_text(
        "{apiVersion: scheduling.volcano.sh/v1beta1, kind: Queue, metadata: {name: a}}"
    )
    (tmp_path / "config.yaml").write_text(
        "{apiVersion: kubescheduler.config.k8s.io/v1, kind: KubeSchedulerConfiguration}"
    )
    (tmp_path / "outages.csv").write_text("node,down,up\nnode-1,5,6\n")
    flags = {"--" + re.sub("^(plugin.*)s$", r"\1", name).replace("_", "-"): value for name, value in EXAMPLES.items()}
    words = [word for pair in flags.items() for word in pair if word]

    first = gangsched_json("replay", jobs, *words, "--out", "run")
    command = shlex.split(replay_command(read_run("run").options))

    assert {word for word in command if word.startswith("--")} == set(flags)
    assert gangsched_json(*command[1:]) == first


@pytest.mark.usefixtures("sweeps_without_workers")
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


@pytest.mark.usefixtures("sweeps_without_workers")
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
