"""A policy that Volcano's sessions ignore is named in a warning."""

import json

import pytest

from gangsched import replay_trace
from tests.grove_manifests import nodes, pod, ran
from tests.scheduler.cli.command import gangsched

SAID = "has no effect on pods with schedulerName volcano"
OF_VOLCANO = pod("v", 1, schedulerName="volcano")
SESSIONS = {"actions": "enqueue, allocate", "tiers": [{"plugins": [{"name": "gang"}]}]}


@pytest.mark.parametrize(
    ("work", "options", "is_said"),
    [
        (OF_VOLCANO, {"policy": "drf"}, True),
        (OF_VOLCANO, {"policy": "fifo", "config": SESSIONS}, True),
        (pod("k", 1), {"policy": "drf", "config": SESSIONS}, False),
        (pod("k", 1), {"policy": "drf"}, False),
        (OF_VOLCANO, {"policy": "volcano"}, False),
        (OF_VOLCANO, {}, False),
    ],
)
def test_an_engine_says_so(work, options, is_said):
    engine = ran(nodes(1), work, **options)
    for warnings in (engine.warnings, engine.whatif(add=pod("more", 1)).warnings):
        assert str(warnings).count(SAID) == is_said


@pytest.mark.parametrize("command", ["run -f", "whatif --add", "whatif --add-nodes 1 -f"])
def test_a_command_says_so_once(command):
    result = gangsched(*command.split(), "-", "--nodes", "1x8gpu", "--policy", "hdrf", stdin=json.dumps(OF_VOLCANO))
    assert " ".join(result.stderr.split()).count(f"the policy hdrf {SAID}") == 1


def test_a_replay_applies_the_policy_and_so_says_nothing():
    notes = []
    assert replay_trace([OF_VOLCANO], "1x8gpu", policy="drf", on_note=notes.append).bindings
    assert SAID not in str(notes)
