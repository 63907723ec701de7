"""The test server has no native PodGroups, so the host gets the objects of kube-scheduler 1.38.0's recordings."""

import json
from itertools import takewhile

import pytest

from gangsched.config import load_config
from tests.claim_manifests import manifest
from tests.locate import ROOT
from tests.plugins.queue_sort.elastic import sorted_by
from tests.scheduler.live.objects import nodes, pod
from tests.scheduler.live.scripted import SteppedHost


@pytest.mark.parametrize("name", ["depth-four", "gang-early-abort", "extended-resource-gang", "walkthrough"])
def test_the_host_writes_the_bindings_and_group_conditions_that_kube_scheduler_wrote(name):
    case = json.loads((ROOT / f"tests/conformance/kube-1.38/cases/{name}.json").read_text())
    objects = [step["object"] for step in takewhile(lambda step: step["op"] == "create", case["steps"])]
    recorded = case["records"][len(objects)]
    live = SteppedHost(*objects, name="default-scheduler", preempt=True)
    assert {f"default/{pod}": node for pod, node in live.run().items()} == recorded.get("bound", {})
    for key, conditions in recorded["groupConditions"].items():
        kind, _, group = key.split("/")
        written = live.client.sent(f"/{kind}s/{group}/status")[0]["status"]["conditions"]
        assert ["{type}={status} {reason}@{observedGeneration}: {message}".format(**c) for c in written] == conditions


def test_a_very_deep_tree_stops_no_other_pod():
    def group(level):
        spec = {"parentCompositePodGroupName": f"c{level + 1}", "schedulingPolicy": {"gang": {"minGroupCount": 1}}}
        return manifest("scheduling.k8s.io/v1beta1", "CompositePodGroup", f"c{level}", spec=spec)

    live = SteppedHost(*nodes(1), *map(group, range(65)), pod("loose"))
    assert live.settle() == {"loose": "n1"}
    assert "is ignored: its tree would have more than 64 levels" in str(live.first_warnings)


@pytest.mark.parametrize("parents", [{"a": "a"}, {"a": "b", "b": "a"}])
def test_groups_that_are_their_own_ancestors_stop_no_other_pod(parents):
    def group(kind, name, parent, **gang):
        spec = {"parentCompositePodGroupName": parent, "schedulingPolicy": {"gang": gang}}
        return manifest("scheduling.k8s.io/v1alpha3", kind, name, spec=spec)

    cycle = [group("CompositePodGroup", name, parent, minGroupCount=1) for name, parent in parents.items()]
    member = pod("member", schedulingGroup={"podGroupName": "leaf"})
    live = SteppedHost(*nodes(1), *cycle, group("PodGroup", "leaf", "a", minCount=1), member, pod("loose"))
    assert live.settle(12) == {"loose": "n1"}
    live.remove("member")
    live.put(pod("later"))
    assert live.settle(2) == {"loose": "n1", "later": "n1"}


def test_a_pod_that_waits_for_its_jobs_next_turn_is_no_failed_attempt():
    groups = [
        manifest("scheduling.k8s.io/v1alpha3", "PodGroup", name, spec={"schedulingPolicy": {"gang": {"minCount": 1}}})
        for name in "ab"
    ]
    members = [pod(f"{name}{number}", schedulingGroup={"podGroupName": name}) for name in "ab" for number in range(2)]
    live = SteppedHost(*nodes(4), *groups, *members, config=load_config(sorted_by("DRF")))
    assert list(live.settle(2)) == ["a0", "b0", "a1", "b1"]
    assert not live.metric("scheduler_schedule_attempts_total", result="unschedulable", profile="gangsched")
    assert live.metric("scheduler_schedule_attempts_total", result="scheduled", profile="gangsched") == 4
