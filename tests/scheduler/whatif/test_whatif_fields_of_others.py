"""``whatif`` keeps the fields of others, and tries each reading if no record tells who wrote a field.

tests/scheduler/live/test_real_applies.py compares the merged templates with those of a real API server.
"""

import json
from copy import deepcopy

import pytest

from gangsched import Engine
from gangsched.manifests.dumps.fields_of_others import LAST_APPLIED, FieldsOfOthers, fields_of_others
from gangsched.manifests.reading.own_annotations import FIELDS_OF_OTHERS
from gangsched.redaction.file_filter import FileFilter
from gangsched.redaction.redact import redacted
from gangsched.whatif.merging import merged
from gangsched_framework.errors import InputError
from tests import training_manifests
from tests.dump_manifests import dumped
from tests.rollout_manifests import deployment, dumped_deployment, leader_worker_set, nodes, stateful_set
from tests.scheduler.cli.command import gangsched
from tests.scheduler.why.manifests import loaded

WEB = "Deployment/default/web"
AGENT = {"name": "agent", "image": "agent:1", "resources": {"requests": {"cpu": "100m"}}}
PROBE = {"readinessProbe": {"tcpSocket": {"port": 80}}}
REFUSAL = "kubectl get --show-managed-fields"


def web(image="v1", *sidecars, main=None, **pod_spec):
    manifest = deployment(image, pod_spec=pod_spec)
    containers = manifest["spec"]["template"]["spec"]["containers"]
    containers[0] |= {"imagePullPolicy": "Always", **(main or {})}
    containers += deepcopy(sidecars)
    return manifest


def annotated(manifest, key, text):
    return manifest | {"metadata": manifest["metadata"] | {"annotations": {key: text}}}


def after_kubectl(stored, applied):
    return annotated(stored, LAST_APPLIED, json.dumps(applied))


def objects(stored, free_cpu=None):
    """The service fills three nodes. With ``free_cpu``, there is a fourth with that much CPU."""
    machines = nodes(3 if free_cpu is None else 4)
    if free_cpu is not None:
        machines[3]["status"]["allocatable"]["cpu"] = free_cpu
    return [*map(dumped, machines), *dumped_deployment((stored, ["n0", "n1", "n2"]))]


def checked(stored, written, free_cpu=None):
    return loaded(*objects(stored, free_cpu)).whatif(add=[written], fail_on="stranded")


def stuck(answer):
    return [each["stuck"] for each in answer.document().get("rollouts", ())]


def doubts(answer):
    return [line for line in answer.document()["not_judged"] if "only the cluster's workload" in line]


@pytest.mark.parametrize(("free_cpu", "is_stuck"), [("50m", True), ("100m", False)])
def test_the_new_pods_need_room_for_the_sidecar_of_others(free_cpu, is_stuck):
    answer = checked(after_kubectl(web("v1", AGENT), web("v1")), web("v2"), free_cpu)
    assert (stuck(answer), answer.passes, doubts(answer)) == ([is_stuck], not is_stuck, [])


@pytest.mark.parametrize(
    ("stored", "written", "free_cpu", "part"),
    [
        (web("v1", AGENT), web("v1"), None, "containers.agent"),
        (web("v1", AGENT), web("v2"), "50m", "containers.agent"),
        (web(main=PROBE), web(), None, "containers.main.readinessProbe"),
        (web(nodeSelector={"pool": "full"}), web("v2"), "8", "nodeSelector"),
    ],
)
def test_a_verdict_that_depends_on_the_writer_is_refused(stored, written, free_cpu, part):
    with pytest.raises(InputError, match=f"{WEB}: only the cluster's workload has {part}, .*{REFUSAL}"):
        checked(stored, written, free_cpu)


def test_a_removed_probe_beside_an_added_sidecar_is_tried_too():
    """If both were added, nothing rolls out. If both were removed, the new pods fit. Only the mix gets stuck."""
    with pytest.raises(InputError, match=REFUSAL):
        checked(web("v1", AGENT, main=PROBE), web("v1"), "50m")
    assert checked(web("v1", AGENT, main=PROBE), web("v1"), "100m").passes


@pytest.mark.parametrize(
    ("written", "free_cpu", "rollouts"), [(web("v1"), "8", []), (web("v2"), "8", [False]), (web("v2"), None, [True])]
)
def test_if_the_verdicts_agree_the_field_stays_and_the_doubt_is_named(written, free_cpu, rollouts):
    answer = checked(web("v1", AGENT), written, free_cpu)
    (doubt,) = doubts(answer)
    assert (stuck(answer), answer.passes) == (rollouts, True not in rollouts)
    assert doubt.startswith(f"{WEB}: whether you have removed containers.agent,")


def test_the_verdict_is_that_of_the_checks_if_there_are_any():
    engine = loaded(*objects(web("v1", AGENT)))
    assert doubts(engine.whatif(add=[web()], fail_on="failed"))
    with pytest.raises(InputError, match=REFUSAL):
        engine.whatif(add=[web()])


@pytest.mark.parametrize(
    ("stored", "written"),
    [
        (web(main=PROBE), web("v2")),
        (web(main={"name": "old"}), web()),
        (web(main={"resources": {"requests": {"cpu": 2}}}), web(main={"resources": {"limits": {"cpu": 1}}})),
    ],
    ids=["no scheduler reads it", "the only container is the author's", "it would be invalid if it stayed"],
)
def test_a_field_is_in_no_doubt_if(stored, written):
    answer = checked(stored, written, "8")
    assert (stuck(answer), doubts(answer)) == ([False], [])


