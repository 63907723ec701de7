"""In-place edits of a workload's manifest that change the pods and groups which its controller creates."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from gangsched.documents.patch import apply_merge_patch
from gangsched.manifests.facts import dig
from gangsched.manifests.workloads.gangs import MIN_MEMBER
from gangsched_framework.objects import Group, Pod
from gangsched_framework.task_minimums import task_of

Manifest = dict[str, Any]
_VOLCANO, _KUBEFLOW, _SPARK = "batch.volcano.sh/", "kubeflow.org/", "sparkoperator.k8s.io/"
_REPLICATED_JOB, _MANAGER = "jobset.sigs.k8s.io/replicatedjob-name", "gangsched.dev/tolerations"
CONTAINER_RESOURCES = "containerResources"
"""An extra key in a pod's patch, whose value maps a container's name to a merge patch of its resources.

A merge patch of ``containers`` itself would replace the whole list.
"""
_KUBEFLOW_POLICY = ("spec", "runPolicy", "schedulingPolicy")


def edit_templates(manifest: Manifest, patch: Mapping[str, Any], pod: Pod) -> None:
    """Apply ``patch``, a merge patch of the spec of ``pod``, to every pod template of the manifest."""
    # With a new class, drop `priority`, since admission sets it. Tolerations are appended to the template's own.
    patch = {**patch, "priority": None} if patch.get("priorityClassName") else dict(patch)
    added = patch.pop("tolerations", [])[len(set(pod.spec.tolerations)) :]
    resources = patch.pop(CONTAINER_RESOURCES, {})
    places = [(template, "spec") for template in templates_in(manifest["spec"])]
    if manifest["apiVersion"].startswith(_SPARK):  # Spark's driver and executor hold pod spec fields directly
        places += [(manifest["spec"], role) for role in ("driver", "executor") if manifest["spec"].get(role)]
        if "nodeSelector" in patch and manifest["spec"].get("nodeSelector"):
            manifest["spec"]["nodeSelector"] = apply_merge_patch(
                manifest["spec"]["nodeSelector"], patch["nodeSelector"]
            )
    for holder, field in places:
        spec = holder[field] = apply_merge_patch(holder[field], _effective(patch, holder[field]))
        for container in (*(spec.get("containers") or ()), *(spec.get("initContainers") or ())):
            if more := resources.get(container.get("name")):
                container["resources"] = apply_merge_patch(container.get("resources") or {}, more)
        if new := [each for each in added if each not in (spec.get("tolerations") or ())]:
            spec["tolerations"] = [*(spec.get("tolerations") or ()), *new]
    if manifest["apiVersion"].startswith(_VOLCANO) and "schedulerName" in patch:
        manifest["spec"]["schedulerName"] = patch["schedulerName"]


def edit_annotations(manifest: Manifest, patch: Mapping[str, Any], pod: Pod) -> None:
    """Apply ``patch``, a merge patch of the annotations of ``pod``, to the templates that have the same values."""
    for template in templates_in(manifest["spec"]):
        annotations = dig(template, "metadata", "annotations")
        if annotations and all(annotations.get(key) == pod.annotations.get(key) for key in patch):
            template["metadata"]["annotations"] = apply_merge_patch(annotations, patch)


def tolerate_in_train_job(manifest: Manifest, patches: Sequence[tuple[Pod, Mapping[str, Any]]]) -> None:
    """Add tolerations to a TrainJob, which has no pod template of its own.

    They override its runtime's template. The field for overrides depends on the Trainer version.
    """
    spec = manifest["spec"]
    field = next((name for name in ("podSpecOverrides", "podTemplateOverrides") if spec.get(name)), "runtimePatches")
    lists = {pod.labels.get(_REPLICATED_JOB): dig(patch, "spec", "tolerations") for pod, patch in patches}
    new = {name: {"tolerations": tolerations} for name, tolerations in lists.items() if name and tolerations}
    entries: list[Manifest]
    if field == "runtimePatches":
        jobs = [{"name": name, "template": {"spec": {"template": {"spec": each}}}} for name, each in new.items()]
        entries = [{"manager": _MANAGER, "trainingRuntimeSpec": {"template": {"spec": {"replicatedJobs": jobs}}}}]
    else:
        flat = field == "podSpecOverrides"
        entries = [{"targetJobs": [{"name": name}], **(each if flat else {"spec": each})} for name, each in new.items()]
    if new:
        spec[field] = [*(each for each in spec.get(field) or () if each.get("manager") != _MANAGER), *entries]


def _effective(patch: Mapping[str, Any], spec: Mapping[str, Any]) -> dict[str, Any]:
    """The patch without its changes to maps that the template lacks. Those would only leave empty maps behind."""
    return {name: value for name, value in patch.items() if name in spec or not isinstance(value, Mapping)}


def templates_in(value: Any) -> Iterator[Manifest]:
    if isinstance(dig(value, "spec", "containers"), list):
        yield value
    elif isinstance(value, dict | list):
        for inner in value.values() if isinstance(value, dict) else value:
            yield from templates_in(inner)


def edit_group(manifest: Manifest, patch: Mapping[str, Any], group: Group) -> None:
    """Apply ``patch``, a merge patch of the spec of ``group``, to the workload fields that define the group, if any."""
    api, spec = manifest["apiVersion"], manifest["spec"]
    minimum = patch.get("minMember") or dig(patch, "schedulingPolicy", "gang", "minCount")
    priority = patch.get("priorityClassName")
    if api.startswith(_VOLCANO):
        _put(manifest, ("spec", "minAvailable"), minimum)
        _put(manifest, ("spec", "priorityClassName"), priority)
        for policy in patch.get("subGroupPolicy", ()):
            for at, task in enumerate(spec["tasks"]):
                if (task.get("name") or f"default{at}") == policy["name"] and task.get("partitionPolicy"):
                    task["partitionPolicy"].pop("networkTopology", None)
                    _put(task, ("partitionPolicy", "networkTopology"), policy.get("networkTopology"))
        if "networkTopology" in patch:
            manifest["spec"] = apply_merge_patch(spec, {"networkTopology": patch["networkTopology"]})
        if minimum and len(spec["tasks"]) == 1 and spec["tasks"][0].get("minAvailable") is not None:
            spec["tasks"][0]["minAvailable"] = minimum
    elif api.startswith(_KUBEFLOW):
        _put(manifest, (*_KUBEFLOW_POLICY, "minAvailable"), minimum)
        _put(manifest, (*_KUBEFLOW_POLICY, "priorityClass"), priority)
        if written_min_resources(manifest):
            _put(manifest, (*_KUBEFLOW_POLICY, "minResources"), patch.get("minResources"))
    elif api.startswith("ray.io/"):
        _put(manifest, ("metadata", "labels", "ray.io/priority-class-name"), priority)
    elif (scheduling := _scheduling(manifest, group)) is not None:
        _put(scheduling, ("schedulingPolicy", "gang", "minCount"), minimum)
        if "schedulingConstraints" in patch:
            scheduling.pop("schedulingConstraints", None)
    elif minimum and dig(manifest, "metadata", "annotations", MIN_MEMBER):
        manifest["metadata"]["annotations"][MIN_MEMBER] = str(minimum)


def written_min_resources(manifest: Manifest | None) -> bool:
    """Whether the manifest sets minResources. Otherwise the controller sums the pods' requests."""
    return bool(dig(manifest, *_KUBEFLOW_POLICY, "minResources"))


