"""Reads a DynamoGraphDeployment as the PodCliqueSet that Dynamo's operator creates.

Upstream: ``GenerateGrovePodCliqueSet``.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from gangsched.documents.errors import found, invalid, printable
from gangsched.manifests.reading.fields import Raw, texts
from gangsched.manifests.reading.unchecked import dig, items_at, text_at
from gangsched.manifests.workloads.grove import OF_GRAPH, VOLCANO_QUEUE
from gangsched.manifests.workloads.grove.binding import BINDING
from gangsched.manifests.workloads.grove.gangs import expand_set, warn_of_rollout
from gangsched.manifests.workloads.grove.model import (
    Clique,
    CliqueSet,
    Constraint,
    Path,
    ScalingGroup,
    check_minimum,
    number,
    only_scheduler,
)
from gangsched.manifests.workloads.workload import Workload
from gangsched_framework.errors import InputError, path_text
from gangsched_framework.gpus import GPU
from gangsched_framework.objects import DEFAULT_SCHEDULER, ClusterObject
from gangsched_framework.profile import KAI

_ENABLE_GROVE, _KAI_QUEUE, _VOLCANO_QUEUE = OF_GRAPH
_DEFAULT_KAI_QUEUE = "dynamo"
_MAIN, _NODE_COUNT = "main", ("multinode", "nodeCount")
_LABEL_VALUE = re.compile(r"[A-Za-z0-9]([\w.-]{0,61}[A-Za-z0-9])?", re.ASCII)
_UNMODELLED = ("experimental", "gpuMemoryService", "failover", "checkpoint", "autoscaling")
_ADD_VOLUMES = ("pvcs", "volumeMounts", "compilationCache")
"""The fields of the graph or a component that only cause a warning."""


def expand_graph(workload: Workload) -> list[ClusterObject]:
    _check_extra_pod_specs(workload)
    context, clique_set = workload.context, read_graph(workload.manifest)
    _warn_of_fields(workload, clique_set)
    if (old := workload.earlier.workload) is not None and old.manifest is not None:
        warn_of_rollout(workload, read_graph(old.manifest), clique_set)
    is_disabled = workload.meta.annotations.get(_ENABLE_GROVE, "").lower() == "false"
    if is_disabled:
        context.warn_once(_ENABLE_GROVE, f'{_ENABLE_GROVE}: "false" is not modelled, so gangsched assumes no gangs')
    has_grove = not is_disabled and context.operator_gangs != "never"
    if has_grove and not clique_set.scheduler:
        text = "gangsched has assumed that Dynamo uses Grove and KAI; override with --operator-gangs never"
        context.warn_once("Grove and KAI", text)
    scheduler = clique_set.scheduler or (KAI if has_grove else DEFAULT_SCHEDULER)
    if has_grove and scheduler == KAI:
        _warn_of_components_at_zero(workload)
    return expand_set(workload, clique_set._replace(scheduler=scheduler), has_grove=has_grove)


def _check_extra_pod_specs(workload: Workload) -> None:
    """Check the fields of each ``extraPodSpec``, which is a pod spec with one more field."""
    for _, component, path in _components(workload.manifest):
        spec = dict(component.get("extraPodSpec") or {})
        main = spec.pop("mainContainer", None) or {}
        for shape, value, steps in (("PodSpec", spec, ()), ("Container", main, ("mainContainer",))):
            try:
                workload.context.check(shape, value)
            except InputError as error:
                raise error.under(*path, "extraPodSpec", *steps) from None


def read_graph(manifest: Raw) -> CliqueSet:
    """Return the graph's set, which has one replica. Raises InputError."""
    spec, annotations = manifest.get("spec") or {}, dig(manifest, "metadata", "annotations")
    binding_field = "topologyProfile" if _is_alpha(manifest) else "clusterTopologyName"
    binding = text_at(spec, "topologyConstraint", binding_field)

    def constraint_of(holder: Raw, path: Path) -> Constraint | None:
        domain = text_at(holder, "topologyConstraint", "packDomain")
        if domain and not binding:
            raise found("nothing", f"the name of a {BINDING.kind}", "spec", "topologyConstraint", binding_field)
        return Constraint((*path, "topologyConstraint"), binding, domain) if domain else None

    free, groups, schedulers = [], [], {}
    for name, component, path in _components(manifest):
        replicas = number(component, "replicas", 1, *path)
        minimum = number(component, "minAvailable", 1, *path, least=1)
        if not replicas:
            continue
        check_minimum(minimum, replicas, *path)
        template, places = _template(manifest, name, component, path)
        if scheduler := template["spec"].get("schedulerName"):
            schedulers[*places["spec",], "schedulerName"] = scheduler
        clique = Clique(name.lower(), replicas, minimum, constraint_of(component, path), template, places, path)
        multinode = component.get("multinode")
        nodes = 1 if multinode is None else number(multinode, "nodeCount", 2, *path, "multinode", least=1)
        if nodes == 1:
            free.append(clique)
            continue
        roles = tuple(
            clique._replace(
                name=f"{clique.name}-{role}", pods=pods, minimum=pods, constraint=None, size_field=_NODE_COUNT
            )
            for role, pods in (("ldr", 1), ("wkr", nodes - 1))
        )
        groups.append(ScalingGroup(clique.name, replicas, minimum, clique.constraint, roles, path))
    return CliqueSet(
        replicas=1,
        free=tuple(free),
        groups=tuple(groups),
        constraint=constraint_of(spec, ("spec",)),
        scheduler=only_scheduler(schedulers),
        priority_class=spec.get("priorityClassName") or "",
        priority_path=("spec", "priorityClassName"),
        kai_queue=text_at(annotations, _KAI_QUEUE).strip() or _DEFAULT_KAI_QUEUE,
        volcano_queue=(text_at(annotations, _VOLCANO_QUEUE) or text_at(spec, "annotations", VOLCANO_QUEUE)).strip(),
    )


