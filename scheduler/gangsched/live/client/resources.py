"""The only resources that are ever read. deploy/rbac.yaml grants exactly these, except the kinds of users' plugins."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from attrs import evolve, frozen

from gangsched.host.losses.reactions import has_rule
from gangsched.live.client.api import Manifest
from gangsched.manifests.dumps.autoscalers import (
    KARPENTER_GROUP,
    NODE_CLAIM,
    NODE_POOL,
    REQUEST,
    REQUEST_GROUP,
    STATUS_NAME,
)
from gangsched.manifests.dumps.snapshots import plural_of
from gangsched.manifests.reading.releases import DEVICE_TAINT_RULE_VERSIONS, versions_of
from gangsched.manifests.workloads.built_in import BUILT_IN
from gangsched.manifests.workloads.kind import WorkloadKind
from gangsched.manifests.workloads.registry import WorkloadKinds
from gangsched.manifests.workloads.train_job import TrainJob
from gangsched_framework.custom_objects import CustomKind

_CLUSTER_WIDE = {
    *("Node", "Namespace", "PriorityClass", "RuntimeClass", "DeviceClass", "ResourceSlice", "Queue", "HyperNode"),
    *("StorageClass", "CSINode", "CSIDriver", "VolumeAttachment", "PersistentVolume"),
    *("ClusterQueue", "ResourceFlavor", "ClusterTrainingRuntime", "DeviceTaintRule", NODE_POOL, NODE_CLAIM),
    *("Cohort", "Topology", "WorkloadPriorityClass", "AdmissionCheck", "ProvisioningRequestConfig"),
}


@frozen
class Resource:
    """A resource to list and watch.

    ``versions`` are tried in order. No useful answer is possible without a ``required`` one.
    """

    kind: str
    plural: str
    group: str = ""
    versions: tuple[str, ...] = ("v1",)
    required: bool = False
    field_selector: str = ""
    if_unread: str = ""
    """If set, a failure to list it is only a warning, which ends with these words."""
    declared: CustomKind | None = None
    """A plugin's declaration of the kind, if it is a custom kind."""
    may_be_absent: bool = False
    """Whether a cluster need not have the declared kind, because only some workloads refer to it."""

    @property
    def namespaced(self) -> bool:
        return self.declared.namespaced if self.declared else self.kind not in _CLUSTER_WIDE

    @property
    def api_versions(self) -> list[str]:
        return [f"{self.group}/{version}".removeprefix("/") for version in self.versions]

    def __str__(self) -> str:
        return f"{self.plural}.{self.group}".removesuffix(".")


def _resource_of(kind: WorkloadKind) -> Resource:
    return Resource(kind.kind, kind.resource, kind.group, kind.versions)


def with_custom_kinds(
    resources: Sequence[Resource], kinds: Iterable[CustomKind], *, required: bool = False
) -> tuple[Resource, ...]:
    """Return the resources with those of the plugins' kinds, which come before the last one, the pods."""
    added = {}
    for kind in kinds:
        group, _, version = kind.api_version.partition("/")
        added[group, kind.kind] = Resource(kind.kind, plural_of(kind), group, (version,), required, declared=kind)
    *others, pods = (each for each in resources if (each.group, each.kind) not in added)
    return *others, *added.values(), pods


NATIVE = "scheduling.k8s.io"
_STORAGE, _DEVICES, _VOLCANO = "storage.k8s.io", ("resource.k8s.io", ("v1", "v1beta2")), "scheduling.volcano.sh"
_KUEUE, _TRAINER = ("kueue.x-k8s.io", ("v1beta2", "v1beta1")), (TrainJob().group, TrainJob().versions)

WATCHED = (
    Resource("Node", "nodes", required=True),
    Resource("Namespace", "namespaces"),
    Resource("PriorityClass", "priorityclasses", NATIVE),
    Resource("PodDisruptionBudget", "poddisruptionbudgets", "policy"),
    # The default topology spreading uses the selectors of these four.
    Resource("Service", "services"),
    *(_resource_of(kind) for kind in BUILT_IN if kind.has_selector),
    Resource("StorageClass", "storageclasses", _STORAGE),
    Resource("CSINode", "csinodes", _STORAGE),
    Resource("CSIDriver", "csidrivers", _STORAGE),
    Resource("CSIStorageCapacity", "csistoragecapacities", _STORAGE),
    Resource("VolumeAttachment", "volumeattachments", _STORAGE),
    Resource("PersistentVolume", "persistentvolumes"),
    Resource("PersistentVolumeClaim", "persistentvolumeclaims"),
    Resource("DeviceClass", "deviceclasses", *_DEVICES),
    Resource("DeviceTaintRule", "devicetaintrules", _DEVICES[0], DEVICE_TAINT_RULE_VERSIONS),
    Resource("ResourceSlice", "resourceslices", *_DEVICES),
    Resource("ResourceClaim", "resourceclaims", *_DEVICES),
    Resource("Queue", "queues", _VOLCANO, ("v1beta1",)),
    Resource("Workload", "workloads", NATIVE, versions_of("Workload")),
    Resource("CompositePodGroup", "compositepodgroups", NATIVE, versions_of("CompositePodGroup")),
    Resource("PodGroup", "podgroups", NATIVE, versions_of("PodGroup")),
    Resource("PodGroup", "podgroups", "scheduling.x-k8s.io", ("v1alpha1",)),
    Resource("PodGroup", "podgroups", _VOLCANO, ("v1beta1",)),
    # As in kube-scheduler, a pod that finishes looks deleted.
    Resource("Pod", "pods", required=True, field_selector="status.phase!=Succeeded,status.phase!=Failed"),
)
"""Each resource is listed after those that it refers to. If PodGroups share a name, the API listed first wins."""

