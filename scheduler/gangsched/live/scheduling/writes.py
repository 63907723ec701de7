"""The requests behind each decision. All are safe to repeat, and none can hit a new object of the same name."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any

from gangsched.engine.model.decisions import DeallocateClaim
from gangsched.live.client.api import ApiError, Manifest
from gangsched.live.client.resources import Ref, collection_path
from gangsched.live.scheduling.writer import Request
from gangsched.manifests.allocation import allocation_manifest
from gangsched_framework.claims.writes import BindVolume, ClaimWrite, ProvisionVolume, ReserveClaim

_CONFLICTS = 8
_SELECTED_NODE = "volume.kubernetes.io/selected-node"
_FINALIZER = "resource.kubernetes.io/delete-protection"


def bind(pod: Ref, node: str, request: Request, **options: Any) -> None:
    binding = {"apiVersion": "v1", "kind": "Binding", "metadata": {"name": pod.name, "uid": pod.uid}}
    request("POST", f"{pod.path}/binding", binding | {"target": {"kind": "Node", "name": node}}, **options)


def is_refusal(error: ApiError) -> bool:
    """Whether the server rejected this particular binding, so that a binding to another node may succeed."""
    return not error.transient and error.code != 401


def node_of(pod: Ref, request: Request) -> str:
    """The pod's node on the server. '' if the pod is pending or gone."""
    current = _read(pod, partial(request, attempts=1))
    return "" if current is None else str(current["spec"].get("nodeName", ""))


def _read(ref: Ref, request: Request) -> Manifest | None:
    try:
        return _current(ref, request)
    except ApiError as error:
        if error.code != 404:
            raise
        return None


def evict(pod: Ref, condition: Manifest, request: Request, dry_run: bool) -> None:
    """As kube-scheduler does: set DisruptionTarget, then delete with the pod's own grace period."""
    if dry_run:
        # dryRun goes in the body: the server ignores the query of a DELETE with a body.
        _delete(pod, request, dryRun=["All"])
        set_status(pod, {"conditions": [condition]}, partial(request, dryRun="All"), also_bound=True)
    else:
        set_status(pod, {"conditions": [condition]}, request, also_bound=True)
        _delete(pod, request)


def _delete(pod: Ref, request: Request, **options: object) -> None:
    try:
        request("DELETE", pod.path, {"preconditions": {"uid": pod.uid}, **options})
    except ApiError as error:
        # 404 and 409 usually mean that the pod is gone or replaced. A webhook or a gateway can also send them, so read
        # the pod to be sure.
        if error.code not in (404, 409) or _read(pod, request) is not None:
            raise


def set_status(ref: Ref, status: Manifest, request: Request, *, also_bound: bool = False) -> None:
    """Patch the status at a known resourceVersion, so that a late PodScheduled=False cannot reach a bound pod."""

    def patch(current: Manifest) -> Manifest | None:
        return {"status": status} if also_bound or not current.get("spec", {}).get("nodeName") else None

    try:
        _update(ref, "/status", patch, request, {"metadata": {"resourceVersion": ref.version}})
    except ApiError as error:
        if error.code != 404:
            raise


def create_event(event: Manifest, request: Request) -> None:
    try:
        request("POST", collection_path(event["apiVersion"], "events", event["metadata"]["namespace"]), event)
    except ApiError as error:
        if error.code != 409:  # 409 means that an earlier attempt created the event
            raise


def write_claim(target: Ref, write: ClaimWrite, pod: Ref, request: Request) -> Ref:
    """Apply ``write``, and return a version of ``target`` that has it.

    Raises ApiError if a conflicting write came first.
    """
    if isinstance(write, BindVolume):
        return Ref.of(_update(target, "", lambda volume: _claim_ref(volume, write), request))
    if isinstance(write, ProvisionVolume):
        return Ref.of(_update(target, "", lambda claim: _selected_node(claim, write), request))
    protected = _update(target, "", _finalizer, request)
    return Ref.of(_update(target, "/status", lambda claim: _reservation(claim, write, pod), request, protected))


def deallocate(ref: Ref, decision: DeallocateClaim, request: Request) -> None:
    def patch(claim: Manifest) -> Manifest | None:
        status = claim.get("status") or {}
        if {each["uid"] for each in status.get("reservedFor", ())} != set(decision.reserved_for):
            return None
        return {"status": {"allocation": None, "reservedFor": None, "devices": None}}

    _update(ref, "/status", patch, request)


def _claim_ref(volume: Manifest, write: BindVolume) -> Manifest | None:
    namespace, name = write.claim.split("/")
    claim = {"namespace": namespace, "name": name, "uid": write.claim_uid}
    if taken := volume["spec"].get("claimRef"):
        if any(taken.get(field, value) != value for field, value in claim.items()):
            raise ApiError(f"volume {write.volume} was given to another claim", 409)
        return None
    return {
        "metadata": {"annotations": {"pv.kubernetes.io/bound-by-controller": "yes"}},
        "spec": {"claimRef": {"apiVersion": "v1", "kind": "PersistentVolumeClaim", **claim}},
    }


def _selected_node(claim: Manifest, write: ProvisionVolume) -> Manifest | None:
    selected = claim["metadata"].get("annotations", {}).get(_SELECTED_NODE)
    if selected and selected != write.node:
        raise ApiError(f"claim {write.claim} is being provisioned for node {selected}", 409)
    return None if selected else {"metadata": {"annotations": {_SELECTED_NODE: write.node}}}


def _finalizer(claim: Manifest) -> Manifest | None:
    return None if _FINALIZER in claim["metadata"].get("finalizers", ()) else {"metadata": {"finalizers": [_FINALIZER]}}


def _reservation(claim: Manifest, write: ReserveClaim, pod: Ref) -> Manifest | None:
    status = claim.get("status") or {}
    patch: Manifest = {"reservedFor": [{"resource": "pods", "name": pod.name, "uid": pod.uid}]}  # merged by uid
    if "allocation" not in status:
        return {"status": patch | {"allocation": allocation_manifest(write.allocation)}}
    results = status["allocation"].get("devices", {}).get("results", ())
    if {(each["driver"], each["pool"], each["device"]) for each in results} != {d.id for d in write.allocation.devices}:
        raise ApiError(f"claim {write.claim} was given other devices", 409)
    return None if any(each["uid"] == pod.uid for each in status.get("reservedFor", ())) else {"status": patch}


def _current(ref: Ref, request: Request) -> Manifest:
    current = request("GET", ref.path)
    if current["metadata"]["uid"] != ref.uid:
        raise ApiError(f"{ref.kind} {ref.key.name} was deleted and created again", 404)
    return current


def _update(
    ref: Ref,
    subresource: str,
    patch_for: Callable[[Manifest], Manifest | None],
    request: Request,
    current: Manifest | None = None,
) -> Manifest:
    """Read the object, and patch that version with ``patch_for(object)``. Start again after a conflict.

    Pass ``current`` to skip the first read.
    """
    for _ in range(_CONFLICTS):
        current = current or _current(ref, request)
        patch = patch_for(current)
        if patch is None:
            return current
        patch.setdefault("metadata", {})["resourceVersion"] = current["metadata"]["resourceVersion"]
        try:
            return request("PATCH", ref.path + subresource, patch)
        except ApiError as error:
            if error.code != 409:
                raise
            current = None
    raise ApiError(f"{ref.kind} {ref.key.name} changed {_CONFLICTS} times while it was being written", 409)
