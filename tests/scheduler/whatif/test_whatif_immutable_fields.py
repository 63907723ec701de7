"""``whatif`` plays no rollout that a server refuses for an immutable field, and its check fails."""

import json
from copy import deepcopy

import pytest

from gangsched.redaction.file_filter import FileFilter
from gangsched.redaction.redact import redacted
from tests.dump_manifests import dumped
from tests.rollout_manifests import dumped_deployment, leader_worker_set, nodes, service
from tests.scheduler.whatif.test_whatif_fields_of_others import WEB, checked, objects, web
from tests.scheduler.whatif.test_whatif_settings import with_spec
from tests.scheduler.why.manifests import loaded

OTHER_SELECTOR = {"matchExpressions": [{"key": "app", "operator": "Exists"}]}


def claim(storage="1Gi", **spec):
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": storage}}, **spec}
    return {"metadata": {"name": "data", "annotations": {"backup": "daily"}}, "spec": spec}


def written_set(**spec):
    return with_spec(
        web() | {"kind": "StatefulSet"}, **{"serviceName": "web", "volumeClaimTemplates": [claim()]} | spec
    )


def stored_set():
    """It has what a server fills in."""
    template = claim(volumeMode="Filesystem") | {"apiVersion": "v1", "kind": "PersistentVolumeClaim"}
    template["metadata"]["creationTimestamp"] = None
    template["status"] = {"phase": "Pending"}
    return dumped(written_set(podManagementPolicy="OrderedReady", volumeClaimTemplates=[template]))


def refusals(answer):
    return [line.partition(" first ")[2] for line in answer.document()["not_judged"] if "a cluster refuses" in line]


def refused_after(old, new):
    return refusals(loaded(*nodes(6), old).whatif(add=[new]))


def in_dump(stored):
    return FileFilter().filtered(redacted(stored))


FORMS = {"kubectl": stored_set, "dump": lambda: in_dump(stored_set()), "manifest": written_set}


@pytest.mark.quick(every=1)
@pytest.mark.parametrize("form", FORMS)
@pytest.mark.parametrize(
    ("field", "value"),
    [
        ("selector", OTHER_SELECTOR),
        ("podManagementPolicy", "Parallel"),
        ("volumeClaimTemplates", [claim("2Gi")]),
        ("volumeClaimTemplates", [claim(storageClassName="")]),
        ("volumeClaimTemplates", None),
    ],
)
def test_a_stateful_sets_field_cannot_change(form, field, value):
    assert refused_after(FORMS[form](), written_set(**{field: value})) == [f"(its {field} cannot change)"]


@pytest.mark.parametrize("form", FORMS)
def test_a_default_or_another_spelling_is_no_change(form):
    assert refused_after(FORMS[form](), written_set(replicas=4, volumeClaimTemplates=[claim("1024Mi")])) == []


@pytest.mark.parametrize(("form", "refused"), [("kubectl", ["(its serviceName cannot change)"]), ("dump", [])])
def test_a_dump_does_not_show_the_service_name(form, refused):
    assert refused_after(FORMS[form](), written_set(serviceName="other")) == refused


@pytest.mark.parametrize("kind", ["Deployment", "ReplicaSet", "DaemonSet"])
def test_a_selector_cannot_change(kind):
    old = with_spec(service("Deployment", "v1", gpus=1) | {"kind": kind}, replicas=None)
    assert refused_after(old, with_spec(old, selector=OTHER_SELECTOR)) == ["(its selector cannot change)"]
    assert refused_after(dumped(old), with_spec(old, selector=OTHER_SELECTOR)) == ["(its selector cannot change)"]
    assert refused_after(dumped(old), old) == []


def test_a_leader_worker_set_cannot_get_subgroups():
    old = leader_worker_set("v1", 1)
    new = deepcopy(old)
    new["spec"]["leaderWorkerTemplate"]["subGroupPolicy"] = {"subGroupSize": 2}
    assert refused_after(old, new) == ["(its leaderWorkerTemplate.subGroupPolicy.subGroupSize cannot change)"]


@pytest.mark.parametrize("paused", [None, True])
def test_no_rollout_is_played_and_the_check_fails(paused):
    answer = checked(web(), with_spec(web("v2"), selector=OTHER_SELECTOR, paused=paused), free_cpu="8")
    assert answer.document().get("rollouts", []) == []
    assert (answer.passes, answer.document()["failOn"]["stuck"]) == (False, [WEB])


def test_an_edited_copy_is_refused_too():
    copy = dumped_deployment((with_spec(web(), selector=OTHER_SELECTOR), ["n0", "n1", "n2"]))[0]
    assert not checked(web(), copy, free_cpu="8").passes


def test_the_check_passes_if_the_workload_is_deleted_first():
    new = with_spec(web("v2"), selector=OTHER_SELECTOR)
    answer = loaded(*objects(web())).whatif(delete=["deployment/web"], add=[new], fail_on="stranded")
    assert (answer.passes, refusals(answer)) == (True, [])


def test_a_jobs_refusal_fails_no_check_because_it_may_be_the_next_run():
    template = deepcopy(web()["spec"]["template"])
    template["spec"]["restartPolicy"] = "Never"
    old = {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "etl"}, "spec": {"template": template}}
    rules = [{"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget", "status": "True"}]}]
    new = with_spec(old, parallelism=2, podFailurePolicy={"rules": rules})
    answer = loaded(*nodes(2), old).whatif(add=[new], fail_on="stranded")
    assert (answer.passes, refusals(answer)) == (True, ["(its podFailurePolicy cannot change)"])


def test_a_label_that_a_dump_hides_is_no_change_of_the_selector():
    manifest = written_set()
    manifest["spec"]["selector"]["matchLabels"]["auth"] = "oidc"
    manifest["spec"]["template"]["metadata"]["labels"]["auth"] = "oidc"
    old = in_dump(dumped(deepcopy(manifest)))

    assert "oidc" not in json.dumps(old)
    assert refused_after(old, manifest) == []


def managed_by(*managers):
    """A StatefulSet with both optional fields. Each manager is its name, its operation, and the fields that it owns."""
    stored = dumped(written_set(podManagementPolicy="Parallel"))
    stored["metadata"].get("annotations", {}).pop("kubectl.kubernetes.io/last-applied-configuration", None)
    stored["metadata"]["managedFields"] = [
        {
            "manager": name,
            "operation": operation,
            "time": f"2026-01-0{day}T00:00:00Z",
            "fieldsV1": {"f:spec": {f"f:{field}": {} for field in ("selector", "serviceName", *fields)}},
        }
        for day, (name, operation, fields) in enumerate(managers, start=1)
    ]
    return stored


@pytest.mark.quick(every=1)
@pytest.mark.parametrize("form", [deepcopy, in_dump])
@pytest.mark.parametrize("field", ["podManagementPolicy", "volumeClaimTemplates"])
def test_an_omitted_field_is_refused_only_if_the_apply_would_remove_it(form, field):
    both = ("podManagementPolicy", "volumeClaimTemplates")
    manifest = written_set(podManagementPolicy="Parallel")
    del manifest["spec"][field]

    def refused(*managers):
        return refused_after(form(managed_by(*managers)), manifest)

    assert refused(("helm", "Apply", both)) == [f"(its {field} cannot change)"]
    assert refused(("helm", "Apply", both), ("argocd", "Apply", ())) == []
    assert refused(("kubectl-create", "Update", both)) == []
