"""Resolves ``[KIND/][NAMESPACE/]NAME`` for ``Engine.finish``, ``delete`` and ``explain``, and for ``whatif``."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache
from typing import get_args

from gangsched.engine.scheduler import Scheduler
from gangsched.host.jobs.workloads import Workloads
from gangsched.host.server.names import VOLCANO_JOB, Name, allows_kind, means, names_of, namesake_hint, readings
from gangsched.manifests.kueue.store import CLUSTER_WIDE_KINDS
from gangsched.manifests.reading.expansion import Expansion, identity_of
from gangsched.manifests.reading.unchecked import text_at
from gangsched.manifests.workloads.keys import workload_key
from gangsched_framework.claims.devices import DeviceObject
from gangsched_framework.claims.volumes import VolumeObject
from gangsched_framework.client_models import is_client_model
from gangsched_framework.errors import GangschedError, did_you_mean
from gangsched_framework.objects import COMPOSITE_POD_GROUP, POD_GROUP, ClusterObject, EntityKey, Group, Node, Pod
from gangsched_framework.plain import plain_document

_STORED = {kind.__name__.lower(): kind for kind in get_args(VolumeObject | DeviceObject)}


Found = ClusterObject | Expansion


def find(
    core: Scheduler, workloads: Workloads, held: Mapping[str, Pod], text: str, namespace: str | None = "default"
) -> Found | None:
    """Raises GangschedError if several things have the name.

    ``namespace`` applies if ``text`` names none. None means ``default``, or else any other.
    """
    adopted, text = cache(workloads.adopted), workloads.kinds.spelt_out(text)
    expanded = tuple(kind.name for kind in workloads.kinds if kind.is_expanded)

    def search(namespaces: Sequence[str]) -> list[Found]:
        names = _in_namespaces(text, namespaces)
        if found := list(_matches(core, workloads.applied, expanded, held, names)):
            return found
        kinds = dict.fromkeys((*expanded, *(each.kind for each in adopted().values())))  # a dump has any owner
        return list(_matches(core, adopted(), tuple(kinds), held, names))

    found = search([namespace or "default"]) or _by_name_alone(core, held, text, namespace or "default")
    if not found and namespace is None:
        found = search(_namespaces(core, [*workloads.applied, *adopted()], held)) or _by_name_alone(
            core, held, text, None
        )
    if not found and text in core.world.hypernodes:  # it often shares its name with a node, which wins
        return core.world.hypernodes[text]
    return _outermost(core, found, text)


def _outermost(core: Scheduler, found: list[Found], text: str) -> Found | None:
    owners = {each.key for each in found if isinstance(each, Expansion)}
    groups = {each.key for each in found if isinstance(each, Group) and len(core.world.forest.pods(each.key)) == 1}
    # A workload often shares its name with its group, and a group with its only pod. The outermost one wins.
    found = [each for each in found if not (isinstance(each, Pod | Group) and workload_key(each) in owners)]
    found = [each for each in found if not (isinstance(each, Pod) and each.group_key in groups)]
    if len(found) > 1:
        names = (
            each.key if isinstance(each, Expansion) else "/".join(filter(None, identity_of(each))) for each in found
        )
        raise GangschedError(f"{text} is ambiguous; name one of {', '.join(names)}")
    return found[0] if found else None


def find_of_kueue(keys: Iterable[str], text: str, namespace: str | None = "default") -> str:
    """Which of the ``keys`` of Kueue's objects ``text`` means, or ''. Queues share names, so it needs a kind."""
    of_name = [key.split("/") for key in keys if key.endswith(f"/{text.rpartition('/')[2]}")]
    given = [reading for reading in readings(text) if reading.kind]
    found = {
        own: f"{kind}/{own}/{name}"
        for kind, own, name in of_name
        for reading in given
        if allows_kind(reading, kind.lower())
        if kind in CLUSTER_WIDE_KINDS or (reading.namespace or namespace or own) == own
    }
    if len(found) > 1 and "default" not in found:
        raise GangschedError(f"{text} is ambiguous; name one of {', '.join(found.values())}")
    return found.get("default") or min(found.values(), default="")


def with_dependents(
    core: Scheduler, workloads: Workloads, held: Mapping[str, Pod], found: Found
) -> list[ClusterObject]:
    """The objects to delete with ``found``: its pods first, then its groups from the leaves up."""
    world = core.world
    if isinstance(found, Expansion):
        return workloads.existing(found.objects)[::-1]
    if not isinstance(found, Group):
        return [found]
    if found.kind == POD_GROUP:
        # The forest leaves out the pods that wait for another scheduler.
        members = world.forest.pods(found.key) or world.pods
        pods = (*(world.pods[pod.key] for pod in members.values()), *held.values())
        return [*(pod for pod in pods if pod.group_key == found.key), found]
    groups = [found]
    for group in groups:
        groups += [
            each for key in world.forest.children(group.key) if (each := world.forest.group(key)) and each is not found
        ]
    objects: list[ClusterObject] = []
    for group in reversed(groups):
        objects += with_dependents(core, workloads, held, group) if group.kind == POD_GROUP else [group]
    return objects


def named_pod(core: Scheduler, held: Mapping[str, Pod], name: str) -> Pod:
    """The created or held pod ``[pod/][NAMESPACE/]NAME``. Raises GangschedError if there is none."""
    keys = [f"{each.namespace or 'default'}/{each.name}" for each in readings(name) if allows_kind(each, "pod")]
    for key in reversed(keys):  # read `pod/NAME` as a namespace first, and then as a kind
        if (pod := core.pod(key) or held.get(key)) is not None:
            return pod
    key = keys[0] if keys else name
    known = sorted((*core.world.pods, *held))
    raise GangschedError(f"pod {key} is not known{namesake_hint(key, known) or did_you_mean(key, known)}")


