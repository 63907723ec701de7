"""A plugin argument for all policies follows the configuration in a trace's header."""

import json
import os

import pandas as pd
import pytest

from gangsched import compare, sweep
from gangsched.experiments.running.policies import named_policies
from gangsched.replay.options import ReplayOptions
from gangsched.traces import formats
from gangsched.traces.events import EMPTY_HEADER
from tests.scheduler.why import manifests as m

KUBE = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
WITH_PLUGIN = KUBE | {"profiles": [{"plugins": {"multiPoint": {"enabled": [{"name": "DecayedUsage"}]}}}]}


class ReadOnce:
    """Wraps an iterator without being one, as a progress bar does."""

    def __init__(self, items):
        self.items = iter(items)

    def __iter__(self):
        return self.items


def trace_with(config):
    return [{"gangsched_trace": 1, "config": config}, {"t": 0, "add": m.node("a")}]


@pytest.mark.usefixtures("sweeps_without_workers")
@pytest.mark.parametrize(
    ("study", "form"), [(compare, None), (sweep, None), (compare, iter), (compare, pd.DataFrame), (sweep, ReadOnce)]
)
def test_an_argument_reaches_a_plugin_that_the_traces_header_enables(study, form, tmp_path):
    path = tmp_path / "t.jsonl"
    path.write_text("\n".join(map(json.dumps, trace_with(WITH_PLUGIN))))
    policies = {"header": {}, "preset": {"policy": "fairshare", "plugin_args": "DecayedUsage.halfLife=1h"}}
    trace = form(trace_with(WITH_PLUGIN)) if form else path
    runs = study(trace, policies=policies, plugin_args="DecayedUsage.halfLife=1h,2h", processes=1, quiet=True).runs
    names = [run["policy"] if study is sweep else run.name for run in runs]
    assert names == ["header+DecayedUsage.halfLife=1h", "header+DecayedUsage.halfLife=2h", "preset"]


@pytest.mark.parametrize("is_stream", [True, False])
def test_the_user_is_told_if_an_argument_cannot_follow_a_header(is_stream):
    events, notes = trace_with(WITH_PLUGIN), []
    traces = ["-"] if is_stream else [events, trace_with(KUBE)]
    common = ReplayOptions(plugin_args="DecayedUsage.halfLife=1h", on_note=notes.append)
    named_policies({"header": {}, "preset": {"policy": "fairshare"}, "own": {"config": KUBE}}, common, traces)
    (note,) = notes
    assert "header does not get DecayedUsage.halfLife" in note


def test_only_an_event_trace_is_parsed_for_its_header(tmp_path, monkeypatch):
    listed, path = {"apiVersion": "v1", "kind": "List", "items": [m.node("a")]}, tmp_path / "list.json"
    path.write_text(json.dumps(listed))
    monkeypatch.setattr(formats, "NativeTrace", lambda *_: pytest.fail("it was parsed"))
    for trace in (path, listed, listed["items"], [], tmp_path, tmp_path / "missing"):
        assert formats.event_header(trace) == EMPTY_HEADER


@pytest.mark.skipif(not os.path.isdir("/dev/fd"), reason="needs a list of the open files")
@pytest.mark.parametrize("text", ['{"gangsched_trace": 1}', '{"gangsched_trace": 99}', "submit,duration"])
def test_reading_a_header_leaves_no_file_open(text, tmp_path):
    path = tmp_path / "trace"
    path.write_text(text)
    before = len(os.listdir("/dev/fd"))
    formats.event_header(path)
    assert len(os.listdir("/dev/fd")) <= before
