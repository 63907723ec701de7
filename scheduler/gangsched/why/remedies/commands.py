"""The commands that make a change in a cluster, and who may run them. ``why`` only prints them."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

from gangsched.manifests.dumps.facts import dig, has_server_uid, key_of_manifest, keys_of, text_at, workload_key
from gangsched.manifests.objects.workload_api import KnownWorkloads
from gangsched.manifests.workloads.cron_job import is_of_cron_job
from gangsched.manifests.workloads.job import is_of_batch_job
from gangsched.manifests.workloads.spark import is_spark_driver
from gangsched.why.documents import manifest_of, request_operations
from gangsched.why.model import FROM_PIPE, Change, Command, Remedy, WorkloadEdit
from gangsched.why.state.cluster import Cluster
from gangsched.why.state.jobs import Job
from gangsched_framework.claims.volumes import PersistentVolumeClaim
from gangsched_framework.objects import KUBE_GROUP_API, ClusterObject, CompositePodGroup, Group, Node, Pod, Pool, Queue

_MUTABLE_IN_PLACE = {"tolerations", "schedulingGates", "schedulingPolicy", "minMember", "minResources"}
"""The fields that can be edited in place in a pod or a group without a workload."""
_API_GROUPS = {"Queue": "scheduling.volcano.sh", "HyperNode": "topology.volcano.sh", "Workload": "kueue.x-k8s.io"}
REMOVALS = ("delete-jobs", "scale-down")
"""The kinds of remedy that stop other jobs."""


def needs_administrator(remedy: Remedy) -> bool:
    """Whether the remedy needs an administrator. A job's owner can only change the job and its claims, or wait."""
    change = remedy.change
    if change.configs or any(step.kind in REMOVALS for step in remedy.parts):
        return True
    edited = (*change.add, *(obj for obj, patch in change.patch if patch))
    return not all(isinstance(obj, Pod | Group | PersistentVolumeClaim) for obj in edited)


def commands_of(given: Cluster, job: Job, remedy: Remedy) -> tuple[Command, ...]:
    """The commands that carry out the remedy; () if kubectl cannot make one of its edits.

    Shared objects are changed first, so that the job finds them when it is submitted again.
    """
    change = remedy.change
    commands = [command for obj in change.add for command in _create(obj)]
    removals = [step.change for step in remedy.parts if step.kind in (*REMOVALS, "lower-replicas")]
    for removal in removals:
        if any(_is_created_again(given, obj) for obj in removal.delete):
            return ()
        commands += _delete(given, removal.delete)
    scaled = [edit for removal in removals for edit in removal.workloads]  # `_delete` has their commands
    edits = [edit for edit in change.workloads if edit not in scaled]
    for objects, patch in _by_patch(change):
        if (patching := _patch(given, objects, patch)) is None:
            return ()
        commands += patching
    for edit in _merged(edits):
        if _is_replaced(given, edit) and not given.kinds.of_manifest(edit.manifest).can_be_copied(edit.manifest):
            return ()
        commands += _edit_workload(given, edit)
    if not edits and any(step.kind in ("raise-quota", "delete-jobs") for step in remedy.parts):
        commands += _retry_now(given, job)
    return tuple(commands)


def edited_key(obj: Pod | Group) -> str:
    """The key of the workload to edit for the object. An edit of a CronJob would not reach the Job that waits."""
    return keys_of(obj)[1] if is_of_cron_job(obj) else workload_key(obj)


def restarts_job(given: Cluster, change: Change) -> bool:
    """Whether the commands also delete a workload's running pods. A StatefulSet keeps its pods by orphaning them."""
    replaced = (edit for edit in _merged(change.workloads) if _is_replaced(given, edit))
    return any(not given.kinds.of_manifest(edit.manifest).adopts_orphans for edit in replaced)


def disruption(given: Cluster, change: Change) -> str:
    """A clause on what the commands delete in order to make the edit; '' if they delete nothing."""
    for edit in _merged(change.workloads):
        if _is_replaced(given, edit):
            losses = ["delete the job and submit it again"]
            if restarts_job(given, change) and any(pod.node_name for pod in _pods_of(given, edit)):
                losses.append("its running pods start anew")
            if dig(edit.manifest, "status", "succeeded"):
                losses.append("its completed pods run again")
            if loss := given.kinds.of_manifest(edit.manifest).lost_by_resubmitting(edit.manifest):
                losses.append(loss)
            return "; ".join(losses)
        if _stale_pods(given, edit):
            return "and delete its Pending pods, which the StatefulSet does not replace"
    return "delete the job and submit it again" if is_submitted_again(given, change) else ""