SCHEDULED = (*WATCHED[:-1], Resource("Pod", "pods", required=True, field_selector="status.phase!=Failed"))
"""What ``schedule`` watches. It includes succeeded pods, which still count towards a Volcano PodGroup's minimum."""

_KUEUES_WORKLOADS = Resource("Workload", "workloads", *_KUEUE)
WITH_RULES = tuple(
    evolve(_resource_of(kind), if_unread="their failure rules will not act in a replay")
    for kind in BUILT_IN
    if has_rule(kind) and kind.is_recorded
)
"""The workloads that may restart or fail when they lose a pod."""
RECORDED = (*WATCHED[:-1], *WITH_RULES, _KUEUES_WORKLOADS, WATCHED[-1])
"""What ``record`` watches. A job that Kueue holds has a Workload, but no pods yet."""

CLAIM_KINDS = {each.kind for each in WATCHED if each.group in (_STORAGE, _DEVICES[0]) or "Volume" in each.kind}

_BEFORE_WORKLOADS = (
    *WATCHED[:-1],
    Resource("RuntimeClass", "runtimeclasses", "node.k8s.io"),
    Resource("ResourceClaimTemplate", "resourceclaimtemplates", *_DEVICES),
    Resource("HyperNode", "hypernodes", "topology.volcano.sh", ("v1alpha1",)),
    Resource("ResourceQuota", "resourcequotas"),
    Resource("ElasticQuota", "elasticquotas", "scheduling.x-k8s.io", ("v1alpha1",)),
    Resource("LimitRange", "limitranges"),
    Resource("Topology", "topologies", *_KUEUE),
    Resource("ResourceFlavor", "resourceflavors", *_KUEUE),
    Resource("Cohort", "cohorts", *_KUEUE),
    Resource("WorkloadPriorityClass", "workloadpriorityclasses", *_KUEUE),
    Resource("ProvisioningRequestConfig", "provisioningrequestconfigs", *_KUEUE),
    Resource("AdmissionCheck", "admissionchecks", *_KUEUE),
    Resource("ClusterQueue", "clusterqueues", *_KUEUE),
    Resource("LocalQueue", "localqueues", *_KUEUE),
    _KUEUES_WORKLOADS,
    Resource(NODE_POOL, "nodepools", KARPENTER_GROUP, ("v1", "v1beta1")),
    Resource(NODE_CLAIM, "nodeclaims", KARPENTER_GROUP, ("v1", "v1beta1")),
    Resource(REQUEST, "provisioningrequests", REQUEST_GROUP, ("v1", "v1beta1")),
    Resource("ClusterTrainingRuntime", "clustertrainingruntimes", *_TRAINER),
    Resource("TrainingRuntime", "trainingruntimes", *_TRAINER),
)


def snapshot_resources(kinds: WorkloadKinds) -> tuple[Resource, ...]:
    """What a snapshot reads. It adds classes, admission objects, workloads, events and finished pods to ``WATCHED``."""
    workloads = (_resource_of(kind) for kind in kinds if not kind.has_selector)
    resources = *_BEFORE_WORKLOADS, *workloads, Resource("Event", "events"), Resource("Pod", "pods", required=True)
    *others, pods = with_custom_kinds(resources, kinds.referenced.values())
    referenced = (evolve(each, may_be_absent=True) if each.declared else each for each in others)
    return with_custom_kinds((*referenced, pods), kinds.custom.values())


SNAPSHOT = snapshot_resources(BUILT_IN)

AUTOSCALER_STATUS = f"/api/v1/namespaces/kube-system/configmaps/{STATUS_NAME}"
"""The one ConfigMap that a snapshot reads. Others may hold credentials, so none is ever listed."""

_PLURALS = {resource.kind: resource.plural for resource in SNAPSHOT}


def collection_path(api_version: str, plural: str, namespace: str = "") -> str:
    root = "apis" if "/" in api_version else "api"
    return f"/{root}/{api_version}/{f'namespaces/{namespace}/' if namespace else ''}{plural}"


class Key(NamedTuple):
    """``name`` is ``namespace/name``, or the name of a cluster-wide object."""

    kind: str
    name: str


class Ref(NamedTuple):
    """One version of one object."""

    api_version: str
    kind: str
    namespace: str
    name: str
    uid: str
    version: str

    @classmethod
    def of(cls, manifest: Manifest) -> Ref:
        meta = manifest["metadata"]
        names = (manifest["apiVersion"], manifest["kind"], meta.get("namespace", ""), meta["name"])
        return cls(*names, meta["uid"], meta["resourceVersion"])

    @property
    def key(self) -> Key:
        return Key(self.kind, f"{self.namespace}/{self.name}".removeprefix("/"))

    @property
    def path(self) -> str:
        return f"{collection_path(self.api_version, _PLURALS[self.kind], self.namespace)}/{self.name}"
