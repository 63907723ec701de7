"""A cluster's objects as sources for ``read_files``, so that they are read exactly as a dump is."""

from __future__ import annotations

import json
from collections.abc import Collection, Iterator
from contextlib import closing

from attrs import frozen

from gangsched.live import DEFAULT_NAME
from gangsched.live.client.api import ApiError, Client, Manifest
from gangsched.live.client.redact import redacted
from gangsched.live.client.reflector import Reflector, UnknownVersion
from gangsched.live.client.resources import AUTOSCALER_STATUS, Key, Resource, snapshot_resources
from gangsched.manifests.autoscalers import OF_CLUSTER_AUTOSCALER, STATUS_NAME, is_scaling_event
from gangsched.manifests.losses import tells_of_loss
from gangsched.manifests.names import DNS_LABEL
from gangsched.manifests.sources import Source
from gangsched.manifests.workloads.built_in import BUILT_IN
from gangsched.manifests.workloads.registry import WorkloadKinds
from gangsched.notes import Tell, as_warning


@frozen
class Unread:
    """A resource that was read in ``namespace`` only, or not at all if that is empty."""

    kind: str
    resource: str
    namespace: str
    error: ApiError

    @property
    def text(self) -> str:
        if self.namespace:
            return f"You may list {self.resource} in namespace {self.namespace} only, so the others are unknown."
        if isinstance(self.error, UnknownVersion):
            return f"The server has {self.resource} in a version that gangsched does not read, so they are unknown."
        cause = "You may not list" if self.error.code == 403 else "The server failed to list"
        return f"{cause} {self.resource}, so they are unknown."


@frozen
class Snapshot:
    """A cluster's objects, with one source for each resource.

    ``namespace`` is the one that the user or the context names. ``routed_pods`` holds ``namespace/name`` of the pods of
    ``gangsched schedule`` whose ``schedulerName`` was replaced.
    """

    sources: tuple[Source, ...]
    namespace: str | None
    unread: tuple[Unread, ...]
    routed_pods: tuple[str, ...] = ()

    def __iter__(self) -> Iterator[Source]:
        return iter(self.sources)

    def require_nodes(self) -> None:
        """Raise ApiError unless the nodes and all pods on them are known. A simulation needs both."""
        for each in self.unread:
            if each.kind in ("Node", "Pod"):
                raise each.error


def snapshot(
    client: Client, profiles: Collection[str], tell: Tell, namespace: str | None = None, kinds: WorkloadKinds = BUILT_IN
) -> Snapshot:
    """List what the user may see. Raises ApiError if that includes no pods."""
    namespace = namespace or client.namespace
    DNS_LABEL.require(namespace or "default", "namespace")
    sources: list[Source] = []
    unread: list[Unread] = []
    groups: dict[Key, Manifest] = {}
    routed_pods: list[str] = []
    first, routed, client.tell = next(iter(profiles)), 0, tell
    with closing(client):
        for resource in snapshot_resources(kinds):
            listed = _list(client, resource, namespace or "default", unread)
            items = list(listed.values())
            if resource.kind == "PodGroup":
                items = [group for key, group in listed.items() if groups.setdefault(key, group) is group]
            elif resource.kind == "Event":
                items = [*filter(_is_about_scheduling, items), *_autoscaler_status(client, items, tell)]
            elif DEFAULT_NAME not in profiles:
                changed = [item["metadata"] for item in items if _route(item.get("spec"), first)]
                routed += len(changed)
                if resource.kind == "Pod":
                    routed_pods = [f"{meta.get('namespace')}/{meta['name']}" for meta in changed]
            if items:
                text = json.dumps({"apiVersion": "v1", "kind": "List", "items": items})
                sources.append(Source(client.name, text, is_json=True))
    result = Snapshot(tuple(sources), namespace, tuple(unread), tuple(routed_pods))
    for each in unread:
        if each.kind == "Pod" and not each.namespace:
            if not namespace:  # a user who names a namespace may need no nodes
                result.require_nodes()
            raise each.error
    if routed:
        tell(f"schedulerName {DEFAULT_NAME}: using the profile {first}")
    _warn(unread, tell)
    return result


def _list(client: Client, resource: Resource, namespace: str, unread: list[Unread]) -> dict[Key, Manifest]:
    failure = None
    for scope in ("", namespace) if resource.namespaced else ("",):
        try:
            changes = Reflector(client, resource, scope).relist()
        except ApiError as error:
            if error.code in (0, 401) or (resource.required and error.code != 403):
                raise
            if error.code == 404 and not isinstance(error, UnknownVersion):
                return {}
            failure = error
            if error.code != 403:
                break
        else:
            if failure is not None:
                unread.append(Unread(resource.kind, str(resource), scope, failure))
            return {ref.key: manifest for ref, manifest in changes if manifest is not None}
    assert failure is not None
    unread.append(Unread(resource.kind, str(resource), "", failure))
    return {}


def _autoscaler_status(client: Client, events: list[Manifest], tell: Tell) -> list[Manifest]:
    """cluster-autoscaler's ConfigMap, if the user may read it. A refusal draws a warning if that autoscaler runs."""
    try:
        status = client.get(AUTOSCALER_STATUS)
    except ApiError as error:
        if error.code in (0, 401):
            raise
        if error.code != 404 and any(event.get("reason") in OF_CLUSTER_AUTOSCALER for event in events):
            tell(as_warning(f"cannot read the ConfigMap {STATUS_NAME}, so only the autoscaler's events are used"))
        return []
    return [redacted(status)] if status.get("kind") == "ConfigMap" else []


def _is_about_scheduling(event: Manifest) -> bool:
    """Whether to keep an event.

    The kubelet's pod events are dropped unless they tell of a loss, as they can quote the output of probes and hooks.
    """
    kind = (event.get("involvedObject") or {}).get("kind")
    if tells_of_loss(str(kind), str(event.get("reason")), str(event.get("message"))):
        return True
    if kind == "Pod":
        reason = str(event.get("reason"))
        return reason in ("FailedScheduling", "Unschedulable") or is_scaling_event(reason, str(event.get("message")))
    return kind in ("PodGroup", "Workload") or event.get("type") == "Warning"


def _route(spec: object, profile: str) -> int:
    """Replace the default ``schedulerName`` of ``gangsched schedule`` with ``profile`` in all pod specs.

    Returns the number of specs that changed.
    """
    if isinstance(spec, list):
        return sum(_route(each, profile) for each in spec)
    if not isinstance(spec, dict):
        return 0
    if own := spec.get("schedulerName") == DEFAULT_NAME:
        spec["schedulerName"] = profile
    return own + (0 if "containers" in spec else _route(list(spec.values()), profile))


def _warn(unread: list[Unread], tell: Tell) -> None:
    if names := ", ".join(each.resource for each in unread if each.error.code == 403 and not each.namespace):
        tell(as_warning(f"forbidden to list {names} (deploy/rbac.yaml has the role gangsched-reader)"))
    if limited := [each for each in unread if each.namespace]:
        kinds = ", ".join(dict.fromkeys(each.kind for each in limited))
        tell(as_warning(f"read in namespace {limited[0].namespace} only: {kinds}"))
    for each in unread:
        if each.error.code != 403:
            tell(as_warning(f"cannot list {each.resource}: {each.error}"))
