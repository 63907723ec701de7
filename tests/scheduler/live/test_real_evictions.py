"""A real API server refuses an eviction exactly where ``whatif`` says that a PodDisruptionBudget blocks the drain."""

from typing import NamedTuple

import pytest

from gangsched import Engine
from gangsched.live.client.api import ApiError
from tests import claim_manifests
from tests.scheduler.cli.command import gangsched
from tests.scheduler.live.control_plane import PODS, eventually, path_of
from tests.scheduler.live.objects import owned, pod
from tests.scheduler.why.manifests import obj, with_meta

BUDGETS = "/apis/policy/v1/namespaces/default/poddisruptionbudgets"
REPLICA_SETS = "/apis/apps/v1/namespaces/default/replicasets"
READY, CRASHING, PULLING = ("Running", "True"), ("Running", "False"), ("Pending", "False")
ALWAYS = {"unhealthyPodEvictionPolicy": "AlwaysAllow"}


class Scene(NamedTuple):
    """The states of a ReplicaSet's pods, of which the first is drained, and the specs of its budgets.

    ``added`` is the spec that the change gives the first budget. ``missing`` counts the replicas without a pod.
    """

    is_blocked: bool
    pods: list
    budgets: list
    added: dict | None = None
    missing: int = 0


SCENES = {
    "room": Scene(False, [READY] * 2, [{"minAvailable": 1}]),
    "no-room": Scene(True, [READY] * 2, [{"maxUnavailable": 0}]),
    "unmet": Scene(True, [CRASHING], [{"minAvailable": 1}]),
    "met": Scene(False, [CRASHING, READY], [{"minAvailable": 1}]),
    "wants-none": Scene(True, [CRASHING], [{"maxUnavailable": 1}]),
    "always": Scene(False, [CRASHING], [{"minAvailable": 1} | ALWAYS]),
    "always-but-ready": Scene(True, [READY], [{"minAvailable": 1} | ALWAYS]),
    "pending": Scene(False, [PULLING], [{"minAvailable": 1}]),
    "two": Scene(True, [READY] * 2, [{"minAvailable": 1}, {"maxUnavailable": 1}]),
    "two-always": Scene(True, [CRASHING], [{"minAvailable": 1} | ALWAYS] * 2),
    "two-pending": Scene(False, [PULLING], [{"minAvailable": 1}] * 2),
    "new": Scene(False, [READY] * 3, [], added={"minAvailable": "50%"}),
    "new-tight": Scene(True, [READY] * 3, [], added={"minAvailable": "70%"}),
    "new-met": Scene(False, [CRASHING, READY], [], added={"maxUnavailable": 1}),
    "relaxed": Scene(False, [READY] * 2, [{"minAvailable": 2}], added={"minAvailable": 1}),
    "tightened": Scene(True, [READY] * 2, [{"minAvailable": 1}], added={"minAvailable": 2}),
    "new-policy": Scene(False, [CRASHING], [{"minAvailable": 1}], added={"minAvailable": 1} | ALWAYS),
    "short-unchanged": Scene(True, [READY] * 2, [{"maxUnavailable": 1}], added={"maxUnavailable": 1}, missing=1),
    "short-relaxed": Scene(True, [READY] * 2, [{"maxUnavailable": 1}], added={"maxUnavailable": 2}, missing=2),
}


@pytest.fixture
def cluster(plane):
    """Only the disruption controller runs, so the test plays the kubelets and the ReplicaSets' controller."""
    yield plane
    plane.delete(BUDGETS)
    plane.admin.request("DELETE", REPLICA_SETS, {"propagationPolicy": "Background"})


def budget(app, number, spec):
    spec = {"selector": {"matchLabels": {"app": app}}, **spec}
    return with_meta(obj("policy/v1", "PodDisruptionBudget", f"{app}-{number}", spec=spec), namespace="default")


def set_up(cluster, app, scene):
    """Create the scene's objects. Its first pod is alone on a node with the scene's name."""
    labels = {"app": app}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "main", "image": "web"}]}}
    spec = {"replicas": len(scene.pods) + scene.missing, "selector": {"matchLabels": labels}, "template": template}
    replica_set = with_meta(obj("apps/v1", "ReplicaSet", app, spec=spec), namespace="default")
    _, owner = cluster.create(claim_manifests.node(app, "a"), replica_set)
    for number, (phase, ready) in enumerate(scene.pods):
        member = with_meta(pod(f"{app}-{number}"), labels=labels)
        member["spec"] = {**template["spec"], "nodeName": "n1" if number else app}
        (stored,) = cluster.create(owned(member, "ReplicaSet", app, owner["metadata"]["uid"]))
        stored["status"] |= {"phase": phase, "conditions": [{"type": "Ready", "status": ready}]}
        cluster.admin.request("PUT", f"{path_of(stored)}/status", stored)
    cluster.create(*(budget(app, number, spec) for number, spec in enumerate(scene.budgets)))


def wait_for_statuses(cluster):
    def is_observed(each):
        return each["status"].get("observedGeneration") == each["metadata"]["generation"]

    eventually(lambda: all(map(is_observed, cluster.items(BUDGETS).values())))


def apply(cluster, manifest):
    if old := cluster.items(BUDGETS).get(manifest["metadata"]["name"]):
        cluster.admin.request("PUT", path_of(manifest), manifest | {"metadata": old["metadata"]})
    else:
        cluster.create(manifest)


def is_refused(cluster, name):
    try:
        cluster.admin.request("POST", f"{PODS}/{name}/eviction", obj("policy/v1", "Eviction", name))
    except ApiError as error:
        if "disruption budget" in str(error) or "more than one PodDisruptionBudget" in str(error):
            return True
        raise
    return False


def test_the_verdict_on_each_kind_of_budget_is_the_api_servers(cluster, tmp_path):
    for app, scene in SCENES.items():
        set_up(cluster, app, scene)
    cluster.component("kube-controller-manager --controllers disruption --kube-api-qps 200")
    wait_for_statuses(cluster)
    dump = tmp_path / "dump.json"
    dump.write_text(gangsched("dump", "--kubeconfig", cluster.kubeconfig("admin")).stdout)
    engine = Engine(on_warning=len)
    engine.apply(dump)

    foretold = {}
    for app, scene in SCENES.items():
        added = [budget(app, 0, scene.added)] if scene.added else []
        caveats = engine.whatif(drain=app, add=added).document()["not_judged"]
        verdicts = [text for text in caveats if text.startswith("the PodDisruptionBudget")]
        assert verdicts
        assert not [text for text in verdicts if "does not show" in text]
        foretold[app] = any("blocks the drain" in text for text in verdicts)
        for manifest in added:
            apply(cluster, manifest)
    wait_for_statuses(cluster)
    observed = {app: is_refused(cluster, f"{app}-0") for app in SCENES}

    assert foretold == observed == {app: scene.is_blocked for app, scene in SCENES.items()}
