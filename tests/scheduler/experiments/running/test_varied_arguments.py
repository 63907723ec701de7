"""A plugin argument for all policies follows the configuration in a trace's header."""

import json

import pytest

from gangsched import compare, sweep
from gangsched.experiments.running.policies import named_policies
from gangsched.replay.options import ReplayOptions
from tests.scheduler.why import manifests as m

KUBE = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
WITH_PLUGIN = KUBE | {"profiles": [{"plugins": {"multiPoint": {"enabled": [{"name": "DecayedUsage"}]}}}]}


def trace_with(config):
    return [{"gangsched_trace": 1, "config": config}, {"t": 0, "add": m.node("a")}]


@pytest.mark.parametrize("study", [compare, sweep])
def test_an_argument_reaches_a_plugin_that_the_traces_header_enables(study, tmp_path):
    path = tmp_path / "t.jsonl"
    path.write_text("\n".join(map(json.dumps, trace_with(WITH_PLUGIN))))
    policies = {"header": {}, "preset": {"policy": "fairshare", "plugin_args": "DecayedUsage.halfLife=1h"}}
    runs = study(path, policies=policies, plugin_args="DecayedUsage.halfLife=1h,2h", processes=1, quiet=True).runs
    names = [run["policy"] if study is sweep else run.name for run in runs]
    assert names == ["header+DecayedUsage.halfLife=1h", "header+DecayedUsage.halfLife=2h", "preset"]


@pytest.mark.parametrize("is_stream", [True, False])
def test_the_user_is_told_if_an_argument_cannot_follow_a_header(is_stream):
    events, notes = trace_with(WITH_PLUGIN), []
    traces = [iter(events)] if is_stream else [events, trace_with(KUBE)]
    common = ReplayOptions(plugin_args="DecayedUsage.halfLife=1h", on_note=notes.append)
    named_policies({"header": {}, "preset": {"policy": "fairshare"}, "own": {"config": KUBE}}, common, traces)
    (note,) = notes
    assert "header does not get DecayedUsage.halfLife" in note
    assert list(traces[0]) == events
