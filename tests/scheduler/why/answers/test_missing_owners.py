"""A workload can be asked about by its name when a dump lacks the owner between it and its pods."""

import pytest

from gangsched import GangschedError
from tests.scheduler.why.manifests import dumped, loaded, node, owned_by, pod


def too_large(name, kind, owner, labels, namespace="default"):
    meta = {"namespace": namespace, "labels": labels, **owned_by("apps/v1", kind, owner)}
    return dumped(pod(name, gpus=16, meta=meta), phase="Pending")


def of_deployment(digest, namespace="default"):
    return too_large(f"d-{digest}-{namespace}", "ReplicaSet", f"d-{digest}", {"pod-template-hash": digest}, namespace)


@pytest.mark.parametrize("name", ["deploy/d", "deployment/default/d", "d"])
def test_a_deployment_has_the_pods_of_all_its_replica_sets(name):
    answer = loaded(node("n"), of_deployment("old"), of_deployment("new"), of_deployment("new", "lab")).why(name)
    assert answer.text().splitlines()[0] == "deployment/default/d is waiting (0/2 pods bound): pod-too-large"


def test_a_deployment_in_two_other_namespaces_is_ambiguous():
    with pytest.raises(GangschedError, match=r"deploy/d is ambiguous; name one of deployment/a/d.* deployment/b/d"):
        loaded(node("n"), of_deployment("x", "a"), of_deployment("x", "b")).why("deploy/d")


def test_a_replica_set_without_the_hash_label_has_no_deployment():
    with pytest.raises(GangschedError, match="deploy/d is not known"):
        loaded(node("n"), too_large("p", "ReplicaSet", "d-x", {})).why("deploy/d")


@pytest.mark.parametrize(("name", "job"), [("s", "statefulset/default/s"), ("lws/s", "leaderworkerset/default/s")])
def test_an_owner_wins_over_a_parent_of_its_name_that_only_a_label_shows(name, job):
    labels = {"leaderworkerset.sigs.k8s.io/name": "s"}
    pods = too_large("s-0", "StatefulSet", "s", labels), too_large("s-0-1", "StatefulSet", "s-0", labels)
    assert loaded(node("n"), *pods).why(name).job == job
