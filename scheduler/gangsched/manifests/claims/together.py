"""Orders the volumes and claims of one read, and warns about missing references and kinds that a dump left out."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from itertools import chain, filterfalse
from operator import attrgetter

from gangsched.manifests.claims.assumed import are_made_up, is_assumed
from gangsched.manifests.dumps.facts import Facts
from gangsched.manifests.reading.context import Context
from gangsched_framework.claims.devices import (
    DeviceClass,
    DeviceObject,
    ResourceClaim,
    ResourceClaimTemplate,
    ResourceSlice,
)
from gangsched_framework.claims.of_pod import resource_claims, volume_claims
from gangsched_framework.claims.stored import Stored
from gangsched_framework.claims.volumes import PersistentVolume, PersistentVolumeClaim, StorageClass
from gangsched_framework.objects import ClusterObject, Pod
from gangsched_framework.pod_spec import VolumeRequest
from gangsched_framework.state.object_store import kind_in_store

_VOLUMES = "pvc,pv,storageclasses,csinodes,csidrivers,csistoragecapacities,volumeattachments"
_DEVICES = "resourceclaims,resourceclaimtemplates,resourceslices,deviceclasses"


def with_claims_first(
    context: Context, objects: list[ClusterObject], beside: Iterable[object] = ()
) -> list[ClusterObject]:
    """Order ``objects`` so that volumes come before their claims, and claims before pods. Also check their references.

    The order matters because the simulated controllers act on each object at once. ``beside`` has the other nodes.
    """
    real_last = sorted((obj for obj in objects if isinstance(obj, Stored)), key=is_assumed, reverse=True)
    stored = {(kind_in_store(obj), obj.key): obj for obj in real_last}
    pods = [obj for obj in objects if isinstance(obj, Pod) and obj.spec.has_claims and not obj.terminal]
    assumes_volumes = bool(pods) and are_made_up(chain(beside, objects))
    _References(context, list(stored.values()), assumes_volumes=assumes_volumes).check(pods)
    if not stored:
        return objects
    _warn_of_incomplete_pools(context, [obj for obj in stored.values() if isinstance(obj, ResourceSlice)])
    if any(kind is DeviceClass for kind, _ in stored):
        _warn_of_class_requests(context, [obj for obj in objects if isinstance(obj, Pod) and not obj.node_name])
    return [*sorted(stored.values(), key=_rank), *(obj for obj in objects if not isinstance(obj, Stored))]


def _warn_of_incomplete_pools(context: Context, slices: Sequence[ResourceSlice]) -> None:
    counts = Counter((each.driver, each.pool, each.generation) for each in slices)
    newest = {(each.driver, each.pool): each for each in sorted(slices, key=attrgetter("generation"))}
    for each in newest.values():
        if (count := counts[each.driver, each.pool, each.generation]) != each.slice_count:
            context.where, context.label = "", f"ResourceSlice/{each.name}"
            why = (
                f"spec.pool.resourceSliceCount: the value is {each.slice_count}, but the input has {count} for "
                f'"{each.pool}"'
            )
            context.warn_once(
                "incomplete pool",
                f"{why}; the pool's devices are not allocated until it has exactly resourceSliceCount ResourceSlices",
            )


def _warn_of_class_requests(context: Context, pods: Sequence[Pod]) -> None:
    """Warn about a pod that requests a DeviceClass by its implicit extended resource name, which is not modelled."""
    for spec, pod in {pod.spec: pod for pod in pods}.items():
        for name in (name for each in (*spec.containers, *spec.init_containers) for name in each.requests):
            if name.startswith("deviceclass.resource.kubernetes.io/"):
                context.where, context.label = "", f"Pod/{pod.name}"
                context.warn_once(
                    "class request",
                    f"{name}: this form of device request is not modelled; ask for the device with a ResourceClaim",
                )


def _rank(obj: Stored) -> int:
    if isinstance(obj, PersistentVolumeClaim):
        return 1 if obj.volume_name else 2
    return 0


class _References:
    """Warns, once for each kind, about objects that pending pods refer to and the input lacks.

    A kind that an earlier read held is not checked. With ``assumes_volumes``, nor is a claim that gets a volume.
    """

    def __init__(self, context: Context, stored: Sequence[Stored], *, assumes_volumes: bool) -> None:
        self._context, self._assumes_volumes = context, assumes_volumes
        self._stored = {(type(obj), obj.key): obj for obj in stored}
        self._earlier = set(context.claim_kinds)
        context.claim_kinds.update((type(obj).__name__, None) for obj in stored if not is_assumed(obj))

    def check(self, pods: Sequence[Pod]) -> None:
        created = {f"{p.namespace}/{t.claim_name(p.name)}": t.request for p in pods for t in p.spec.claim_templates}
        for pod in pods:
            self._context.where, self._context.label = "", f"Pod/{pod.name}"
            if pod.node_name:
                self._check_assigned(pod)
                continue
            for key in filterfalse(self._gets_assumed_volume, volume_claims(pod)):
                self._check_volume(key, created.get(key))
            for key, template in resource_claims(pod).items():
                if template:
                    known = self._find(ResourceClaimTemplate, f"{pod.namespace}/{template}")
                    found = known is not None and not is_assumed(known)
                else:
                    found = (claim := self._find(ResourceClaim, key)) is not None and claim.allocation is None
                if found and (hint := self._hint(DeviceClass) or self._hint(ResourceSlice)):
                    self._context.warn_once("no devices", f"the pod needs devices{hint}")

    def _gets_assumed_volume(self, key: str) -> bool:
        """A claim that names its volume, or whose class is '', needs a volume of the input even on made-up nodes."""
        claim = self._stored.get((PersistentVolumeClaim, key))
        if isinstance(claim, PersistentVolumeClaim) and (claim.volume_name or claim.request.storage_class == ""):
            return False
        return self._assumes_volumes

    def _check_assigned(self, pod: Pod) -> None:
        given = (self._stored.get((ResourceClaim, key)) for key in resource_claims(pod))
        if pod.spec.resource_claim_templates or any(isinstance(c, ResourceClaim) and not c.allocation for c in given):
            self._context.warn_once(
                "unallocated", "the pod has a node but no allocated ResourceClaim, so it holds no device"
            )

    def _check_volume(self, key: str, request: VolumeRequest | None) -> None:
        """Check that the claim's volume or class exists.

        ``request`` is set if the claim would be created from a template.
        """
        if request is None or (PersistentVolumeClaim, key) in self._stored:
            if (claim := self._find(PersistentVolumeClaim, key)) is None:
                return
            if claim.volume_name:
                self._find(PersistentVolume, claim.volume_name)
                return
            request = claim.request
            if claim.from_server and request.storage_class:
                self._find(StorageClass, request.storage_class)
                return
        # Check the class only if the input has no PersistentVolume. An existing volume could serve the claim without
        # any class.
        if self._hint(PersistentVolume):
            if request.storage_class:
                self._find(StorageClass, request.storage_class)
            elif hint := self._hint(StorageClass):
                self._context.warn_once("no default class", f"the pod needs a volume{hint}")

    def _find[T: Stored](self, kind: type[T], key: str) -> T | None:
        found = self._stored.get((kind, key))
        what = f'{kind.__name__.lower()} "{key.rpartition("/")[2]}"'
        if found is None and kind.__name__ not in self._earlier:
            self._context.warn_once(f"missing {kind.__name__}", f"{what} not found{self._hint(kind)}")
        elif getattr(found, "deleting", False) and kind is not PersistentVolume:
            self._context.warn_once(f"deleting {kind.__name__}", f"{what} is being deleted")
        return found if isinstance(found, kind) else None

    def _hint(self, kind: type[Stored]) -> str:
        """A hint that the input lacks ``kind``, and how to dump it. '' if the input has an object of that kind."""
        if kind.__name__ in self._context.claim_kinds:
            return ""
        facts = Facts(self._context.facts)
        if facts.is_snapshot and kind.__name__ not in facts.unread([""]).values():  # it was listed in all namespaces
            return f"; the cluster has no {kind.__name__}"
        resources = _DEVICES if issubclass(kind, DeviceObject) else _VOLUMES
        return f"; the input holds no {kind.__name__}. Add the output of: kubectl get {resources} -A -o yaml"
