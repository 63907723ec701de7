"""``schedule``, snapshots and recordings on servers of other Kubernetes releases."""

import pytest

from gangsched import replay_trace
from gangsched.live.client.api import ApiError
from gangsched.live.client.informer import Informer
from gangsched.live.client.replica_groups import ReplicaGroups
from gangsched.live.client.resources import WATCHED
from gangsched.live.recording.record import Recorder
from gangsched.live.recording.snapshot import snapshot
from gangsched.notes import NoteLog
from tests.claim_manifests import manifest
from tests.scheduler.live.objects import nodes, pod
from tests.scheduler.live.scripted import ScriptedClient, SteppedHost, changed, deleted, stored

API = "scheduling.k8s.io"
GANG_OF_2 = {"gang": {"minCount": 2}}
WORKLOAD = manifest(f"{API}/v1alpha1", "Workload", "train", spec={"podGroups": [{"name": "w", "policy": GANG_OF_2}]})


def member(name, key, **more):
    return stored(pod(name, workloadRef={"name": "train", "podGroup": "w", "podGroupReplicaKey": key}, **more))


def server(version):
    """It has PodGroups in that version, no nodes and no pods."""
    answers = {
        f"/apis/{API}": {"versions": [{"groupVersion": f"{API}/{version}"}]},
        f"/apis/{API}/{version}": {"resources": [{"name": "podgroups"}]},
    }
    for path in ("/api/v1/nodes", "/api/v1/pods", f"/apis/{API}/{version}/podgroups"):
        answers[path] = {"metadata": {"resourceVersion": "1"}, "items": []}
    return ScriptedClient(fallback=lambda request: answers.get(request.path, 404))


@pytest.mark.parametrize("version, known", [("v1alpha2", True), ("v1beta1", True), ("v1", True), ("v2", False)])
def test_a_version_that_is_not_read_is_named(version, known):
    of_informer, of_snapshot = [], []
    informer = Informer(server(version), WATCHED, NoteLog(of_informer.append))
    list(informer.listed())
    snapshot(server(version), NoteLog(of_snapshot.append))
    for lines in (of_informer, of_snapshot, informer.unknown_versions().values()):
        assert [f"podgroups only as {API}/v2" in line for line in lines] == ([] if known else [True])


def test_nothing_may_be_evicted_while_the_groups_have_an_unknown_version():
    with pytest.raises(ApiError, match=f"{API}/v2"):
        list(Informer(server("v2"), WATCHED, print).listed(unless_absent=["PodGroup"]))


def test_a_gang_of_1_35_is_bound_whole_once_its_workload_is_there_and_gets_no_status():
    live, groups, workload = SteppedHost(*nodes(1)), ReplicaGroups(), stored(WORKLOAD)

    def show(*changes):
        for change in groups.translate(changes):
            live.host.apply(change)
        return sorted(live.settle(12))

    assert show(*map(changed, [member("a0", "a", priority=5), member("a1", "a"), member("b0", "b")])) == []
    assert show(changed(workload)) == ["a0", "a1"]
    assert show(deleted(workload), changed(member("b1", "b"))) == ["a0", "a1"]
    assert not any("podgroups" in request.path for request in live.client.requests)


def test_a_gang_of_1_35_is_recorded_and_ends_with_its_last_pod(tmp_path):
    pods, groups = [member(name, "a", cpu=4) for name in "ab"], ReplicaGroups()
    recorder = Recorder(tmp_path / "trace.jsonl", "test", "2026-01-01T00:00:00Z", pytest.fail)
    first, second = map(stored, nodes(2))
    for time, objects in ((0, [first, stored(WORKLOAD), *pods]), (60_000, [second])):
        for change in groups.translate(map(changed, objects)):
            recorder.write(change, time)
    recorder.close()
    replayed = replay_trace(tmp_path / "trace.jsonl").figures.result.ledger.all_pods()
    assert [each.bound >= 60 * 10**9 for each in replayed] == [True, True]
    assert [ref.kind for ref, _ in groups.translate(map(deleted, pods))] == ["Pod", "Pod", "PodGroup"]


def test_a_group_of_1_36_preempts_with_the_priority_of_its_pods_and_gets_its_own_condition():
    group = manifest(f"{API}/v1alpha2", "PodGroup", "g", spec={"schedulingPolicy": GANG_OF_2})
    pods = [pod(name, cpu=2, group="g", priority=9) for name in "ab"]
    live = SteppedHost(*nodes(1), pod("low", cpu=4, nodeName="n1", priority=5), group, *pods, preempt=True)
    assert (len(live.settle()), live.evicted) == (2, ["low"])
    conditions = [each["status"]["conditions"][0] for each in live.client.sent("/podgroups/g/status")]
    assert {each["type"] for each in conditions} == {"PodGroupScheduled"}
    assert conditions[-1]["status"] == "True"


@pytest.mark.parametrize(
    "mark", ["gang.scheduling.koordinator.sh/name", "scheduling.volcano.sh/group-name", "spec.schedulingGroup"]
)
def test_a_pod_that_asks_for_a_gang_in_an_unknown_way_waits_and_hears_why(mark):
    asking = pod("p", schedulingGroup={"groupSelector": {}}) if mark.startswith("spec") else pod("p")
    asking["metadata"]["annotations"] = {mark: "g"}
    live = SteppedHost(*nodes(1), asking)
    assert live.settle(12) == {}
    assert [mark in each.note for each in live.events] == [True]
