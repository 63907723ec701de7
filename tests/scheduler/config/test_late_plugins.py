"""A plugin that an option enables after the configuration was read has its arguments and their origins."""

import json

import pytest

from gangsched import Engine, load_config, replay_trace

KUBE = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}


def loaded_with(plugin, args):
    return load_config(KUBE | {"profiles": [{"pluginConfig": [{"name": plugin, "args": args}]}]})


def test_a_loaded_minimum_runtime_protects_a_job():
    arrivals = [(0, "a"), (0, "a"), (60, "b")]
    rows = [{"submit": submit, "duration": "1h", "gpus": 4, "queue": queue} for submit, queue in arrivals]
    config = loaded_with("Reclaim", {"minRuntime": "10m"})
    result = replay_trace(rows, "1x8gpu", config=config, policy="drf", plugins=["Reclaim"], quiet=True)
    assert result.jobs[2]["placed"] == 600


@pytest.mark.parametrize(
    ("plugin", "name", "value"), [("Capacity", "hierarchical", True), ("NodeResourcesAllocatable", "mode", "Most")]
)
def test_a_loaded_configuration_keeps_the_arguments(plugin, name, value):
    engine = Engine(config=loaded_with(plugin, {name: value}), plugins=[plugin])
    assert engine.config.profiles[0].args[plugin][name] == value


@pytest.mark.parametrize(
    ("plugin", "name", "value"),
    [("PreemptionToleration", "minCandidateNodesAbsolute", 7), ("NodeResourcesAllocatable", "mode", "Most")],
)
def test_a_run_folder_has_an_argument_beside_its_plugins_defaults(tmp_path, plugin, name, value):
    rows, out = [{"submit": 0, "duration": 60, "gpus": 1}], tmp_path / "run"
    replay_trace(rows, "1x8gpu", plugins=[plugin], plugin_args={plugin: {name: value}}, out=out, quiet=True)
    saved = json.loads((out / "config.json").read_text())
    assert saved["profiles"]["default-scheduler"]["args"][plugin][name] == value


def test_an_origin_is_a_path_if_json_begins_with_a_tab(tmp_path):
    path = tmp_path / "config.json"
    path.write_text("\t" + json.dumps(KUBE | {"parallelism": 3}))
    config = load_config(path)
    assert (config.parallelism, config.origins["parallelism"]) == (3, f"{path} parallelism")
