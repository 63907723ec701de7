"""HyperNodes and subgroups. The answers are model-labelled from Volcano's source."""

import json
import re
from pathlib import Path

import pytest
import yaml

from gangsched_framework.hypernodes import NetworkTopology
from gangsched_framework.testing import make_pod
from tests.scheduler.cli.command import gangsched, gangsched_json
from tests.scheduler.engine.volcano.cluster import bound, cluster, conf, job
from tests.scheduler.engine.volcano.racks import (
    POD,
    RACK,
    TIERS,
    after,
    hypernode,
    manifest,
    pairs,
    racks,
    racks_of,
    vcjob,
    warned,
)

ROOT = Path(__file__).resolve().parents[4]


@pytest.mark.parametrize(
    ("submitted", "expected"),
    [
        (vcjob(2, RACK), "bb"),
        (vcjob(3, {"highestTierName": "rack"}), "aaa"),
        (vcjob(5, RACK), ""),
        (vcjob(4, {"highestTierAllowed": 2}), "cccc"),
        (vcjob(5, {"mode": "soft"}), "aaabb"),
        (vcjob(5, RACK, minAvailable=4), "cccc"),
        (vcjob(6, RACK, minAvailable=5), ""),
        (vcjob(4, RACK, minAvailable=2), "cccc"),
        (vcjob(4, partitions=pairs(2)), "bbaa"),
        (vcjob(4, RACK, partitions=pairs(2)), "cccc"),
        (vcjob(10, partitions=pairs(5, 1)), "bbaacccc"),
        (vcjob(10, partitions=pairs(5, 5, None)), ""),
    ],
)
def test_a_job_takes_the_fullest_hypernode_of_the_lowest_tier(submitted, expected):
    assert racks_of(after([*racks(a=3, b=2, c=4), submitted])) == expected


@pytest.mark.parametrize(
    ("requests", "expected"),
    [
        ([(9, "1Gi"), (1, "1Gi"), (1, "1Gi")], ["j-1", "j-2"]),
        ([(0.5, "9Gi"), (2, "1Gi"), (2, "1Gi")], ["j-1", "j-2"]),
        ([(9, "1Gi"), (1, "9Gi"), (1, "1Gi")], []),
    ],
)
def test_unequal_pods_need_room_for_any_that_reach_the_minimum(requests, expected):
    """The rack has 4 CPUs and 8Gi, and the job needs two of its pods."""
    group, *_ = job("j", minimum=2, network_topology=NetworkTopology(tier=1))
    pods = [
        make_pod(f"j-{at}").scheduler("volcano").in_group("j").requests(cpu=cpu, memory=memory).obj()
        for at, (cpu, memory) in enumerate(requests)
    ]
    engine = cluster(conf("allocate", *TIERS), hypernode("a", 1, "n"), group, *pods)
    assert bound(engine) == expected


def with_policy(size, **policy):
    """A PodGroup from a server, with two pods of each of two roles. It needs one subgroup of ``size`` pods."""
    policies = [{"name": "p", "subGroupSize": size, "minSubGroups": 1, "networkTopology": RACK, **policy}]
    spec = {"minMember": 2, "subGroupPolicy": policies}
    group = manifest("scheduling.volcano.sh/v1beta1", "PodGroup", "j", spec=spec)
    group["metadata"] |= {"uid": "1", "resourceVersion": "1"}
    pods = [manifest("v1", "Pod", f"j-{at}", spec={**POD, "schedulerName": "volcano"}) for at in range(4)]
    for pod, role in zip(pods, "xxyy", strict=True):
        pod["metadata"] |= {"labels": {"role": role}, "annotations": {"scheduling.k8s.io/group-name": "j"}}
    return [group, *pods]


@pytest.mark.parametrize(
    ("submitted", "expected", "why"),
    [
        (with_policy(2, labelSelector={"matchLabels": {"role": "y"}}), "acbb", ""),
        (with_policy(3, labelSelector={"matchLabels": {"role": "y"}}), "", "needs 1 subgroup of 3 pods and has 0"),
        (with_policy(2), "bb", ""),
        (with_policy(4), "", "subgroup p must fit into one HyperNode"),
        (with_policy(2, labelSelector={"matchExpressions": [{"key": "k", "operator": "Is"}]}), "", "and has 0"),
    ],
)
def test_without_label_keys_the_selected_pods_form_one_subgroup(submitted, expected, why):
    engine = after([*racks(a=1, b=2, c=1), *submitted])
    assert racks_of(engine) == expected
    assert not why or why in engine.why("j").summary


def test_a_running_job_grows_only_in_its_rack_and_follows_the_hypernode():
    engine = after([*racks(a=2, b=3), vcjob(2, RACK)], [vcjob(3, RACK, minAvailable=2)])
    assert racks_of(engine) == "aa"
    engine.apply(hypernode("b", 1, "b0"), hypernode("a", 1, {"regexMatch": {"pattern": r"^(?i)A[[:digit:]]\z|b2"}}))
    engine.run()
    assert engine.bindings["default/j-w-2"] == "b2"


def test_the_annotations_of_a_deployment_keep_it_in_one_rack():
    meta = {"labels": {"a": "b"}, "annotations": {"volcano.sh/network-topology-highest-tier": "1"}}
    template = {"metadata": meta, "spec": {**POD, "schedulerName": "volcano"}}
    spec = {"replicas": 2, "selector": {"matchLabels": {"a": "b"}}, "template": template}
    assert racks_of(after([*racks(a=1, b=2), manifest("apps/v1", "Deployment", "j", spec=spec)])) == "bb"


