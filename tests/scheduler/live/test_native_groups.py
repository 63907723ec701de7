"""The test server has no native PodGroups, so the host gets the objects of kube-scheduler 1.37.2's recordings."""

import json
from itertools import takewhile

import pytest

from tests.locate import ROOT
from tests.scheduler.live.scripted import SteppedHost


@pytest.mark.parametrize("name", ["depth-four", "gang-early-abort", "extended-resource-gang", "walkthrough"])
def test_the_host_writes_the_bindings_and_group_conditions_that_kube_scheduler_wrote(name):
    case = json.loads((ROOT / f"tests/conformance/kube/cases/{name}.json").read_text())
    objects = [step["object"] for step in takewhile(lambda step: step["op"] == "create", case["steps"])]
    recorded = case["records"][len(objects)]
    live = SteppedHost(*objects, name="default-scheduler", preempt=True)
    assert {f"default/{pod}": node for pod, node in live.run().items()} == recorded.get("bound", {})
    for key, conditions in recorded["groupConditions"].items():
        written = live.client.sent(f"/podgroups/{key.split('/')[2]}/status")[0]["status"]["conditions"]
        assert ["{type}={status} {reason}@{observedGeneration}: {message}".format(**c) for c in written] == conditions