def test_each_reading_gets_the_manifest_of_standard_input(tmp_path):
    (dump := tmp_path / "dump.json").write_text("\n".join(map(json.dumps, objects(web("v1", AGENT)))))
    result = gangsched("whatif", "-f", str(dump), "--add", "-", "--fail-on", "stranded", stdin=json.dumps(web()))
    assert (result.exit_code, result.stdout, REFUSAL in result.stderr) == (2, "", True)


@pytest.mark.parametrize("service", [stateful_set, leader_worker_set])
def test_the_managers_of_the_other_kinds_tell_of_a_patched_selector(service):
    written, stored = service("v1"), service("v1", pod_spec={"nodeSelector": {"pool": "a"}})
    template = {"f:spec": {"f:containers": {'k:{"name":"main"}': {".": {}, "f:image": {}}}}}
    of_author = {"f:selector": {}, "f:template": template}
    if service is leader_worker_set:
        of_author = {"f:leaderWorkerTemplate": {"f:size": {}, "f:workerTemplate": template}}
    stored["metadata"]["managedFields"] = [{"manager": "helm", "operation": "Apply", "fieldsV1": {"f:spec": of_author}}]
    of_others = fields_of_others(stored)
    assert not any(path[-1] == "image" for path in of_others.paths)
    assert merged(written, stored, of_others)["spec"] == stored["spec"] != written["spec"]


def group_of_two(image, *sidecars):
    each = web(image, *sidecars)["spec"]["template"]
    return training_manifests.leader_worker_set(each, each, size=2)


@pytest.mark.parametrize(("image", "sidecar_cpu", "rollouts"), [("v1", 1, []), ("v2", 1, [False]), ("v2", 99, [True])])
def test_a_leader_worker_set_keeps_the_sidecars_of_others(image, sidecar_cpu, rollouts):
    sidecar = AGENT | {"resources": {"requests": {"cpu": sidecar_cpu}}}
    stored = group_of_two("v1", sidecar)
    workload, *rest = training_manifests.dumped_group(stored, ["n0", "n1"])
    engine = loaded(*map(dumped, nodes(2)), after_kubectl(workload, group_of_two("v1")), *rest)
    assert stuck(engine.whatif(add=[group_of_two(image)])) == rollouts


def test_a_checkpoint_keeps_the_record(tmp_path):
    loaded(*objects(after_kubectl(web("v1", AGENT), web()))).save(tmp_path / "engine.json")
    assert stuck(Engine.load(tmp_path / "engine.json").whatif(add=[web()], fail_on="stranded")) == []


def test_null_deletes_a_field_of_others():
    stored = after_kubectl(web(nodeSelector={"pool": "full"}), web())
    assert stuck(checked(stored, web(), "8")) == []
    assert stuck(checked(stored, web(nodeSelector=None), "8")) == [False]


def test_others_may_use_a_field_of_a_newer_release_but_the_manifest_may_not():
    stored = after_kubectl(web("v1", AGENT | {"newerField": 1}), web())
    assert stuck(checked(stored, web())) == []
    with pytest.raises(InputError, match=r"containers\[0\]\.resorces"):
        checked(stored, web(main={"resorces": {}}))


def test_a_dump_keeps_the_record_but_no_secret_in_a_name():
    token = "ghp_" + "a1B2c3" * 6
    stored = web("v1", AGENT | {"env": [{"name": "HIDDEN", "value": "1"}]}, nodeSelector={token: "a"})
    kept = FileFilter().filtered(redacted(after_kubectl(stored, web())))
    agent = ("template", "spec", "containers", "agent")
    expected = {(*agent, "name"), (*agent, "image"), (*agent, "resources", "requests", "cpu")}
    assert fields_of_others(kept).paths == expected
    assert token not in json.dumps(kept)
    assert redacted(deepcopy(kept)) == kept


def test_a_checkpoint_of_2_1_0_has_only_the_paths_and_names_ports_otherwise():
    stored = web(main={"ports": [{"containerPort": 80}, {"name": "metrics", "containerPort": 90}]})
    ports = ("template", "spec", "containers", "main", "ports")
    text = json.dumps([(*ports, "0", "containerPort"), (*ports, "metrics", "name")])
    expected = frozenset([(*ports, "80", "containerPort"), (*ports, "90", "name")])
    assert FieldsOfOthers.parse(text, stored) == FieldsOfOthers(expected, is_server_side=False, has_settings=False)


def test_a_dump_drops_the_name_of_a_port_which_removes_nothing():
    written = web(main={"ports": [{"name": "http", "containerPort": 80}]})
    assert stuck(checked(redacted(deepcopy(written)), written)) == []


@pytest.mark.parametrize("key", [LAST_APPLIED, FIELDS_OF_OTHERS])
@pytest.mark.parametrize("text", ['{"spec":{"template":' + '{"a":' * 2000 + "1" + "}" * 2002, "{", "null", "[1]"])
def test_an_unreadable_annotation_is_no_record(key, text):
    with pytest.raises(InputError, match=REFUSAL):
        checked(annotated(web("v1", AGENT), key, text), web())