@pytest.mark.parametrize(
    ("topology", "tiers", "fix"),
    [
        ({"highestTierName": "rak"}, TIERS, 'did you mean "rack"?'),
        ({"mode": "hard"}, TIERS, "it names no tier"),
        ({"highestTierAllowed": 3}, TIERS, "the highest tier is 2"),
        (RACK, ("gang",), "network-topology-aware is not enabled"),
    ],
)
def test_a_constraint_that_does_nothing_draws_a_warning(topology, tiers, fix):
    engine = after([*racks(a=1, b=1), vcjob(2, topology)], tiers=tiers)
    assert racks_of(engine) == "ab"
    assert fix in warned(engine.fork())


@pytest.mark.parametrize(
    ("broken", "text", "code_of_dump"),
    [
        (hypernode("x", 3, "x", kind="HyperNode"), "cycle, x > x", 1),
        (hypernode("x", 2, "a", kind="HyperNode"), "a is a member of both spine and x", 1),
        (hypernode("x", 1, {"regexMatch": {"pattern": "a("}}), "members[0].selector.regexMatch.pattern", 0),
        (hypernode("x", 1, {"regexMatch": {"pattern": "(?!a)"}}), "(?! is not supported", 0),
        (hypernode("x", 1, {"labelMatch": {}}), "an empty selector", 0),
        (hypernode("x", 1, {"labelMatch": {"matchExpressions": [{"key": "k", "operator": "Is"}]}}), "operator", 0),
    ],
)
def test_a_broken_hypernode_is_an_error_in_a_file_and_a_warning_in_a_dump(broken, text, code_of_dump):
    served = {**broken, "metadata": {"name": "x", "uid": "1", "resourceVersion": "1"}}
    for each, code in ((broken, 2), (served, code_of_dump)):
        result = gangsched("run", "-f", "-", stdin=yaml.safe_dump_all([*racks(a=2), vcjob(2, RACK), each]))
        assert (result.exit_code, text in result.stderr) == (code, True)


def test_both_commands_of_the_manual_place_the_job_alike(monkeypatch):
    monkeypatch.chdir(ROOT / "examples/racks")
    commands = re.findall(
        r"gangsched (run .*(?:composite|partitions).*)", (ROOT / "docs/reference/volcano.md").read_text()
    )
    placed = [sorted(gangsched_json(*command.split())["bindings"].items()) for command in commands]
    assert [[node[0] for _, node in each] for each in placed] == [list("bbcc")] * 2


def test_a_replay_follows_the_hypernodes_of_its_trace(tmp_path):
    events = [{"t": 0, "add": each} for each in (*racks(a=1, b=1, c=1), vcjob(2, RACK))]
    events += [
        {"t": 5, "delete": {"kind": "HyperNode", "name": "c"}},
        {"t": 9, "update": hypernode("b", 1, "b0", "c0")},
        {"t": 20, "add": vcjob(1, {"highestTierName": "rak"}, "k")},
    ]
    trace, config = tmp_path / "trace.jsonl", ROOT / "examples/racks/volcano.conf"
    trace.write_text("".join(json.dumps(line) + "\n" for line in ({"gangsched_trace": 1}, *events)))
    result = gangsched("replay", str(trace), "-c", str(config), "-o", "json")
    assert 'did you mean "rack"?' in result.stderr
    assert json.loads(result.stdout)["bindings"] == {
        "default/j-w-0": "b0",
        "default/j-w-1": "c0",
        "default/k-w-0": "a0",
    }


def test_hypernodes_belong_among_the_manifests_and_not_in_a_file_of_nodes():
    file = str(ROOT / "examples/racks/cluster.yaml")
    refused = gangsched("run", "--nodes", file, "-f", "-", stdin=json.dumps(vcjob(1)))
    assert (refused.exit_code, "put it among the manifests" in refused.stderr) == (2, True)
    assert gangsched("run", "-f", file, "-f", "-", stdin=json.dumps(vcjob(1))).exit_code == 0


def test_a_train_job_has_the_topology_of_its_runtime():
    api, pods = "trainer.kubeflow.org/v1alpha1", {"parallelism": 2, "template": {"spec": POD}}
    template = {"spec": {"replicatedJobs": [{"name": "w", "template": {"spec": pods}}]}}
    spec = {"podGroupPolicy": {"volcano": {"networkTopology": RACK}}, "template": template}
    runtime = manifest(api, "ClusterTrainingRuntime", "r", spec=spec)
    train = manifest(api, "TrainJob", "j", spec={"runtimeRef": {"name": "r"}})
    assert racks_of(after([*racks(a=1, b=2), runtime, train])) == "bb"


@pytest.mark.parametrize(("size", "expected"), [(1, {"a"}), (10, {"a", "b"})])
def test_pods_without_requests_cross_racks_with_a_warning(size, expected):
    submitted = vcjob(size, RACK)
    submitted["spec"]["tasks"][0]["template"] = {"spec": {"containers": [{"name": "c", "image": "i"}]}}
    engine = after([*racks(a=1, b=1), submitted])
    assert set(racks_of(engine)) == expected
    assert ("give every pod a request" in warned(engine)) == (len(expected) > 1)
