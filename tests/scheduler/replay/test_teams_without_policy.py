"""A replay warns of Queues that nothing reads, unless the user has chosen how to schedule."""

import pytest

from gangsched import engine_at, make_pods, make_queue
from tests.scheduler.replay.noted import noted, row
from tests.scheduler.replay.traces import HEADER, add

CONFIG = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}


def team(name, weight):
    return [make_queue(name).weight(weight).obj(), make_pods(8, name).requests(gpu=1).in_queue(name).obj()]


TEAMS = [HEADER, add(0, [team("a", 3), team("b", 1)])]


def about_sharing(notes):
    return [text for text in notes if "no fair sharing" in text]


@pytest.mark.filterwarnings("error")
def test_the_warning_leads_to_a_policy_that_honours_the_weights():
    replay = noted(TEAMS, nodes="1x8gpu")
    (warning,) = about_sharing(replay.warnings)
    assert "drf" in warning
    assert warning in replay.summary["warnings"]

    advised = noted(TEAMS, nodes="1x8gpu", policy="drf")
    assert about_sharing(advised.warnings) == []
    assert sum(name.startswith("default/a-") for name in advised.bindings) == 6


def test_a_stopped_replay_warns_too():
    notes = []
    engine_at(TEAMS, "10s", "1x8gpu", on_note=notes.append)
    assert len(about_sharing(notes)) == 1


QUIET = {
    "a policy": (TEAMS, {"policy": "kube"}),
    "a configuration": (TEAMS, {"config": CONFIG}),
    "a configuration in the header": ([HEADER | {"config": CONFIG}, TEAMS[1]], {}),
    "a plugin": (TEAMS, {"plugins": ["ArrivalSort"]}),
    "measured shares": (TEAMS, {"queues": []}),
    "one team": ([HEADER, add(0, team("a", 3))], {}),
    "a table": ([row("a", queue="a"), row("b", queue="b")], {}),
    "a table in the full engine": ([row("a", queue="a"), row("b", queue="b")], {"full_engine": True}),
}


@pytest.mark.parametrize("trace, options", QUIET.values(), ids=QUIET)
def test_there_is_no_warning_with(trace, options):
    assert about_sharing(noted(trace, nodes="1x8gpu", **options).warnings) == []
