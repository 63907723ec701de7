"""Keeps a cluster's real pods from being counted beside the pods that stand in for them.

If a workload of a cluster has not created its pods yet, the reader adds pending *stand-ins*. A dump shows a workload
together with its pods. A watch delivers them in separate requests, and in either order.
"""

from __future__ import annotations

from collections.abc import Iterable

from gangsched.host.jobs.index import JobIndex
from gangsched.host.jobs.owners import top_owner_key
from gangsched.host.jobs.workloads import Workloads
from gangsched.host.server.batches import Batch
from gangsched.manifests.dumps.facts import Facts, has_server_uid, stands_for_dumped
from gangsched_framework.objects import Pod


def prefer_real_pods(batch: Batch, jobs: JobIndex, workloads: Workloads, facts: Facts) -> None:
    """Edit a batch of changes so that a workload's real pods are not counted in addition to its stand-in pods.

    gangsched adds pending stand-in pods for a workload whose controller has not created pods yet. If the batch
    brings new real pods, the workload's existing stand-ins are deleted. If real pods exist already and the batch
    brings only stand-ins, those stand-ins are dropped from the batch.
    """
    if next(jobs.keys(), None) is None:
        return
    outdated: set[str] = set()
    for owner, pods in _pods_by_top_owner(batch).items():
        is_applied = owner in workloads.applied or owner in batch.read.latest
        if is_applied or not owner or not facts.has_manifest(owner):
            continue
        known, listed = jobs.by_top_owner().pods(owner), set(map(_uid_on_server, pods)) - {""}
        real = set(map(_uid_on_server, known)) - {""}
        if listed - real:  # the controller has begun to create its pods, so the watch will show the others too
            batch.plan.deleted += _stand_ins_to_delete(known, pods)
        elif real and not listed and owner in batch.read.dumped:  # the workload's status is older than its pods
            outdated.update(pod.key for pod in pods)
    if outdated:
        _drop_pods(batch, outdated)


def _pods_by_top_owner(batch: Batch) -> dict[str, list[Pod]]:
    given: dict[str, list[Pod]] = {}
    for obj, _ in batch.entries:
        if isinstance(obj, Pod):
            given.setdefault(top_owner_key(obj), []).append(obj)
    return given


def _stand_ins_to_delete(known: Iterable[Pod], given: Iterable[Pod]) -> list[Pod]:
    """Return the stand-in pods that a workload has now (in ``known``), but that are not among its new pods (``given``).

    A stand-in is a pending pod that gangsched adds for a workload whose controller has not created pods yet.
    """
    renewed = {pod.key for pod in given if not stands_for_dumped(pod)}
    return [pod for pod in known if not stands_for_dumped(pod) and pod.key not in renewed]


def _drop_pods(batch: Batch, keys: set[str]) -> None:
    batch.entries = [entry for entry in batch.entries if not (isinstance(entry[0], Pod) and entry[0].key in keys)]


def _uid_on_server(pod: Pod) -> str:
    return pod.uid if has_server_uid(pod) else ""
