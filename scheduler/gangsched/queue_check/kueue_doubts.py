"""What Kueue accepts and keeps active, but what the author of a change may not have meant."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from gangsched.host.kueue.flavors import barring_taints
from gangsched.manifests.kueue.objects import HOLD_AND_DRAIN, ClusterQueue
from gangsched.manifests.reading.unchecked import text_at
from gangsched.queue_check.problems import Problem, problem
from gangsched.queue_check.queue_set import QueueSet, cluster_key


def of_queues(queues: QueueSet) -> Iterator[Problem]:
    for kind in ("ClusterQueue", "LocalQueue"):
        for key, spec in queues.of_kind(kind):
            if (policy := spec.get("stopPolicy") or "None") != "None":
                evicts = " and evicts its running jobs" if policy == HOLD_AND_DRAIN else ""
                yield problem("doubt", key, f"has stopPolicy: {policy}, so it admits nothing{evicts}")
    for queue in queues.catalog.cluster_queues.values():
        if reason := _why_nothing_fits(queue):
            yield problem("doubt", cluster_key("ClusterQueue", queue.name), reason)
    yield from _unselected_namespaces(queues)
    for cohort in queues.catalog.cohorts.values() if "ResourceFlavor" in queues.kinds else ():
        for flavor, _ in cohort.quotas:
            if flavor not in queues.catalog.flavors:
                text = f"has quota in ResourceFlavor {flavor}, which does not exist"
                yield problem("doubt", cluster_key("Cohort", cohort.name), text)


def _why_nothing_fits(queue: ClusterQueue) -> str:
    if queue.namespaces is None:
        return "has no namespaceSelector, so it admits the jobs of no namespace; {} selects all namespaces"
    if not queue.quotas:
        return "has no resourceGroups, so it admits no job that requests a resource"
    if not queue.parent and not any(quota.nominal for quota in queue.quotas.values()):
        return "has only quotas of 0, and no cohort to borrow from"
    return ""


def _unselected_namespaces(queues: QueueSet) -> Iterator[Problem]:
    for key, spec in queues.of_kind("LocalQueue"):
        labels = queues.namespaces.get(text_at(queues.manifests[key], "metadata", "namespace"))
        queue = queues.catalog.cluster_queues.get(spec["clusterQueue"])
        if labels is not None and queue and queue.namespaces is not None and not queue.namespaces.matches(labels):
            text = f"is in a namespace that ClusterQueue {queue.name} does not select, so its jobs would wait for ever"
            yield problem("doubt", key, text)


def of_change(before: QueueSet, after: QueueSet) -> Iterator[Problem]:
    yield from _lonely_cohorts(before, after)
    yield from _unknown_namespaces(before, after)
    yield from _new_taints(before, after)
    served_before, served = (
        {each.cluster_queue for each in queues.catalog.local_queues.values()} for queues in (before, after)
    )
    for name in after.catalog.cluster_queues:
        if name in served_before - served:
            yield problem(
                "doubt", cluster_key("ClusterQueue", name), "loses its last LocalQueue, so no job can reach it"
            )


def _new_taints(before: QueueSet, after: QueueSet) -> Iterator[Problem]:
    """Yield a doubt for each flavor that begins to refuse the jobs without some toleration."""
    for name, flavor in after.catalog.flavors.items():
        if old := before.catalog.flavors.get(name):
            for taint in barring_taints(flavor):
                if taint not in barring_taints(old):
                    text = f"now takes only the jobs that tolerate its taint {taint.key}"
                    yield problem("doubt", cluster_key("ResourceFlavor", name), text)


def _unknown_namespaces(before: QueueSet, after: QueueSet) -> Iterator[Problem]:
    """Yield a doubt for each LocalQueue that newly depends on a Namespace which the input lacks."""
    for key, spec in after.of_kind("LocalQueue"):
        namespace, is_new = key.split("/")[1], key not in before.kueue
        old, queue = (each.catalog.cluster_queues.get(spec["clusterQueue"]) for each in (before, after))
        if namespace in after.namespaces or queue is None or queue.namespaces is None:
            continue
        has_new_selector = is_new or old is None or old.namespaces != queue.namespaces
        if has_new_selector and not queue.namespaces.matches({"kubernetes.io/metadata.name": namespace}):
            text = f"is in a namespace that the input lacks, and that ClusterQueue {queue.name} may not select"
            yield problem("doubt", key, text)
        elif is_new and after.namespaces and namespace != "default":
            yield problem("doubt", key, "is in a namespace that is not among the Namespaces of the input")


def _lonely_cohorts(before: QueueSet, after: QueueSet) -> Iterator[Problem]:
    """Yield a warning for each ClusterQueue or Cohort that the change makes the only member of an undeclared cohort.

    The cohort's name is then probably mistyped. Kueue reports no error, because a cohort can exist without a Cohort
    object.
    """
    old, new = before.catalog, after.catalog
    members = Counter(each.parent for each in (*new.cluster_queues.values(), *new.cohorts.values()))
    sides = (("ClusterQueue", old.cluster_queues, new.cluster_queues), ("Cohort", old.cohorts, new.cohorts))
    for kind, earlier, later in sides:
        for name, member in later.items():
            cohort = member.parent
            has_joined = earlier[name].parent != cohort if name in earlier else any(members.keys() - {"", cohort})
            if cohort and has_joined and members[cohort] == 1 and cohort not in new.cohorts:
                text = f"is alone in the cohort {cohort}, which nothing else names, so it can neither borrow nor lend"
                yield problem("doubt", cluster_key(kind, name), text)
