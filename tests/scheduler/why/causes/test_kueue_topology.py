"""Why a job has no place in Kueue's Topology, and what would give it one."""

import pytest
import yaml

from tests.kueue_manifests import RACK, asking, host, job, kueue, places, queue, template
from tests.scheduler.cli.command import gangsched_json
from tests.scheduler.host.kueue_racks import TWO_RACKS, dumped, hall, in_rack, job_set, objects, plain_pod
from tests.scheduler.why.manifests import loaded

PREFERRED = "kueue.x-k8s.io/podset-preferred-topology"


def remedies(engine, name="job/j"):
    """The remedies by kind, each checked on a fork."""
    found = {remedy.kind: remedy for remedy in engine.why(name).remedies}
    for remedy in found.values():
        remedy.apply(fork := engine.fork())
        assert fork.why(name).state == "running"
    return found


def test_the_answer_names_the_best_rack_and_who_holds_it():
    engine = hall()
    places(engine, plain_pod("x", "b-r1-1", 4), plain_pod("y", "b-r1-2", 4), in_rack("holder", 1), in_rack("j", 2))
    answer = engine.why("job/j")
    assert answer.cause == "topology"
    assert (
        "the best one, b/r2, has free capacity for 1 of 2 pods; capacity there is held by job/default/holder"
        in answer.summary
    )
    assert [(each.cause, each.summary) for each in engine.why()] == [("topology", answer.summary)]
    found = remedies(engine)
    assert list(found) == ["add-nodes", "wait-for-jobs"]
    assert (found["add-nodes"].count, found["add-nodes"].text.endswith(f"to {RACK} b/r2")) == (1, True)
    assert found["wait-for-jobs"].text == "wait for job/default/holder to end"


def test_the_best_rack_is_one_that_is_large_enough():
    engine = hall({**TWO_RACKS, "b-r2-3": 4})
    places(engine, in_rack("holder", 3, seconds=60), in_rack("j", 3))
    answer = engine.why("job/j")
    assert "b/r2, has free capacity for 0 of 3 pods; capacity there is held by job/default/holder" in answer.summary
    assert answer.forecast.starts_in_seconds == 40


def test_no_job_is_worth_waiting_for_if_no_empty_rack_is_large_enough():
    engine = hall()
    places(engine, in_rack("holder", 1), in_rack("j", 3))
    assert "has free capacity for 2 of 3 pods, even if all other jobs end" in engine.why("job/j").summary
    found = remedies(engine)
    assert list(found) == ["soften-topology", "add-nodes"]
    (edit,) = found["soften-topology"].change.workloads
    assert edit.manifest["spec"]["template"]["metadata"]["annotations"] == {PREFERRED: RACK}


def test_pods_outside_kueue_may_end():
    engine = hall()
    places(engine, plain_pod("x", "b-r1-1", 4), plain_pod("y", "b-r2-1", 4), in_rack("j", 2))
    summary = engine.why("job/j").summary
    assert summary.endswith(
        "has free capacity for 1 of 2 pods; pods that Kueue has not placed use capacity there: pod/default/x."
    )
    assert remedies(engine)["wait-for-jobs"].text == "wait for pod/default/x to end"


def test_only_nodes_of_one_rack_are_uncordoned():
    engine = hall({"b-r1-1": 4, "b-r2-1": 4})
    places(engine, *(host(name, unschedulable=True) for name in ("b-r0-1", "b-r2-2")), in_rack("j", 2))
    assert engine.why("job/j").summary.endswith("ruled out: 2 nodes by a cordon.")
    assert remedies(engine)["uncordon"].text == "uncordon b-r2-2"


def test_a_taint_in_the_flavor_is_named_and_one_outside_is_not():
    engine = hall({"b-r1-1": 4})
    own, other = ([{"key": key, "effect": "NoSchedule"}] for key in ("team", "other"))
    places(engine, host("b-r1-2", taints=own), host("b-r1-3", pool="b", taints=other), in_rack("j", 2))
    assert engine.why("job/j").summary.endswith("ruled out: 1 node by taint team:NoSchedule.")
    assert remedies(engine)["add-toleration"].text == "add a toleration for taint team:NoSchedule"


def test_a_leader_is_softened_with_its_workers():
    engine = hall()
    leader, workers = (asking(template(4), required_topology=RACK, group_name="g") for _ in range(2))
    places(engine, job_set("j", leader=(1, leader), workers=(2, workers)))
    assert "1 of 2 pods of workers beside their leader" in engine.why("jobset/j").summary
    assert len(remedies(engine, "jobset/j")["soften-topology"].change.workloads[0].operations) == 4


