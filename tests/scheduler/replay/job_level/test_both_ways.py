"""The fixture that replays a table both ways notices a rule or a warning that only the engine's path has."""

import pytest
from attrs import evolve

from gangsched import replay_trace
from gangsched.host.server.nodes import Nodes
from gangsched.notes import as_warning
from gangsched.replay import play_jobs, run
from gangsched_framework.resources import Resources

pytestmark = pytest.mark.usefixtures("tables_are_replayed_both_ways")

ROWS = [{"submit": 0, "duration": 100, "gpus": 4}] * 2


def replay():
    return replay_trace(ROWS, "1x8gpu", policy="fifo", quiet=True)


@pytest.fixture
def rule_for_nodes(monkeypatch):
    """A new rule of the API server, by which only one of the two jobs fits."""
    put = Nodes.put

    def put_half(nodes, node, **options):
        whole = node.allocatable
        half = Resources(whole.milli_cpu, whole.memory, scalars={"nvidia.com/gpu": 4}, pods=whole.pods)
        put(nodes, evolve(node, allocatable=half), **options)

    monkeypatch.setattr(Nodes, "put", put_half)


def test_a_new_rule_for_nodes_holds_on_the_job_level_path(rule_for_nodes):
    found = replay()
    assert found.summary["path"] == "job-level"
    assert [job["wait"] for job in found.jobs] == [0, 100]


def test_the_fixture_fails_if_a_tables_cluster_bypasses_the_api_server(rule_for_nodes, monkeypatch):
    monkeypatch.setattr(play_jobs, "_put_all", lambda setup, objects: list(map(setup.engine.core.add, objects)))
    with pytest.raises(AssertionError):
        replay()


def test_the_fixture_fails_if_only_the_engine_gives_a_warning(monkeypatch):
    play_events = run._play_events

    def warning(setup):
        setup.complaints.tell(as_warning("something is odd"))
        return play_events(setup)

    replay()
    monkeypatch.setattr(run, "_play_events", warning)
    with pytest.raises(AssertionError):
        replay()