def name_of_client_object(target: object) -> str:
    """``kind/[namespace/]name`` of an object of the ``kubernetes`` client. Anything else gives ''."""
    if not is_client_model(target):
        return ""
    manifest = plain_document(target)
    meta = (text_at(manifest, "metadata", field) for field in ("namespace", "name"))
    return "/".join(filter(None, (text_at(manifest, "kind").lower(), *meta)))


def named_node(core: Scheduler, call: str, node: object) -> Node:
    """The known node that a ``Node`` or ``[node/]NAME`` means. Raises GangschedError, which begins with ``call``."""
    node = name_of_client_object(node) or node
    if not isinstance(node, str | Node):
        raise GangschedError(f"{call}: found a {type(node).__name__}, but expected a node or its name")
    name = node.name if isinstance(node, Node) else node
    known = core.node(name.removeprefix("node/"))
    if known is None:
        raise GangschedError(f"{call}: node {name} is not known{did_you_mean(name, core.world.nodes)}")
    return known


def suggestion(core: Scheduler, workloads: Workloads, text: str) -> str:
    world = core.world
    names = [*workloads.applied, *workloads.adopted(), *(group.key for group in world.forest.groups()), *world.pods]
    names += (*world.nodes, *world.selector_owners, *(f"quota/{key}" for key in world.resource_quotas))
    names += (f"pdb/{key}" for key in world.disruption_budgets)
    alone = (name.rpartition("/")[2] for name in names)
    return namesake_hint(text, names) or did_you_mean(text.rpartition("/")[2], alone)


def _namespaces(core: Scheduler, workloads: Iterable[str], held: Mapping[str, Pod]) -> list[str]:
    world = core.world
    objects = (*world.pods.values(), *held.values(), *world.forest.groups(), *world.resource_quotas.values())
    return sorted({*(key.split("/")[1] for key in workloads), *(obj.namespace for obj in objects)})


def _in_namespaces(text: str, namespaces: Sequence[str]) -> list[tuple[Name, str]]:
    """Each reading of ``text``, with each namespace that it may mean."""
    return [(name, each) for name in readings(text) for each in ([name.namespace] if name.namespace else namespaces)]


def _by_name_alone(core: Scheduler, held: Mapping[str, Pod], text: str, namespace: str | None) -> list[Found]:
    """What only its pods name: a ReplicaSet of a Deployment, a Job of a JobSet, or a group that the input lacks."""
    owned: dict[Name, list[Pod]] = {}
    for pod in (*core.world.pods.values(), *held.values()):
        for name in dict.fromkeys(names_of(pod)):
            if means(text, name, namespace):
                owned.setdefault(name, []).append(pod)
    return [Expansion(str(name), objects=tuple(pods)) for name, pods in owned.items()]


def _matches(
    core: Scheduler,
    workloads: Mapping[str, Expansion],
    kinds: Sequence[str],
    held: Mapping[str, Pod],
    names: Iterable[tuple[Name, str]],
) -> Iterator[Found]:
    for reading, namespace in names:
        key, may_be_cluster_wide = f"{namespace}/{reading.name}", not reading.namespace
        named: dict[str, Found | None] = {own.lower(): workloads.get(f"{own}/{key}") for own in kinds}
        named.update(_named(core, held, key, may_be_cluster_wide))
        if reading.kind in ("job", "jobs") and named["job"] is None:
            reading = reading._replace(kind=VOLCANO_JOB)
        # Services and claims often share their workload's name, so they match only if the kind is given.
        if reading.kind:
            named = {**_others(core, key, may_be_cluster_wide), **named}
        for kind, each in named.items():
            if each is not None and allows_kind(reading, kind):
                yield each


def _others(core: Scheduler, key: str, may_be_cluster_wide: bool) -> dict[str, Found | None]:
    world, name = core.world, key.partition("/")[2]
    others: dict[str, Found | None] = {
        own: world.store.delivered(kind, key) or (world.store.delivered(kind, name) if may_be_cluster_wide else None)
        for own, kind in _STORED.items()
    }
    for custom in core.custom_kinds:
        is_named = custom.namespaced or may_be_cluster_wide
        others[custom.kind.lower()] = (
            world.store.delivered(custom, key if custom.namespaced else name) if is_named else None
        )
    others.update(
        service=world.selector_owners.get(f"Service/{key}"), poddisruptionbudget=world.disruption_budgets.get(key)
    )
    if may_be_cluster_wide:
        others.update(namespace=world.namespaces.get(name), hypernode=world.hypernodes.get(name))
        others.update(pool=world.pools.get(name))
    return others


def _named(core: Scheduler, held: Mapping[str, Pod], key: str, may_be_cluster_wide: bool) -> dict[str, Found | None]:
    world, (namespace, _, name) = core.world, key.partition("/")
    named: dict[str, Found | None] = {}
    for kind in (POD_GROUP, COMPOSITE_POD_GROUP):
        named[kind] = world.forest.group(EntityKey.of(kind, namespace, name))
    named["pod"] = world.pods.get(key) or held.get(key)
    quotas = world.resource_quotas.values()
    named["resourcequota"] = next((each for each in quotas if f"{each.namespace}/{each.name}" == key), None)
    if may_be_cluster_wide:
        named.update(node=core.node(name), queue=world.queues.get(name), priorityclass=world.priority_classes.get(name))
    return named
