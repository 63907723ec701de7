"""The changes that ``whatif`` makes, and what it says that it does not judge about them."""

import pytest

from gangsched.whatif import changes
from tests import dump_manifests as dump
from tests import kueue_manifests as kueue
from tests.scheduler.cli.whatif_answers import document, whatif
from tests.scheduler.why.manifests import GPU, as_list, dumped, loaded, node, obj, owned_by, pod, queue, template
from tests.scheduler.why.situations import running_on

TEAM = [{"key": "team", "effect": "NoSchedule"}]
REPAIR = [{"key": "repair", "effect": "NoExecute"}]
DELETING = {"deletionTimestamp": "2026-03-02T09:00:00Z"}
AGENT = obj("apps/v1", "DaemonSet", "agent", spec={"template": template(0, 2, restartPolicy="Always")})


def added(text, *manifests):
    """The GPUs and the number of pods of each new node."""
    engine = loaded(*manifests)
    old = set(engine.cluster.nodes)
    changes.add_nodes(engine, text)
    engine.run()
    new = (each for name, each in engine.cluster.nodes.items() if name not in old)
    return {each.name: (each.node.allocatable.get(GPU), len(each.pods)) for each in new}


@pytest.mark.parametrize(
    ("text", "nodes", "expected"),
    [
        ("2", [node("a", 2), node("c", 4), node("b", 4)], {"b-new-1": (4, 0), "b-new-2": (4, 0)}),
        ("1", [node("a", 2, taints=TEAM), node("b", 4)], {"b-new-1": (4, 0)}),
        ("1xa", [node("a", 2), node("b"), node("c")], {"a-new-1": (2, 0)}),
        ("1xnode/a", [node("a", 2)], {"a-new-1": (2, 0)}),
        ("1x4gpu", [node("a")], {"node-new-1": (4, 0)}),
        ("1x4gpu", [node("4gpu", 2)], {"4gpu-new-1": (2, 0)}),
        ("1x4gpu", [node("a"), AGENT], {"node-new-1": (4, 1)}),
    ],
)
def test_new_nodes_are_like_the_commonest_a_named_one_or_a_shape(text, nodes, expected):
    assert added(text, *nodes) == expected


@pytest.mark.parametrize("name", ["nodes.json", "2"])
def test_the_nodes_of_a_file_are_added_with_their_daemon_sets(name, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / name).write_text(as_list([node("b", 4)]))
    assert added(name, node("a"), AGENT) == {"b": (4, 1)}


def test_only_a_copy_of_a_node_gets_the_daemon_pods_that_just_this_node_has():
    agent = running_on("agent", 0, "node", owned_by("apps/v1", "DaemonSet", "agent"))
    assert added("1xnode", node("node"), node("b"), node("c"), agent) == {"node-new-1": (8, 1)}


@pytest.mark.parametrize(
    ("nodes", "change", "message"),
    [
        ([node("a")], ("--add-nodes", "0"), "--add-nodes: cannot add 0 nodes; give a count from 1 to 10,000"),
        ([node("a")], ("--add-nodes", "10001"), "--add-nodes: cannot add 10,001 nodes; give a count from 1 to 10,000"),
        ([node("a")], ("--add-nodes", "10000xb"), "--add-nodes: node b is not known"),
        (
            [node("a")],
            ("--add-nodes", [node("a")]),
            "--add-nodes: node a exists already; rename it, or update it with --add",
        ),
        ([node("gpu-7")], ("--drain", "gpu7"), '--drain: node gpu7 is not known; did you mean "gpu-7"?'),
        ([], ("--add-nodes", "1"), "--add-nodes: the cluster has no node to copy; give a shape, such as 2x8gpu"),
    ],
)
def test_a_change_that_cannot_be_made_is_refused(tmp_path, nodes, change, message):
    result = whatif(tmp_path, [*nodes, pod("p")], *change)
    assert (result.exit_code, result.stderr) == (2, f"{message}\n")


def test_a_name_that_is_no_file_and_no_count_is_refused_by_its_own_option(tmp_path):
    result = whatif(tmp_path, [node("a"), pod("p")], "--add-nodes", "absent.yaml")
    assert (result.exit_code, "absent.yaml" in result.stderr, "--nodes" in result.stderr) == (2, True, False)