def _scheduling(manifest: Manifest, group: Group) -> Any:
    """``spec.scheduling`` of a Job or JobSet, or the entry in it that makes the group."""
    scheduling = manifest["spec"].get("scheduling")
    for entry in dig(scheduling, "replicatedJobs") or ():
        name = group.name if entry.get("job") is None else group.name.rpartition("-")[0]
        if name.removeprefix(f"{manifest['metadata']['name']}-") in (entry.get("targetReplicatedJobs") or ()):
            return entry if entry.get("job") is None else entry["job"]
    return scheduling


def add_replicas(manifest: Manifest, like: Pod, now: int, more: int) -> None:
    """Raise the workload's replicas by ``more``. ``now`` is its present number of pods."""
    spec = manifest["spec"]
    if manifest["apiVersion"] == "batch/v1":
        for name in ("parallelism", *(["completions"] if spec.get("completions") is not None else [])):
            spec[name] = max(spec.get(name) or 0, now + more)
    elif manifest["apiVersion"] in ("v1", "apps/v1"):
        spec["replicas"] = now + more
    for roles in [value for name, value in spec.items() if name.endswith("ReplicaSpecs")]:
        for role in [value for name, value in roles.items() if name.lower() == task_of(like) == "worker"]:
            role["replicas"] = (role.get("replicas") or 1) + more


def _put(target: Manifest, path: tuple[str, ...], value: object) -> None:
    if value is not None:
        for step in path[:-1]:
            target[step] = target.get(step) or {}
            target = target[step]
        target[path[-1]] = value


def json_patch(old: Any, new: Any, path: str = "") -> Iterator[dict[str, Any]]:
    """The RFC 6902 operations from ``old`` to ``new``.

    Unlike a merge patch, they do not replace whole lists. A live snapshot redacts the containers' commands, so
    replacing a list of tasks would erase them.
    """
    if isinstance(old, dict) and isinstance(new, dict):
        for name in old | new:
            below = f"{path}/{name.replace('~', '~0').replace('/', '~1')}"
            if name not in new:
                yield {"op": "remove", "path": below}
            elif name not in old:
                yield {"op": "add", "path": below, "value": new[name]}
            else:
                yield from json_patch(old[name], new[name], below)
    elif isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        for at, pair in enumerate(zip(old, new, strict=True)):
            yield from json_patch(*pair, f"{path}/{at}")
    elif old != new:
        yield {"op": "replace", "path": path, "value": new}
