"""The mistakes that a reader makes with a first plugin are named."""

import pytest

from gangsched import Engine, GangschedError, replay_trace
from gangsched_framework.testing import make_node, make_pod, make_snapshot
from tests.scheduler.cli.command import gangsched

UNUSED = "plugin Even is not called for pods that Volcano schedules"


class Even:
    def score(self, state, pod, node):
        return 0


@pytest.mark.parametrize(("policy", "warnings"), [("volcano", 1), ("fifo", 0)])
def test_a_kube_plugin_under_volcano_draws_a_warning(policy, warnings):
    notes = []
    jobs = [{"submit": 0, "duration": 5, "gpus": 1}]
    replay_trace(jobs, "2x8gpu", policy=policy, plugins=[Even], on_note=notes.append)
    assert sum(UNUSED in note for note in notes) == warnings
    assert sum(UNUSED in text for text in Engine(policy=policy, plugins=[Even]).warnings) == warnings


def test_the_short_name_of_the_builders_does_not_read_as_no_free_gpus():
    running = make_pod("p").requests(gpu=3).node("n").obj()
    (node,) = make_snapshot([make_node("n").capacity(gpu=8, pods=2).obj()], [running]).nodes
    assert [node.free(name) for name in ("nvidia.com/gpu", "amd.com/gpu", "cpu", "pods")] == [5, 0, 0, 1]
    with pytest.raises(GangschedError, match="use its full name"), pytest.warns(match="no resource is named"):
        node.free("gpu")


def test_config_view_shows_a_preset():
    result = gangsched("config", "view", "--policy", "easy")
    assert "EasyBackfill preFilter,filter,backfill" in " ".join(result.stdout.split())
    assert result.stderr == ""