@pytest.mark.parametrize(
    ("status", "starts"),
    [
        ({}, True),
        ({"allocatable": {"cpu": 32, "pods": 9}}, False),
        ({"conditions": [{"type": "Ready", "status": "True"}]}, False),
    ],
)
def test_a_node_manifest_with_any_status_replaces_the_resources(tmp_path, status, starts):
    edited = obj("v1", "Node", "a", {"labels": {"pool": "x"}}, status=status)
    assert (
        "starts" in document(tmp_path, [node("a"), pod("p", nodeSelector={"pool": "x"})], "--add", [edited])
    ) == starts


def test_a_file_to_delete_may_name_a_node_that_is_gone(tmp_path):
    answer = document(tmp_path, [node("a"), running_on("p")], "--delete", [node("gone"), node("a")])
    assert [each["evictedPods"] for each in answer["evicted"]] == [{"default/p": "deletion of a"}]


@pytest.mark.parametrize(
    ("old_taints", "meta", "evicted"),
    [
        ([], None, [{"default/p": "the taint repair of a"}]),
        (REPAIR, None, []),
        ([], DELETING, []),
        ([], owned_by("apps/v1", "DaemonSet", "agent"), []),
    ],
    ids=["a pod", "an old taint", "a terminating pod", "a DaemonSet"],
)
def test_only_a_new_taint_evicts_and_only_the_pods_that_a_drain_would(tmp_path, old_taints, meta, evicted):
    cluster = [node("a", taints=old_taints), running_on("p", meta=meta)]
    answer = document(tmp_path, cluster, "--add", [node("a", taints=REPAIR)])
    assert [each["evictedPods"] for each in answer.get("evicted", [])] == evicted


@pytest.mark.parametrize(
    ("new", "caveat"),
    [
        (obj("v1", "Secret", "s"), "the change has objects of the kind Secret, which the model does not read"),
        (
            obj("v1", "ConfigMap", "c"),
            "the change has objects of the kind ConfigMap, which the model does not read"
            "; give a scheduler's configuration with --with-config",
        ),
    ],
)
def test_only_the_unread_kinds_of_the_change_are_named(tmp_path, new, caveat):
    cluster = [node("a"), running_on("p"), obj("v1", "ServiceAccount", "old")]
    assert document(tmp_path, cluster, "--add", [new]) == {"not_judged": [caveat]}
    result = document(tmp_path, [*cluster, queue("q")], "--add", [new])
    [doubt] = result.pop("queueCheck")["doubts"]
    assert (result, doubt["object"].partition("/")[0]) == ({"not_judged": [caveat]}, new["kind"])


def test_a_first_queue_of_a_mistyped_kind_is_refused(tmp_path):
    mistyped = queue("q") | {"kind": "Qeueu"}
    (failure,) = document(tmp_path, [node("a")], "--add", [mistyped])["queueCheck"]["failures"]
    assert "did you mean Queue" in failure["message"]


@pytest.mark.parametrize(
    ("before", "after", "is_named"), [(True, False, True), (False, False, False), (True, True, False)]
)
def test_a_workload_is_named_only_if_the_change_deactivates_it(tmp_path, before, after, is_named):
    owner, workload, *pods = dump.admitted_job("j", 1)
    old, new = (workload | {"spec": workload["spec"] | {"active": each}} for each in (before, after))
    cluster = [kueue.node(), kueue.flavor(), *kueue.queue("x", 8), owner, old, *pods]
    caveat = "the change deactivates the Workload of Job/default/j, so Kueue would evict it; the model does not"
    assert (caveat in document(tmp_path, cluster, "--add", [new]).get("not_judged", [])) == is_named


def test_a_finished_pod_that_is_being_deleted_is_not_missed_again(tmp_path):
    meta = owned_by("example.com/v1", "Pipeline", "w")

    def caveats(**more):
        done = dumped(pod("done", meta=meta | more, nodeName="a"), phase="Succeeded")
        cluster = [node("a"), node("b"), done, running_on("busy", on="b", meta=meta)]
        return document(tmp_path, cluster, "--drain", "a").get("not_judged")

    assert caveats() == ["the change deletes finished pods of Pipeline/default/w, whose controller may run them again"]
    assert caveats(**DELETING) is None


def test_the_object_that_configures_kueue_on_openshift_is_no_misspelt_queue(tmp_path):
    configuration = obj("kueue.openshift.io/v1", "Kueue", "cluster", spec={})
    answer = document(tmp_path, [node("a"), queue("q")], "--add", [configuration])["queueCheck"]
    assert (len(answer["doubts"]), answer.get("failures", [])) == (1, [])
