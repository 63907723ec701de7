"""Cluster dumps, and the text that kubectl accepts."""

import json

import pytest
import yaml
from attrs import evolve
from click.testing import CliRunner

from benchmarks.inputs.dump_loading import node, pod
from gangsched.cli.run import run
from gangsched.config import load_config
from gangsched.manifests import Decoder, InputError, read_files
from tests.in_full import in_full

CONTAINERS = [{"name": "c", "image": "x"}]


@pytest.fixture
def read(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def read(content, name="dump"):
        if isinstance(content, list):
            content = "\n".join(json.dumps(each, indent=1) for each in content)
        (tmp_path / name).write_bytes(content if isinstance(content, bytes) else content.encode())
        return read_files([name])

    return read


def listing(*items, kind="List", **metadata):
    return {"apiVersion": "v1", "items": list(items), "kind": kind, "metadata": metadata}


def raw(item, **metadata):
    bare = {key: value for key, value in item.items() if key not in ("apiVersion", "kind")}
    return {"kind": f"{item['kind']}List", "apiVersion": "v1", "metadata": metadata, "items": [bare]}


def written(kind, api, spec, name="x", **metadata):
    return {"apiVersion": api, "kind": kind, "metadata": {"name": name, **metadata}, "spec": spec}


def logs(text):
    return b"\n==== START logs for pod a/b ====\n" + text + b"==== END logs for pod a/b ====\n"


NODE, POD, OTHER = node(0), pod(1, 1), pod(2, 1)
WAITING = {**POD, "spec": {**POD["spec"], "nodeName": None}}
EVENTS = [("ADDED", WAITING), ("ADDED", OTHER), ("BOOKMARK", {}), ("MODIFIED", POD), ("DELETED", OTHER)]
FORMS = {
    "JSON list": [listing(NODE, POD), listing()],
    "YAML list": yaml.safe_dump(listing(NODE, POD)),
    "raw lists": [raw(NODE), raw(POD)],
    "raw lists with sorted keys": json.dumps(raw(NODE), sort_keys=True) + json.dumps(raw(POD), sort_keys=True),
    "JSON between YAML separators": f"{json.dumps(NODE)}\n---\n{json.dumps(POD)}",
    "watch events": [NODE, *({"type": kind, "object": obj} for kind, obj in EVENTS)],
    "a watch without events": [NODE, WAITING, POD],
    "logs": json.dumps(raw(NODE)).encode() + logs(b'---\n{"a": \xff') + json.dumps(raw(POD)).encode() + logs(b""),
    "PowerShell": json.dumps(listing(NODE, POD), indent=4).replace("\n", "\r\n").encode("utf-16"),
}


@pytest.mark.parametrize("name", ["dump", "dump.yaml"])
@pytest.mark.parametrize("content", FORMS.values(), ids=FORMS)
def test_every_form_of_dump_gives_the_same_objects(content, name, read):
    loaded = read(content, name)
    first, second = loaded.objects
    assert (first.name, second.name, second.node_name, second.priority) == ("node-0", "app-0-00001", "node-0", 1000)
    assert (loaded.is_dump, loaded.warnings) == (True, ())


def test_a_folder_tree_is_read_only_where_cluster_info_wrote_it(tmp_path):
    for name, content in {"nodes.json": NODE, "team/pods.json": POD, "old/pod.json": OTHER}.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(json.dumps(raw(content)))
    loaded = read_files([str(tmp_path)])
    assert [obj.name for obj in loaded.objects] == ["node-0", "app-0-00001"]
    assert loaded.warnings == (f"{tmp_path / 'old'}: subfolders are not read; name them with -f",)


def test_a_cut_list_is_refused_wherever_it_is_cut(read):
    text = json.dumps(listing(*2 * [written("Namespace", "v1", {})]))
    for length in range(1, len(text)):
        with pytest.raises(InputError):
            read(text[:length])


def test_a_partial_page_is_named(read):
    (warning,) = read([raw(NODE, remainingItemCount=7)]).warnings
    assert "NodeList is a partial page (remainingItemCount is 7)" in warning


def test_trimming_changes_nothing_that_the_scheduler_reads(read):
    _, first, second = read([NODE, POD, OTHER]).objects
    (whole,) = Decoder().decode({**POD, "metadata": {**POD["metadata"], "resourceVersion": None}})
    conditions = (whole.condition("Ready"), whole.condition("PodScheduled"))
    assert in_full(first) == in_full(whole.with_status(evolve(whole.status, conditions=conditions)))
    assert first.spec is second.spec


def test_a_new_pod_may_name_a_class_that_only_the_pods_of_the_dump_show(read):
    new = written("Pod", "v1", {"containers": CONTAINERS, "priorityClassName": "service"})
    assert read([new, NODE, POD]).objects[0].priority == 1000


def test_a_server_may_send_fields_and_values_that_a_user_may_not_write(read):
    spec = {**POD["spec"], "nodeSelectors": {}, "restartPolicy": "Sometimes"}
    unknown, invalid = read([NODE, {**POD, "spec": spec}]).warnings
    assert "nodeSelectors: this is not a known field of PodSpec" in unknown
    assert 'spec.restartPolicy: found text "Sometimes"' in invalid
    with pytest.raises(InputError, match="did you mean nodeSelector"):
        read([{**POD, "spec": spec}, written("Pod", "v1", spec)])


def controllers():
    stored = {"namespace": "team-0", "uid": "1", "resourceVersion": "1"}
    owner = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web", "uid": "1", "controller": True}
    spec = {"selector": {"matchLabels": {"app": "app-0"}}, "template": {"spec": {"containers": CONTAINERS}}}
    return [
        written("ReplicaSet", "apps/v1", spec, "app-0", ownerReferences=[owner], **stored),
        written("Deployment", "apps/v1", spec, "web", **stored),
        written("DaemonSet", "apps/v1", spec, **stored),
    ]


def test_a_healthy_dump_prints_one_line_and_pods_know_their_workload(read):
    assert read([listing(*controllers(), NODE, POD)]).objects[-1].workload == ("Deployment", "web")
    result = CliRunner().invoke(run, ["dump"])
    assert result.stderr == "read nodes: 1, pods: 1 (0 pending, 0 finished)\n"
    assert result.exit_code == 0


@pytest.mark.parametrize("beside, code", [([], 1), ([POD], 1), ([WAITING], 0)])
def test_skipped_work_is_named_and_is_no_success_by_itself(beside, code, read):
    read([NODE, written("Thing", "example.com/v1", {"roles": [{"spec": {"containers": CONTAINERS}}]}), *beside])
    result = CliRunner().invoke(run, ["dump", "-o", "json"])
    reason = "Thing of example.com/v1 is not read"
    assert json.loads(result.stdout)["skipped"] == [dict(kind="Thing", namespace="default", name="x", reason=reason)]
    assert f"Thing/x: its pods are skipped: {reason}" in result.stderr
    assert result.exit_code == code


@pytest.mark.parametrize(
    "fields, value, repeated",
    [
        ("value: 1, <<: {value: 2}", 2, False),
        ("<<: {value: 2}, value: 1", 1, False),
        ("<<: [{value: 2}, {value: 3}]", 2, False),
        ("<<: {value: 2}, <<: {value: 3}", 3, False),
        ("value: 1, <<: {value: 2}, value: 3", 3, True),
        ('"value": 1, "value": 4', 4, True),
        ("value: 1e+06", 10**6, False),
        ('"value": 2.0', 2, False),
        ('value: !!int "5"', 5, False),
    ],
)
def test_text_is_read_as_kubectl_reads_it(fields, value, repeated, read):
    head = '"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "c", "namespace": "a"}'
    loaded = read(f"{{{head},\n{fields}}}", "c.yaml")
    assert loaded.objects[0].value == value
    assert loaded.warnings == ('c.yaml:2: key "value" is repeated; as in kubectl, the last value counts',) * repeated


@pytest.mark.parametrize(
    "bound, allowed",
    [
        ({"minAvailable": 1}, 3),
        ({"minAvailable": "50%"}, 1),
        ({"maxUnavailable": 1}, 0),
        ({"maxUnavailable": "50%"}, 2),
    ],
)
def test_a_budget_without_status_is_computed_from_its_pods(bound, allowed, read):
    selector = {"matchExpressions": [{"key": "app", "operator": "In", "values": ["app-0"]}]}
    budget = written("PodDisruptionBudget", "policy/v1", {"selector": selector, **bound}, namespace="team-0")
    loaded = read([budget, NODE, WAITING, *(pod(number, 1) for number in (2, 3, 4, 5, 4000))])
    assert (loaded.objects[0].disruptions_allowed, loaded.warnings) == (allowed, ())


def test_a_coscheduling_group_has_the_priority_of_its_pods(read):
    member = written(
        "Pod", "v1", {"containers": CONTAINERS, "priority": 7}, labels={"scheduling.x-k8s.io/pod-group": "x"}
    )
    group, member = read([written("PodGroup", "scheduling.x-k8s.io/v1alpha1", {"minMember": 2}), member]).objects
    assert (group.minimum, group.priority, member.group_key) == (2, 7, group.key)


def test_neighbouring_versions_are_read(read):
    spec = {"schedulingPolicy": {"gang": {"minCount": 2}}, "disruptionMode": "PodGroup"}
    (group,) = read([written("PodGroup", "scheduling.k8s.io/v1alpha2", spec)]).objects
    assert (group.minimum, group.disruption_mode) == (2, "all")
    config = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
    (profile,) = load_config({**config, "profiles": [{"percentageOfPlacementsToScore": 30}]}).profiles
    assert profile.percentage_of_placements_to_score == 30


@pytest.mark.parametrize("phase, count", [("Pending", 1), ("Completed", 0)])
def test_a_job_that_has_no_pods_yet_is_named(phase, count, read):
    job = {**written("Job", "batch.volcano.sh/v1alpha1", {}, uid="1"), "status": {"state": {"phase": phase}}}
    warning = (
        "dump: Job/x: its pods are skipped: the dump holds none; "
        "remove its uid and resourceVersion to expand it into new pods"
    )
    assert read([NODE, POD, job]).warnings == count * (warning,)


def test_a_name_that_no_server_accepts_is_refused_in_a_dump_too(read):
    with pytest.raises(InputError, match=r"metadata\.name: found text"):
        read([{**NODE, "metadata": {**NODE["metadata"], "name": "node\x1b[31m"}}])


def test_scalars_are_read_as_kubectl_reads_them(read):
    template = {"metadata": {"labels": {"commit": "HASH", "bytes": "BYTES", "letter": "n"}}}
    template["spec"] = {"containers": CONTAINERS, "restartPolicy": "Never"}
    jobs = [written("Job", "batch/v1", {"suspend": word, "template": template}, name=word) for word in "yn"]
    text = "---\n".join("\ufeff" + yaml.dump(job) for job in jobs)
    (only,) = read(text.replace("HASH", "5976e84321").replace("BYTES", "!!binary aGk=")).objects
    assert only.labels.items() >= {"job-name": "n", "commit": "5976e84321", "bytes": "hi", "letter": "n"}.items()


def test_a_failed_request_and_a_missing_separator_are_named(read):
    with pytest.raises(InputError, match="pods is forbidden"):
        read([{"apiVersion": "v1", "kind": "Status", "message": "pods is forbidden"}])
    assert "put --- between them" in read(yaml.dump(listing(NODE)) + yaml.dump(listing())).warnings[2]


@pytest.mark.parametrize(
    ("fields", "wrong"),
    [
        ({"manualSelector": True}, "spec.selector"),
        ({"completionMode": "Indexed", "maxFailedIndexes": 1}, "spec.backoffLimitPerIndex"),
        ({"podFailurePolicy": {"rules": []}}, "spec.restartPolicy"),
    ],
)
def test_job_fields_that_need_each_other(read, fields, wrong):
    template = {"spec": {"containers": CONTAINERS, "restartPolicy": "OnFailure"}}
    with pytest.raises(InputError, match=wrong):
        read([written("Job", "batch/v1", {**fields, "template": template})])


def test_a_queue_on_the_owner_counts_with_a_warning_that_volcano_takes_it_from_the_pods(read):
    queue = "scheduling.volcano.sh/queue-name"
    template = {"spec": {"containers": CONTAINERS, "restartPolicy": "Never", "schedulerName": "volcano"}}
    annotations = {queue: "research", "scheduling.volcano.sh/group-min-member": "1"}
    loaded = read([written("Job", "batch/v1", {"template": template}, annotations=annotations)])
    assert loaded.objects[0].annotations[queue] == "research"
    assert "reads it on the pod template" in loaded.warnings[0]