def is_submitted_again(given: Cluster, change: Change) -> bool:
    """Whether the user must delete the job and create it again, since the edited field is immutable."""
    alone = (patch for obj, patch in change.patch if isinstance(obj, Pod | Group) and not _has_manifest(given, obj))
    return any(_is_replaced(given, edit) for edit in _merged(change.workloads)) or any(map(_is_immutable, alone))


def _has_manifest(given: Cluster, obj: Pod | Group) -> bool:
    rolls_out = given.kinds.of_pod(obj).new_template == "rolls out"
    return obj.workload is not None and (rolls_out or given.manifest(edited_key(obj)) is not None)


def _merged(edits: Sequence[WorkloadEdit]) -> list[WorkloadEdit]:
    """Merge the edits of each workload. A pair may edit one twice, but it should be resubmitted only once."""
    found: dict[str, WorkloadEdit] = {}
    for edit in edits:
        key = key_of_manifest(edit.manifest)
        earlier = found[key].operations if key in found else ()
        found[key] = WorkloadEdit(edit.manifest, (*earlier, *edit.operations))
    return list(found.values())


def _json(value: object) -> str:
    return json.dumps(value, separators=(",", ":"))


def _target(kind: str, api_group: str, namespace: str, name: str) -> Command:
    """The kubectl arguments that name one object.

    The API group distinguishes Volcano's Job from a batch Job. The form ``resource/name`` keeps the name from being
    read as an option.
    """
    resource = kind.lower() if api_group in ("", "apps", "batch") else f"{kind.lower()}.{api_group}"
    return (f"{resource}/{name}", *([f"--namespace={namespace}"] if namespace else []))


def _target_of(obj: ClusterObject) -> Command:
    kind = type(obj).__name__
    api_group = obj.api_group if isinstance(obj, Group) else _API_GROUPS.get(kind, "")
    return _target(kind, api_group, getattr(obj, "namespace", ""), obj.name)


def _targets(objects: Sequence[ClusterObject]) -> Command:
    """The kubectl arguments that name these objects, which must be in one namespace."""
    targets = dict.fromkeys(map(_target_of, objects))
    _, *namespace = next(iter(targets))
    return (*(name for name, *_ in targets), *namespace)


def _target_of_manifest(manifest: Mapping[str, Any]) -> Command:
    _, namespace, name = key_of_manifest(manifest).split("/", 2)
    return _target(manifest["kind"], manifest["apiVersion"].rpartition("/")[0], namespace, name)


def _create(obj: ClusterObject) -> Iterator[Command]:
    if not isinstance(obj, Node | Pod):  # kubectl creates no machine, and a workload's edit creates its pods
        yield "printf", "%s", _json(manifest_of(obj))
        yield "kubectl", "create", *FROM_PIPE


def _delete(given: Cluster, objects: Sequence[ClusterObject]) -> list[Command]:
    """Commands that delete the objects.

    A controller would recreate a deleted pod or group. So if all pods of a workload are deleted, the command deletes
    the workload, or the Job of a CronJob. One whose replicas Kueue admits one by one is scaled down.
    """
    going = {obj.key for obj in objects if isinstance(obj, Pod)}
    staying = Counter(edited_key(pod) for pod in given.pods.values() if pod.key not in going and not pod.deleting)
    commands: list[Command] = []
    for obj in objects:
        key = edited_key(obj) if isinstance(obj, Pod | Group) else ""
        if key and (kind := given.kinds.of_key(key)).kueue_quota == "pod by pod" and is_queued(given, obj):
            _, namespace, name = key.split("/", 2)
            target = _target(kind.kind, kind.group, namespace, name)
            commands.append(("kubectl", "scale", *target, f"--replicas={staying[key]}"))
        elif key and not staying[key] and (manifest := given.manifest(key)) is not None:
            commands.append(("kubectl", "delete", *_target_of_manifest(manifest)))
        elif _entry_of_1_35(given, obj) is None:
            commands.append(("kubectl", "delete", *_target_of(obj)))
    return list(dict.fromkeys(commands))


def _is_created_again(given: Cluster, obj: ClusterObject) -> bool:
    """Whether the input has the pod's Job, which would replace it, but not the workload that owns this Job."""
    if not (isinstance(obj, Pod) and is_of_batch_job(obj)):
        return False
    return given.manifest(edited_key(obj)) is None and given.facts.has_manifest(keys_of(obj)[1])


def is_queued(given: Cluster, obj: ClusterObject) -> bool:
    kueue = given.engine.api_server.kueue
    return kueue is not None and isinstance(obj, Pod) and kueue.manages(obj)


