"""A gate or plugin that real clusters name is refused with the advice to leave it out."""

import pytest

from gangsched import Engine, GangschedError, load_config
from tests.scheduler.config.test_late_plugins import KUBE
from tests.scheduler.why.manifests import job, node, template


@pytest.mark.parametrize("gate", ["WorkloadWithJob", "GangScheduling", "WorkloadAwarePreemption"])
def test_a_needless_gate_is_to_be_left_out(gate):
    with pytest.raises(GangschedError, match=f"unrecognized feature gate: {gate}; leave it out: "):
        Engine(feature_gates={gate: True})


@pytest.mark.parametrize(("pods", "bound"), [(2, 2), (3, 0)])
def test_a_job_is_a_gang_without_those_gates(pods, bound):
    engine = Engine()
    engine.apply(node("a"), job("j", pods, template(4)))
    engine.run()
    assert len(engine.bindings) == bound


@pytest.mark.parametrize("point", ["multiPoint", "filter"])
def test_a_removed_plugin_names_the_one_that_runs_in_its_place(point):
    def enabling(*entries):
        return KUBE | {"profiles": [{"plugins": {point: {"enabled": list(entries)}}}]}

    advice = "remove AzureDiskLimits, CinderLimits, EBSLimits, GCEPDLimits, since NodeVolumeLimits replaces them"
    with pytest.raises(GangschedError, match=advice):
        load_config(enabling({"name": "EBSLimits"}))
    assert "NodeVolumeLimits" in load_config(enabling()).profiles[0].plugin_names()
