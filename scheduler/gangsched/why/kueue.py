"""Reports what Kueue's own objects say about a job. Kueue's admission is not simulated."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress

from gangsched.manifests.facts import dig, items_at, key_of, keys_of, text_at, workload_key
from gangsched.manifests.fields import Raw
from gangsched.manifests.marks import KUEUE_QUEUE
from gangsched.why.cluster import Cluster
from gangsched.why.jobs import Job
from gangsched.why.nodes import total_of
from gangsched.why.wording import amount, listed, number, per_unit
from gangsched_framework.quantity import UNIT, parse_quantity
from gangsched_framework.resources import PODS


def _workload(cluster: Cluster, job: Job) -> Raw | None:
    keys = (key for pod in job.pods[:1] for key in keys_of(pod))
    return next(filter(None, (cluster.facts.manifest(f"Workload/{key}") for key in keys)), None)


def local_queue(cluster: Cluster, job: Job) -> str:
    """The job's LocalQueue; '' if Kueue does not manage the job."""
    if not job.pods:
        return ""
    return (
        text_at(_workload(cluster, job), "spec", "queueName")
        or text_at(cluster.manifest(workload_key(job.pods[0])), "metadata", "labels", KUEUE_QUEUE)
        or job.pods[0].labels.get(KUEUE_QUEUE, "")
    )


def workload_conditions(cluster: Cluster, job: Job) -> Iterator[str]:
    """The conditions of the job's Workload, and the admission checks that have not passed."""
    workload = _workload(cluster, job)
    name = f"workload/{text_at(workload, 'metadata', 'name')}"
    for each in items_at(workload, "status", "conditions"):
        message = text_at(each, "message") or text_at(each, "reason")
        yield f"{name}: {text_at(each, 'type')}={text_at(each, 'status')}: {message}"
    for each in items_at(workload, "status", "admissionChecks"):
        if (state := text_at(each, "state")) != "Ready":
            yield f"{name}: admission check {text_at(each, 'name')} is {state}: {text_at(each, 'message')}"


def quota_lines(cluster: Cluster, job: Job) -> list[str]:
    """The quota and usage of the job's ClusterQueue, for the resources that the job requests."""
    if not (local := local_queue(cluster, job)):
        return []
    name, queue = _cluster_queue(cluster, job, local)
    if queue is None:
        return [f"Kueue's {f'ClusterQueue {name}' if name else f'LocalQueue {local}'} is not in the input."]
    usage = items_at(queue, "status", "flavorsReservation") or items_at(queue, "status", "flavorsUsage")
    used, quotas = _by_flavor(usage, "total"), _quotas(queue)
    texts = [
        f"{resource} in flavor {flavor} has a quota of {quota}"
        + (f" with {used[flavor, resource]} in use" if (flavor, resource) in used else "")
        + f" (the job needs {number(resource, value)})"
        for resource, value in total_of(job.pods).items()
        for (flavor, limited), quota in quotas.items()
        if limited == resource
    ]
    line = f"Kueue's ClusterQueue {name}: {listed(texts, 4) or 'no quota covers its requests'}."
    if cohort := _cohort(queue):
        line += f" It may borrow in cohort {cohort}."
    if dig(queue, "spec", "stopPolicy") in ("Hold", "HoldAndDrain"):
        line += f" Its stopPolicy is {queue['spec']['stopPolicy']}."
    if uncovered := sorted(total_of(job.pods).keys() - {PODS, *(resource for _, resource in quotas)}):
        return [line, f"It has no quota for {listed(uncovered)}; by default Kueue admits no job that requests that."]
    return [line]


def suspension_text(cluster: Cluster, job: Job, local: str) -> str:
    """Why a job of that LocalQueue is still suspended, as far as its Workload shows."""
    workload = _workload(cluster, job)
    if workload is None:
        return (
            f"it is suspended for Kueue's queue {local}, and the input holds no Workload of it. If the cluster has"
            " none either, Kueue is not running or does not manage this kind or namespace."
        )
    if dig(workload, "spec", "active") is False:
        return "its Workload is deactivated (spec.active: false), so Kueue does not admit it."
    if _is_admitted(workload):
        return "Kueue has admitted it, but it is still suspended. See the log of Kueue's controller."
    return f"Kueue keeps it suspended in queue {local}, so it has no pods yet."


def beyond_quota(cluster: Cluster, job: Job) -> str:
    """A sentence on a job that needs more than its ClusterQueue has in all flavors together, and cannot borrow."""
    if not (local := local_queue(cluster, job)) or _is_admitted(_workload(cluster, job)):
        return ""
    name, queue = _cluster_queue(cluster, job, local)
    key = workload_key(job.pods[0])
    # Kueue admits the pods of a service one by one, and may shrink a Job that has a minimum parallelism.
    shrinks = dig(cluster.manifest(key), "metadata", "annotations", "kueue.x-k8s.io/job-min-parallelism")
    if queue is None or _cohort(queue) or shrinks or "Job" not in key.partition("/")[0]:
        return ""
    for resource, value in total_of(job.pods).items():
        with suppress(ValueError):
            quotas = [parse_quantity(text).nano for (_, limited), text in _quotas(queue).items() if limited == resource]
            if quotas and value * UNIT > sum(quotas) * per_unit(resource):
                return f"It needs {amount(resource, value)}, more than the whole quota of ClusterQueue {name}."
    return ""


def _is_admitted(workload: Raw | None) -> bool:
    conditions = items_at(workload, "status", "conditions")
    return any((each.get("type"), each.get("status")) == ("Admitted", "True") for each in conditions)


def _cluster_queue(cluster: Cluster, job: Job, local: str) -> tuple[str, Raw | None]:
    name = text_at(cluster.facts.manifest(key_of("LocalQueue", job.pods[0].namespace, local)), "spec", "clusterQueue")
    return name, cluster.facts.manifest(key_of("ClusterQueue", "", name))


def _cohort(queue: Raw) -> str:
    return text_at(queue, "spec", "cohortName") or text_at(queue, "spec", "cohort")


def _quotas(queue: Raw) -> dict[tuple[str, str], str]:
    flavors = [flavor for group in items_at(queue, "spec", "resourceGroups") for flavor in items_at(group, "flavors")]
    return _by_flavor(flavors, "nominalQuota")


def _by_flavor(flavors: list[Raw], field: str) -> dict[tuple[str, str], str]:
    return {
        (text_at(flavor, "name"), text_at(each, "name")): text_at(each, field) or "0"
        for flavor in flavors
        for each in items_at(flavor, "resources")
    }
