"""Mends an engine that was restored from version 2 or 1, where that needs its nodes and controllers."""

from __future__ import annotations

from contextlib import suppress

from gangsched.engine.scheduler import Scheduler
from gangsched.host.api_server import ApiServer
from gangsched.host.node_taints import is_ready
from gangsched.manifests.reading.succeeded import generate_name_of
from gangsched.manifests.reading.unchecked import items_at, text_at
from gangsched.manifests.workloads.job_set.names import prefixes_apart
from gangsched_framework.errors import InputError


def mend(core: Scheduler, server: ApiServer) -> None:
    _keep_losses_under_way(core, server)
    for key, workload in server.workloads.applied.items():
        if workload.kind == "JobSet" and workload.manifest:
            name = text_at(workload.manifest, "metadata", "name")
            replicated_jobs = items_at(workload.manifest, "spec", "replicatedJobs")
            with suppress(InputError):  # the names are too long to keep apart
                for job, prefix in prefixes_apart(name, replicated_jobs).items():
                    _move_successes(server, key, job=job, prefix=prefix)


def _keep_losses_under_way(core: Scheduler, server: ApiServer) -> None:
    """Up to 2.0.0, a pod worked on until the taint of its unready node evicted it, and then left even a silent node.

    A loss that is under way ends so too. A deleted node needs no repair, as only the deletion stops its pods' work.
    """
    losses = server.controllers.node_losses
    for name in losses.tainted:
        if (node := core.node(name)) is not None and not is_ready(node):
            losses.only_tainted.add(name)


def _move_successes(server: ApiServer, key: str, *, job: str, prefix: str) -> None:
    """Up to 2.0.0, this NonIndexed Job shared its pods' prefix with an index of another Job of the JobSet ``key``.

    That index keeps one success, unless it still has its pod. The others move to the Job's own ``prefix``. A pod that
    exists must keep its name, so its success will not count for this Job.
    """
    shared, done = f"{job}-", server.workloads.done(key)
    names = list(filter(done.has_succeeded, done.generated_from(shared)))
    owners = {pod.owner for pod in server.jobs.pods_of_owner(key) if generate_name_of(pod.name) == shared}
    is_index_open = bool(owners - {("Job", job)})
    moving = names if is_index_open else names[:-1]
    for name in moving:
        done.add(f"{prefix}v{name[-4:]}")  # a generated suffix has only digits, so no later pod gets this name
    server.workloads.forget_ends(key, set(moving))
