"""Manifests for ``gangsched schedule``. A node has 4 CPUs, and a pod asks for 1."""

from tests import claim_manifests
from tests.claim_manifests import manifest

COSCHEDULING, VOLCANO = "scheduling.x-k8s.io/v1alpha1", "scheduling.volcano.sh/v1beta1"


def nodes(count):
    return [claim_manifests.node(f"n{index + 1}", "a") for index in range(count)]


def pod(name, **more):
    return claim_manifests.pod(name, **{"schedulerName": "gangsched", **more})


def gang(name, pods, api=COSCHEDULING):
    """A PodGroup of all ``pods``, and the pods."""
    label, annotation = {"scheduling.x-k8s.io/pod-group": name}, {"scheduling.k8s.io/group-name": name}
    for each in pods:
        each["metadata"] |= {"labels": label} if api == COSCHEDULING else {"annotations": annotation}
    return [manifest(api, "PodGroup", name, spec={"minMember": len(pods)}), *pods]


def job(name, size, api=COSCHEDULING, **more):
    return gang(name, [pod(f"{name}-{index}", **more) for index in range(size)], api)


def owned(member, kind, name, uid):
    """The pod with a controller."""
    api = "batch/v1" if kind == "Job" else "apps/v1"
    owner = {"apiVersion": api, "kind": kind, "name": name, "uid": uid, "controller": True}
    return member | {"metadata": member["metadata"] | {"ownerReferences": [owner]}}


def crd(api, kind):
    group, version = api.split("/")
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    spec = {"group": group, "scope": "Namespaced", "names": {"kind": kind, "plural": f"{kind.lower()}s"}}
    spec["versions"] = [{"name": version, "served": True, "storage": True, "schema": schema}]
    return manifest("apiextensions.k8s.io/v1", "CustomResourceDefinition", f"{kind.lower()}s.{group}", spec=spec)