def test_a_lack_of_quota_is_not_blamed_on_the_racks():
    engine = hall()
    places(engine, *queue("q", 8), in_rack("holder", 1), in_rack("j", 2))
    answer = engine.why("job/j")
    assert (answer.cause, "has 4 free" in answer.summary) == ("queue", True)


def test_a_job_that_asks_for_nothing_is_told_what_the_flavor_holds():
    engine = hall()
    places(engine, job("j", "q", 5, 4))
    assert "the nodes of flavor a have free capacity for 4 of 5 pods" in engine.why("job/j").summary
    assert remedies(engine)["add-nodes"].count == 1


def waiting_in_dump():
    """The Workload and the Job of a job that needs a rack of three nodes."""
    manifest = in_rack("j", 3, suspend=True)
    owner = [{"apiVersion": "batch/v1", "kind": "Job", "name": "j", "uid": "uid-j", "controller": True}]
    pod_set = {"name": "main", "count": 3, "template": manifest["spec"]["template"]}
    workload = kueue("Workload", "job-j", queueName="q", podSets=[{**pod_set, "topologyRequest": {"required": RACK}}])
    return [dumped(workload, ownerReferences=owner), dumped(manifest)]


def test_a_dumped_job_gets_remedies():
    engine = loaded(*objects(), *waiting_in_dump())
    answer = engine.why("job/j")
    assert (answer.cause, "free capacity for" in " ".join(answer.details)) == ("topology", False)
    assert [remedy.kind for remedy in answer.remedies] == ["soften-topology", "add-nodes"]
    assert "delete the job and submit it again" in answer.remedies[0].text


def test_a_workload_without_its_job_gets_the_cause():
    (answer,) = loaded(*objects(), waiting_in_dump()[0]).why()
    assert (answer.cause, "free capacity for 2 of 3 pods" in answer.summary) == ("topology", True)


def test_a_dump_without_nodes_does_not_blame_them():
    answer = loaded(*objects({}), *waiting_in_dump()).why("job/j")
    assert (answer.cause, "the free capacity in its Topology is unknown" in answer.summary) == ("queue", True)


@pytest.mark.parametrize("from_cluster", [False, True])
def test_plain_pods_are_softened_by_creating_them_anew(from_cluster):
    labels = {"kueue.x-k8s.io/queue-name": "q", "kueue.x-k8s.io/pod-group-name": "g"}
    pod = asking(template(4), required_topology=RACK)
    pod["metadata"]["annotations"]["kueue.x-k8s.io/pod-group-total-count"] = "3"
    if from_cluster:
        pod["spec"]["schedulingGates"] = [{"name": "kueue.x-k8s.io/admission"}]
    pods = [
        {"apiVersion": "v1", "kind": "Pod", **pod, "metadata": {**pod["metadata"], "name": name, "labels": labels}}
        for name in "abc"
    ]
    engine = loaded(*objects(), *(map(dumped, pods) if from_cluster else pods))
    answer = engine.why("pod/a")
    assert (answer.cause, answer.remedies[0].kind) == ("topology", "soften-topology")
    assert (answer.remedies[0].commands, len(answer.remedies[0].edits)) == ((), 1)
    assert sorted(pod.name for pod, _ in answer.remedies[0].change.patch) == ["a", "b", "c"]


def test_whatif_gives_the_cause(tmp_path):
    path = tmp_path / "in.yaml"
    path.write_text(yaml.safe_dump_all([*objects({"b-r1-1": 4, "b-r1-2": 4, "b-r2-1": 4}), in_rack("j", 2)]))
    (effect,) = gangsched_json("whatif", "-f", str(path), "--drain", "b-r1-2")["displaced"]
    assert (effect["cause"], "1 node by a cordon" in effect["summary"]) == ("topology", True)


@pytest.mark.parametrize(
    ("pods", "quota", "expected"), [(2, 100, (2, "topology")), (3, 100, (0, "topology")), (2, 8, (1, "queue"))]
)
@pytest.mark.parametrize("suspend", [False, True])
def test_copies_fit_only_if_kueue_admits_them(tmp_path, pods, quota, expected, suspend):
    cluster, wanted = tmp_path / "cluster.yaml", tmp_path / "job.yaml"
    cluster.write_text(yaml.safe_dump_all([*objects()[:6], *queue("q", quota)]))
    wanted.write_text(yaml.safe_dump(in_rack("j", pods, suspend=suspend)))
    fit = gangsched_json("whatif", "-f", str(cluster), "--fit", str(wanted))["fit"]
    assert (fit["copies"], fit["cause"]) == expected