def _is_alpha(manifest: Raw) -> bool:
    return text_at(manifest, "apiVersion").endswith("alpha1")


def _components(manifest: Raw) -> Iterator[tuple[str, Raw, Path]]:
    """Yield the name, the fields and the path of each component, which v1alpha1 calls a service."""
    spec = manifest.get("spec") or {}
    own, other = ("services", "components") if _is_alpha(manifest) else ("components", "services")
    if spec.get(other):
        raise invalid(f"{manifest['apiVersion']} has spec.{own} instead; correct the apiVersion", "spec", other)
    entries = (spec.get(own) or {}).items() if _is_alpha(manifest) else enumerate(spec.get(own) or ())
    seen: set[str] = set()
    for step, component in entries:
        name, path = step if isinstance(step, str) else component.get("name"), ("spec", own, step)
        if not name:
            raise found("nothing", "a name", *path, "name")
        if name.lower() in seen:
            raise invalid(f"another component is named {printable(name.lower())}, in lower case; rename one", *path)
        seen.add(name.lower())
        yield name, component or {}, path


def _template(manifest: Raw, name: str, component: Raw, path: Path) -> tuple[Raw, dict[Path, Path]]:
    """Return the component's pod template, and the manifest's fields that its parts come from."""
    if _is_alpha(manifest):
        spec = dict(component.get("extraPodSpec") or {})
        written, others = spec.pop("mainContainer", None) or {}, spec.get("containers") or ()
        resources = _resources(written.get("resources") or {}, component.get("resources") or {})
        containers = [*others, {**written, "name": _MAIN, "resources": resources}]
        own_meta, main = component.get("extraPodMetadata"), ("spec", "containers", len(others))
        places = {("spec",): (*path, "extraPodSpec"), main: (*path, "extraPodSpec", "mainContainer")}
        places["metadata",] = (*path, "extraPodMetadata")
        if component.get("resources"):
            places[*main, "resources"] = (*path, "resources")
    else:
        spec = dig(component, "podTemplate", "spec") or {}
        containers = list[Raw](spec.get("containers") or ())
        if all(each.get("name") != _MAIN for each in containers):
            containers.append({"name": _MAIN})
        own_meta = dig(component, "podTemplate", "metadata")
        places = {(part,): (*path, "podTemplate", part) for part in ("metadata", "spec")}
    holders = (manifest["spec"], component, own_meta or {})
    meta = {
        field: {k: v for each in holders for k, v in texts(each, field).items()} for field in ("labels", "annotations")
    }
    meta["labels"] |= _operators_labels(manifest, name, component)
    with_images = [{**each, "image": each.get("image") or _MAIN} for each in containers]  # the operator has defaults
    return {"metadata": meta, "spec": {**spec, "containers": with_images}}, {
        **places,
        (): path,
        ("metadata", "name"): path,
    }


def _operators_labels(manifest: Raw, name: str, component: Raw) -> dict[str, str]:
    """Return the labels by which a pod's affinity may select the pods of a graph or a component."""
    values = {
        "nvidia.com/dynamo-graph-deployment-name": text_at(manifest, "metadata", "name"),
        "nvidia.com/dynamo-component": name,
        "nvidia.com/dynamo-component-type": component.get("componentType") or component.get("type") or "",
    }
    return {key: value for key, value in values.items() if _LABEL_VALUE.fullmatch(value)}


def _resources(of_container: Raw, of_service: Raw) -> Raw:
    """Return the main container's resources, overridden by those of a v1alpha1 service."""
    merged = {**of_container, "claims": [*items_at(of_container, "claims"), *items_at(of_service, "claims")]}
    for side in ("requests", "limits"):
        written = of_service.get(side) or {}
        names = {"cpu": "cpu", "memory": "memory", "gpu": written.get("gpuType") or GPU}
        amounts = {name: written[field] for field, name in names.items() if written.get(field) is not None}
        merged[side] = {**(of_container.get(side) or {}), **amounts, **(written.get("custom") or {})}
    return merged


def _mounts_unlisted_volume(spec: Raw | None) -> bool:
    """Whether a container mounts a volume that the pod lacks. The operator then adds the claim of that name."""
    mounted = {each.get("name") for holder in items_at(spec, "containers") for each in items_at(holder, "volumeMounts")}
    return not mounted <= {each.get("name") for each in items_at(spec, "volumes")}


def _warn_of_components_at_zero(workload: Workload) -> None:
    for _, component, path in _components(workload.manifest):
        if component.get("replicas") == 0:
            workload.context.warn_per_object(
                f"no replicas {path}",
                f"{path_text((*path, 'replicas'))}: a component with 0 replicas is left out here; in a cluster it may "
                "keep its minimum, so that KAI evicts the rest of the graph after 60 s and does not start it again",
            )


def _warn_of_fields(workload: Workload, clique_set: CliqueSet) -> None:
    warn = workload.context.warn_per_object
    if not clique_set.cliques:
        warn("field components", "spec: no component has a replica, so no pods are created")
    for _, holder, path in (("", workload.spec, ("spec",)), *_components(workload.manifest)):
        for field in _UNMODELLED:
            if holder.get(field) and dig(holder, field, "enabled") is not False:
                workload.unmodelled(path_text((*path, field)))
        fields = list(filter(holder.get, _ADD_VOLUMES))
        for field in fields + ["podTemplate"] * _mounts_unlisted_volume(dig(holder, "podTemplate", "spec")):
            warn(
                "Dynamo's volumes", f"{path_text((*path, field))}: the volumes that the operator adds are not modelled"
            )