def _retry_now(given: Cluster, job: Job) -> Iterator[Command]:
    """A command that annotates the workload, so that its controller retries at once.

    After a quota has refused its pods, a controller backs off for up to 16 minutes. Any edit ends the backoff.
    """
    refused = next((pod for pod in job.pods if pod.key in given.held), None)
    if refused is not None and (obstacle := given.rules.obstacle(refused)) and obstacle.kind in ("suspended", "kueue"):
        return  # its controller has not tried yet
    manifest = given.manifest(edited_key(refused)) if refused is not None else None
    version = text_at(manifest, "metadata", "resourceVersion")
    if manifest is not None and version and given.kinds.of_manifest(manifest).is_of_kubernetes:
        yield "kubectl", "annotate", *_target_of_manifest(manifest), "--overwrite", f"retried-at-version={version}"


def _is_immutable(patch: Mapping[str, Any]) -> bool:
    # Kueue has copied a pod's annotations to its Workload, so an edit of them needs a new pod.
    return "metadata" in patch or not _MUTABLE_IN_PLACE.issuperset(patch.get("spec", ()))


def _by_patch(change: Change) -> Iterable[tuple[list[ClusterObject], Mapping[str, Any]]]:
    """Group objects by namespace and patch, one command for each. Pods and groups of a workload are skipped.

    Their workload is edited instead. Each of Volcano's queues has its own command, since their order matters.
    """
    found: dict[tuple[str, str], tuple[list[ClusterObject], Mapping[str, Any]]] = {}
    for obj, patch in change.patch:
        if patch and not (isinstance(obj, Pod | Group) and obj.workload):
            written = request_operations(obj, patch) if isinstance(obj, Pod) else []
            scope = obj.name if isinstance(obj, Queue) else getattr(obj, "namespace", "")
            objects, _ = found.setdefault((scope, _json(written or patch)), ([], patch))
            objects.append(obj)
    return found.values()


def _patch(given: Cluster, objects: Sequence[ClusterObject], patch: Mapping[str, Any]) -> list[Command] | None:
    """The commands that apply ``patch`` to the objects. None if kubectl cannot make the edit."""
    first = objects[0]
    if isinstance(first, Pool):  # no cluster has this kind
        return None
    if isinstance(first, Node):
        return [("kubectl", "uncordon", *_targets(objects))]
    if isinstance(first, Queue) and "status" in patch:  # Volcano's controller owns a queue's state
        return [("vcctl", "queue", "operate", "--action=open", f"--name={queue.name}") for queue in objects]
    if (
        isinstance(first, Pod)
        and (present := given.pods[first.key].spec.tolerations)
        and "tolerations" in patch.get("spec", ())
    ):
        # Append with a JSON patch. A merge patch would replace the list, and lose the tolerationSeconds that the API
        # server has added.
        added = patch["spec"]["tolerations"][len(set(present)) :]
        operations = [{"op": "add", "path": "/spec/tolerations/-", "value": each} for each in added]
        return [("kubectl", "patch", *_targets(objects), "--type=json", "-p", _json(operations))]
    if isinstance(first, Pod) and (operations := request_operations(first, patch)):
        return _replace_objects(objects, "json", operations)
    if any(_freezes_minimum(obj, patch) for obj in objects):
        return _replace_workload_of_1_35(given, objects)
    if not (isinstance(first, Pod | Group) and _is_immutable(patch)):
        return [("kubectl", "patch", *_targets(objects), "--type=merge", "-p", _json(patch))]
    return _replace_with_members(given, objects, patch)


def _replace_with_members(
    given: Cluster, objects: Sequence[ClusterObject], patch: Mapping[str, Any]
) -> list[Command] | None:
    """A finalizer keeps a native PodGroup until its pods are gone, so the pods are replaced together with the group."""
    protected = (obj for obj in objects if isinstance(obj, Group) and obj.api_group == KUBE_GROUP_API)
    members = [pod for group in protected for pod in given.jobs.below(group.key)]
    if any(pod.workload for pod in members):
        return None
    return _replace_objects([*objects, *members], "merge", patch)


def _replace_objects(objects: Sequence[ClusterObject], patch_type: str, patch: object) -> list[Command] | None:
    """None for a Spark driver. It owns its ConfigMap and its Service, so a copy of the pod could never start."""
    if any(isinstance(obj, Pod) and is_spark_driver(obj) for obj in objects):
        return None
    return _replace(("kubectl", "patch", *_targets(objects), f"--type={patch_type}", "-p", _json(patch)))


def _freezes_minimum(obj: ClusterObject, patch: Mapping[str, Any]) -> bool:
    """Whether the patch edits a minimum that the API server keeps immutable. Only a PodGroup of 1.37 may change it."""
    is_frozen = isinstance(obj, CompositePodGroup) or (isinstance(obj, Group) and obj.before_1_37)
    return is_frozen and "schedulingPolicy" in patch.get("spec", ())


