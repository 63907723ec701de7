"""A user's plugin that a preset or the input leaves without effect causes one warning, with the fix."""

from importlib.metadata import EntryPoint

import pytest

from gangsched import Engine, GangschedWarning, replay_trace
from gangsched_framework.api import unschedulable
from gangsched_framework.testing import make_pod
from tests import kueue_manifests
from tests.scheduler.why.manifests import job, with_meta

JOBS = [{"submit": 0, "duration": 5, "gpus": 8}] * 2


class Sorts:
    name = "Sorts"

    def __init__(self, args, handle):
        pass

    def sort_key(self, job):
        return (job.duration,)


class SortsWithinQueues:
    def job_key(self, job):
        return (job.duration,)


class Scores:
    def score(self, state, pod, node):
        return 0


class ScoresRacks:
    def score_placement(self, *arguments):
        return 0


class PreemptsForPods:
    def post_filter(self, state, pod, statuses):
        return None, unschedulable("no")


class PreemptsForGangs:
    def pod_group_post_filter(self, state, root, schedule):
        return None, unschedulable("no")


class Preempts(PreemptsForPods, PreemptsForGangs):
    pass


def about_plugins(texts):
    return [text for text in texts if 'plugin "' in text]


@pytest.mark.parametrize(
    ("plugin", "policy", "words"),
    [
        (Sorts, "kueue", "use a policy without Kueue"),
        (SortsWithinQueues, "kueue-topology", "Kueue admits jobs by priority and age"),
        (Preempts, "kueue", "set preemption in the ClusterQueue"),
        (Scores, "kueue-topology", "use the policy kueue"),
        (PreemptsForPods, "fifo", "define pod_group_post_filter too"),
        (ScoresRacks, "fifo", "--topology"),
        *((plugin, "fifo", None) for plugin in (Sorts, Scores, Preempts, PreemptsForGangs)),
        (Scores, "kueue", None),
    ],
)
def test_a_replay_names_the_idle_plugin(plugin, policy, words):
    notes = []
    replay_trace(JOBS, "1x8gpu", policy=policy, plugins=[plugin], on_note=notes.append)
    assert [words in text for text in about_plugins(notes)] == ([True] if words else [])


def test_a_placement_score_acts_with_a_topology():
    notes = []
    replay_trace(JOBS, "2x8gpu,rack=1", policy="fifo", topology="rack", plugins=[ScoresRacks], on_note=notes.append)
    assert about_plugins(notes) == []


def test_an_engine_warns_at_once_under_the_policy_kueue():
    with pytest.warns(GangschedWarning, match='plugin "Sorts": its queue order applies only'):
        Engine(policy="kueue", plugins=[Sorts])


def test_an_engine_warns_once_kueue_manages_a_job():
    engine = Engine(plugins=[Sorts])
    engine.apply(kueue_manifests.flavor(), *kueue_manifests.queue("team", 8), job("plain", scheduling=None))
    assert about_plugins(engine.warnings) == []
    engine.apply(with_meta(job("queued", scheduling=None), labels={"kueue.x-k8s.io/queue-name": "team"}))
    assert "Kueue admits jobs by priority and age" in about_plugins(engine.warnings)[0]


@pytest.mark.parametrize(("plugin", "fix"), [(PreemptsForGangs, "define post_filter"), (ScoresRacks, "in PodGroups")])
def test_a_method_for_groups_is_idle_without_groups(plugin, fix):
    engine = Engine(plugins=[plugin])
    assert engine.warnings == []
    engine.apply(make_pod("p").obj())
    assert [fix in text for text in engine.warnings] == [True]


def test_a_preset_says_that_it_replaces_an_installed_queue_order(monkeypatch):
    monkeypatch.setattr(EntryPoint, "load", lambda _: Sorts)
    point = EntryPoint("Sorts", "mine:Sorts", "gangsched.plugins")
    monkeypatch.setattr("gangsched_framework.registry.entry_points", lambda group: [point])
    plugins = {"queueSort": {"enabled": [{"name": "Sorts"}], "disabled": [{"name": "*"}]}}
    head = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
    config = head | {"profiles": [{"plugins": plugins}]}
    assert Engine(config).warnings == []
    with pytest.warns(GangschedWarning, match="never called at queueSort, because the policy replaces it"):
        Engine(config, policy="fifo")


def test_a_preset_says_that_it_restores_a_limit_which_the_configuration_drops():
    def config(**points):
        plugins = {"multiPoint": {"enabled": [{"name": "Proportion"}], "disabled": [{"name": "PrioritySort"}]}}
        head = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
        return head | {"profiles": [{"plugins": plugins | points}]}

    without_limit = config(preFilter={"disabled": [{"name": "Proportion"}]})
    assert Engine(without_limit).warnings == Engine(without_limit, policy="drf").warnings == []
    assert Engine(config(), policy="proportion").warnings == []
    with pytest.warns(GangschedWarning, match='"Proportion" keeps its limit, because the policy enables it'):
        Engine(without_limit, policy="proportion")
