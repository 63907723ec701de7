"""An engine's options apply in the same way to every configuration that a tool tries."""

import json
import os

import pytest
from attrs import evolve

from gangsched import Engine, GangschedError
from gangsched.experiments.running.policies import named_policies
from gangsched.replay.options import ReplayOptions
from gangsched.whatif.other_config import with_same_options
from tests.scheduler.cli.command import gangsched
from tests.scheduler.why import manifests as m

KUBE = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
OPTIONS = {"policy": "fairshare", "retry": "backoff", "plugin_args": {"DecayedUsage.halfLife": "2h"}}
QUOTA = m.obj("scheduling.x-k8s.io/v1alpha1", "ElasticQuota", "q", spec={"min": {m.GPU: 4}, "max": {m.GPU: 4}})


def enabling(plugin):
    return KUBE | {"profiles": [{"plugins": {"multiPoint": {"enabled": [{"name": plugin}]}}}]}


class InSessions:
    name = "InSessions"

    def __init__(self, args, handle):
        pass

    def on_session_open(self, session):
        pass


@pytest.mark.parametrize("route", ["fork", "checkpoint", "old checkpoint", "its config"])
def test_an_unchanged_configuration_keeps_every_option(route, tmp_path, monkeypatch):
    first = Engine(KUBE, **OPTIONS)
    engine = Engine(first.config) if route == "its config" else first.fork()
    if route == "old checkpoint":
        engine.config = evolve(engine.config, overrides=None)
        monkeypatch.setattr("gangsched.checkpoint.file.VERSION", 2)
    if "checkpoint" in route:
        engine.save(tmp_path / "saved")
        engine = Engine.load(tmp_path / "saved")
    assert with_same_options(engine, KUBE) == first.config


def test_a_session_plugin_keeps_its_arguments():
    config = m.conf(second="predicates InSessions")
    engine = Engine(config, plugins=[InSessions], plugin_args="InSessions.limit=4")
    assert with_same_options(engine, config).volcano.plugins["InSessions"].arguments == {"limit": 4}


def test_the_command_reads_the_kinds_of_the_new_configuration_and_an_engine_that_skipped_them_refuses(tmp_path):
    manifests, config = [m.node("a"), m.pod("train"), QUOTA], enabling("CapacityScheduling")
    (cluster := tmp_path / "cluster.json").write_text(m.as_list(manifests))
    (new := tmp_path / "new.json").write_text(json.dumps(config))
    assert gangsched("whatif", "-f", str(cluster), "--with-config", str(new), "--fail-on", "stranded").exit_code == 1
    with pytest.raises(GangschedError, match="skipped its objects of the kind ElasticQuota"):
        m.loaded(*manifests).whatif(with_config=config, fail_on="stranded")
    assert m.loaded(*manifests[:2]).whatif(with_config=config, fail_on="stranded").passes


def test_an_engine_that_gave_pods_to_another_profile_refuses_the_configuration_with_their_own():
    engine = m.loaded(m.node("a"), m.dumped(m.pod("train", schedulerName="gangsched")))
    with pytest.raises(GangschedError, match="schedulerName gangsched"):
        engine.whatif(with_config=KUBE | {"profiles": [{"schedulerName": "gangsched"}]})


def varied(config):
    policies = {"fifo": {"policy": "fifo"}, "a": {"config": config}, "b": {"config": [config]}}
    return named_policies(policies, ReplayOptions(plugin_args=["DecayedUsage.halfLife=1h,2h"]))


def test_an_argument_varies_only_the_policies_whose_configuration_has_its_plugin():
    variants = [f"{name}+DecayedUsage.halfLife={hours}h" for name in "ab" for hours in (1, 2)]
    assert list(varied(enabling("DecayedUsage"))) == ["fifo", *variants]


def test_a_piped_configuration_reaches_every_variant():
    reader, writer = os.pipe()
    with open(writer, "w") as stream:
        json.dump(enabling("DecayedUsage"), stream)
    with open(reader):
        configs = [each.config for each in varied(f"/dev/fd/{reader}").values()]
    assert configs == [None, *[[enabling("DecayedUsage")]] * 4]
