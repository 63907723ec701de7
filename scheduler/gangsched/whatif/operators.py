"""Lets the operators follow a configuration that adds Volcano to the cluster, or takes it away."""

from __future__ import annotations

from gangsched.config import SchedulerConfig
from gangsched.host.api_server import ApiServer
from gangsched.manifests.dumps.facts import stands_for_dumped
from gangsched.manifests.reading.context import Context
from gangsched.manifests.reading.expansion import Expansion
from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.uncreated import expand_apart
from gangsched.why.model import Simulator
from gangsched_framework.errors import InputError
from gangsched_framework.objects import Pod


def follow_choice_of_volcano(engine: Simulator, *, before: SchedulerConfig) -> None:
    """Submit each waiting workload again that has another scheduler under the engine's new configuration.

    The input is read only once, under the configuration ``before``. A workload keeps the pods of that reading if one
    of them has a node, or comes from a dump.
    """
    has_volcano = engine.config.volcano is not None
    if has_volcano == (before.volcano is not None):
        return
    api, context = engine.api_server, engine.decoder.context
    moving = [
        (workload.manifest, workload.pods[0].creation_timestamp)
        for workload in api.workloads.applied.values()
        if workload.manifest and _only_waits(api, workload) and _depends_on_volcano(context, workload.manifest)
    ]
    context.has_volcano = has_volcano
    with api.applying(resubmit=True) as batch:
        for manifest, created in moving:  # each keeps its age, and so its place in the queue
            batch.add(engine.decoder.decode(manifest, now=created))


def _only_waits(api: ApiServer, workload: Expansion) -> bool:
    pods = api.jobs.pods_of_owner(workload.key)
    if not pods or not workload.pods or api.workloads.done(workload.key):
        return False
    return not any(pod.node_name or stands_for_dumped(pod) for pod in pods)


def _depends_on_volcano(context: Context, manifest: Raw) -> bool:
    try:
        return _schedulers(context, manifest, has_volcano=True) != _schedulers(context, manifest, has_volcano=False)
    except InputError:  # it cannot be submitted again, for example because its PriorityClass has been deleted
        return False


def _schedulers(context: Context, manifest: Raw, *, has_volcano: bool) -> set[str]:
    scratch = context.scratch(strict=False)
    scratch.has_volcano = has_volcano
    return {obj.scheduler_name for obj in expand_apart(scratch, manifest, strict=False) if isinstance(obj, Pod)}