def frozen_minimum(given: Cluster, change: Change) -> str:
    """A clause on how to change a minimum that is immutable; '' if the change has none."""
    for obj, patch in change.patch:
        if isinstance(obj, Group) and not obj.workload and _freezes_minimum(obj, patch):
            if entry := _entry_of_1_35(given, obj):
                return f"Kubernetes 1.35 cannot change it: delete Workload {entry[0]} and create it again"
            release = "1.36" if obj.before_1_37 else "1.37"
            return f"Kubernetes {release} cannot change it: delete the group and its pods, and create them again"
    return ""


def _entry_of_1_35(given: Cluster, obj: ClusterObject) -> tuple[str, int] | None:
    """The Workload and the index in its ``podGroups`` that the group stands for. 1.35 has no PodGroup objects."""
    if not (isinstance(obj, Group) and obj.before_1_37):
        return None
    return KnownWorkloads(given.engine.decoder.context).entry_of(obj.namespace, obj.name)


def _replace_workload_of_1_35(given: Cluster, objects: Sequence[ClusterObject]) -> list[Command] | None:
    """Commands that give a gang of 1.35 its new minimum. Its pods stay, and wait for the new Workload.

    None for a group of a later release. It goes only together with its pods, which cannot take the same patch.
    """
    group, *others = objects
    if others or not isinstance(group, Group) or (entry := _entry_of_1_35(given, group)) is None:
        return None
    name, index = entry
    operation = {"op": "replace", "path": f"/spec/podGroups/{index}/policy/gang/minCount", "value": group.minimum}
    target = _target("Workload", KUBE_GROUP_API, group.namespace, name)
    return _replace(("kubectl", "patch", *target, "--type=json", "-p", _json([operation])))


def _replace(patch: Command, cascade: str = "foreground") -> list[Command]:
    """Commands that recreate the object from the cluster's own copy, since the input may be old or redacted."""
    return [
        (*patch, "--dry-run=client", "-o", "json"),
        ("kubectl", "replace", "--force", f"--cascade={cascade}", *FROM_PIPE),
    ]


def _is_replaced(given: Cluster, edit: WorkloadEdit) -> bool:
    fields = {operation["path"].rpartition("/")[2] for operation in edit.operations}
    return not given.kinds.of_manifest(edit.manifest).is_edited_in_place(fields)


def _pods_of(given: Cluster, edit: WorkloadEdit) -> list[Pod]:
    key = key_of_manifest(edit.manifest)
    return [pod for pod in given.view.pods.values() if edited_key(pod) == key]


def _edits_template(edit: WorkloadEdit) -> bool:
    return any(operation["path"].startswith("/spec/template/") for operation in edit.operations)


def _stale_pods(given: Cluster, edit: WorkloadEdit) -> list[Pod]:
    """The Pending pods that must be deleted by hand, since a StatefulSet does not give them its new template."""
    if not given.kinds.of_manifest(edit.manifest).keeps_pending_pods or not _edits_template(edit):
        return []
    return given.jobs.pending(_pods_of(given, edit))


def _edit_workload(given: Cluster, edit: WorkloadEdit) -> Iterator[Command]:
    manifest, operations = edit.manifest, list(edit.operations)
    kind = given.kinds.of_manifest(manifest)
    if _is_replaced(given, edit):
        operations += kind.before_resubmitting(manifest)
    command = ("kubectl", "patch", *_target_of_manifest(manifest), "--type=json", "-p", _json(operations))
    if _is_replaced(given, edit):
        yield from _replace(command, "orphan" if kind.adopts_orphans else "foreground")
    else:
        yield command
    for pod in _stale_pods(given, edit):
        # Do not wait for the deletion. The replacement pod has the same name, so kubectl might wait for it too.
        yield "kubectl", "delete", *_target_of(pod), "--ignore-not-found", "--wait=false"
    yield from _release_quota(given, edit)


def _release_quota(given: Cluster, edit: WorkloadEdit) -> Iterator[Command]:
    """Commands that scale a Deployment's Pending pods away, to free their quota for the new pods.

    A rollout keeps old Pending pods until the new ones are ready, and a quota may not have room for both.
    """
    if not given.kinds.of_manifest(edit.manifest).keeps_old_pods_in_rollout or not _edits_template(edit):
        return
    pods = [pod for pod in _pods_of(given, edit) if has_server_uid(pod) and not pod.deleting]
    waiting = [pod for pod in pods if not pod.node_name and given.rules.quotas_of(pod)]
    for kind, name in dict.fromkeys(pod.owner for pod in waiting if pod.owner):
        bound = sum(pod.owner == (kind, name) and bool(pod.node_name) for pod in pods)
        yield "kubectl", "scale", *_target(kind, "apps", pods[0].namespace, name), f"--replicas={bound}"
