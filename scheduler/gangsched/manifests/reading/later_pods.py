"""Adds the pods that a dumped workload creates only once one of its pending pods has a node.

Those are the followers of a leader under an exclusive topology, and the later steps of a start order. Without them, an
answer would take the room for the first pod to be all that the workload needs.

No pod is added if the first pod has a node but is not ready. No later step is added to a JobSet that has ``status:
Complete`` in a ``dependsOn``.

If the user deletes the pods that come first, an added pod that is not created yet goes on waiting until the workload is
applied again. It stops waiting for the deleted pods once its step has a running pod, or a pod of its JobSet or TrainJob
has succeeded.

No pod is added either if the workload's pods have a PodGroup or a scheduling gate, or if Kueue queues the
LeaderWorkerSet.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence

from attrs import evolve

from gangsched.manifests.dumps.facts import Facts
from gangsched.manifests.reading.context import Context
from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.marks import KUEUE_QUEUE
from gangsched.manifests.reading.unchecked import dig
from gangsched.manifests.reading.uncreated import copy_caveats, expanded
from gangsched.manifests.workloads.followers import followers_of
from gangsched.manifests.workloads.job_set.start_order import step_of
from gangsched.manifests.workloads.keys import key_of, owner_key
from gangsched.manifests.workloads.kind import WorkloadKind
from gangsched_framework.objects import Pod

_ByController = dict[str, list[Pod]]
"""Pods by the name of their Job or StatefulSet."""
_MARK = "#later"
"""Ends the uid of each pod of a later step."""


def is_of_later_step(pod: Pod) -> bool:
    """Whether the pod was added to a dump because its step waits for a pending pod."""
    return pod.uid.endswith(_MARK)


def later_pods(context: Context, manifest: Raw, pods: Sequence[Pod]) -> list[Pod]:
    """Return the pods that wait for a pending one of the workload's dumped ``pods``. Raises InputError."""
    kind = context.kinds.of_manifest(manifest)
    if not kind.has_start_order:
        return []
    pending = [pod for pod in pods if not (pod.node_name or pod.terminal or pod.deleting)]
    if not pending or not _takes_later_pods(kind, manifest, pods):
        return []
    facts = Facts(context.facts)
    scratch = context.scratch(strict=False)
    scratch.operator_gangs = "never"  # its pods show that it has no gang
    wanted = _wanted_pods(scratch, manifest, facts)
    existing = Counter(pod.owner[1] for pod in pods if pod.owner and pod.status.phase != "Failed")
    later = _take_followers(kind, pending, wanted, existing)
    # The model ends no pod, so it would start a step at once that waits for the end of another.
    if not kind.waits_for_an_end(manifest, facts.manifest):
        uncreated = [members for controller, members in wanted.items() if not existing[controller]]
        later += _later_steps(kind, pending, uncreated, facts)
    has_gate = any(pod.scheduling_gates for pod in later)
    if has_gate or not later:  # with the gate of Kueue's topology, the job would seem not to be admitted
        return []
    copy_caveats(manifest, source=scratch, target=context)
    return later


def _takes_later_pods(kind: WorkloadKind, manifest: Raw, pods: Sequence[Pod]) -> bool:
    """Whether new pods can stand beside the dumped ones without a PodGroup or a Workload of their own."""
    is_queued_service = kind.is_service and dig(manifest, "metadata", "labels", KUEUE_QUEUE)
    has_group = any(pod.group_name for pod in pods)
    return not (is_queued_service or has_group or kind.is_suspended(manifest))


def _wanted_pods(scratch: Context, manifest: Raw, facts: Facts) -> _ByController:
    """Expand the workload, without each Job that has had a success. A dump may lack that Job's ended pods."""
    by_controller: _ByController = {}
    for pod in expanded(scratch, manifest):
        if isinstance(pod, Pod) and pod.owner:
            by_controller.setdefault(pod.owner[1], []).append(evolve(pod, group_name=""))
    return {name: pods for name, pods in by_controller.items() if not _has_had_a_success(pods[0], facts)}


def _has_had_a_success(pod: Pod, facts: Facts) -> bool:
    """Whether the dump counts a succeeded pod for the controller of ``pod``."""
    controller = facts.manifest(owner_key(pod, pod.owner)) if pod.owner else None
    return bool(dig(controller, "status", "succeeded"))


def _take_followers(
    kind: WorkloadKind, pending: Sequence[Pod], wanted: _ByController, existing: Counter[str]
) -> list[Pod]:
    """Return the followers of each pending leader that is still alone, and remove them from ``wanted``."""
    later: list[Pod] = []
    for leader in pending:
        if leader.owner and not kind.is_service:  # it is one of its Job's pods
            controller = leader.owner[1]
            is_alone = existing[controller] == 1
        else:  # the StatefulSet of its workers only has its name
            controller = leader.name
            is_alone = existing[controller] == 0
        followers = followers_of(leader, wanted.get(controller, ())) if is_alone else []
        if followers:
            later += followers
            del wanted[controller]
    return later


def _later_steps(kind: WorkloadKind, pending: Sequence[Pod], uncreated: list[list[Pod]], facts: Facts) -> list[Pod]:
    """Return the ``uncreated`` pods that wait for a pending pod, directly or through one another."""
    later: list[Pod] = []
    unready = {key for pod in pending for key in _keys_to_await(pod)}
    for members in uncreated:
        awaited = kind.created_after(members[0], facts.manifest)
        if not unready.isdisjoint(awaited):
            later += (evolve(pod, uid=pod.uid + _MARK) for pod in members)
            unready.update(_keys_to_await(members[0]))
    return later


def _keys_to_await(pod: Pod) -> tuple[str, str]:
    """Return the keys by which ``WorkloadKind.created_after`` may name the pod."""
    return key_of("Pod", pod.namespace, pod.name), step_of(pod)
