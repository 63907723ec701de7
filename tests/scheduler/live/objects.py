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
