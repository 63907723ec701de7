"""Reports what Kueue's own objects say about a job. Kueue's admission is not simulated."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress

from gangsched.manifests.facts import dig, items_at, key_of, keys_of, text_at, workload_key
from gangsched.manifests.fields import Raw
from gangsched.manifests.marks import KUEUE_QUEUE
from gangsched.why.model import Forecast
from gangsched.why.state.cluster import Cluster
from gangsched.why.state.jobs import Job
from gangsched.why.state.nodes import shapes_of, total_of
from gangsched.why.wording import amount, listed, number, per_unit
from gangsched_framework.objects import Pod
from gangsched_framework.quantity import UNIT, parse_quantity
from gangsched_framework.resources import PODS

_STOPPED = ("Hold", "HoldAndDrain")
_ADMITTED_WHOLE = ("RayCluster", "StatefulSet")


class Queued:
    """A job with its Workload and queues, as far as the input holds them. ``keys`` name the job and its owners.

    ``local`` is its LocalQueue, or '' if Kueue does not manage the job.
    """

    def __init__(self, cluster: Cluster, keys: Sequence[str], pods: Sequence[Pod] = ()) -> None:
        facts, self._cluster, self._pods = cluster.facts, cluster, pods
        self.workload = next(filter(None, (facts.manifest(f"Workload/{key}") for key in keys)), None)
        self._manifest = cluster.manifest(keys[-1]) if keys else None
        self.local = (
            text_at(self.workload, "spec", "queueName")
            or text_at(self._manifest, "metadata", "labels", KUEUE_QUEUE)
            or (pods[0].labels.get(KUEUE_QUEUE, "") if pods else "")
        )
        self._local_queue = self._read_local(keys[0].split("/")[1], self.local) if self.local else None
        self._name = text_at(self._local_queue, "spec", "clusterQueue")
        self._queue = facts.manifest(key_of("ClusterQueue", "", self._name))

    @classmethod
    def of(cls, cluster: Cluster, job: Job) -> Queued:
        return cls(cluster, keys_of(job.pods[0]) if job.pods else (), job.pods)

    @property
    def is_admitted(self) -> bool:
        return _holds(self.workload, "Admitted")

    def _read_local(self, namespace: str, name: str) -> Raw | None:
        return self._cluster.facts.manifest(key_of("LocalQueue", namespace, name))

    def conditions(self) -> Iterator[str]:
        """Those of the Workload, the admission checks that have not passed, and why a queue is inactive."""
        name = f"workload/{text_at(self.workload, 'metadata', 'name')}"
        for each in items_at(self.workload, "status", "conditions"):
            yield f"{name}: {_condition_text(each)}"
        for each in items_at(self.workload, "status", "admissionChecks"):
            if (state := text_at(each, "state")) != "Ready":
                yield f"{name}: admission check {text_at(each, 'name')} is {state}: {text_at(each, 'message')}"
        for each in items_at(self._queue, "status", "conditions"):
            if (each.get("type"), each.get("status")) == ("Active", "False"):
                yield f"clusterqueue/{self._name}: {_condition_text(each)}"

    def quota_lines(self) -> list[str]:
        """The quota and usage of the ClusterQueue, for the resources that the job requests."""
        if not self.local:
            return []
        if (queue := self._queue) is None:
            absent = f"ClusterQueue {self._name}" if self._name else f"LocalQueue {self.local}"
            return [] if self.obstacle() else [f"Kueue's {absent} is not in the input."]
        usage = items_at(queue, "status", "flavorsReservation") or items_at(queue, "status", "flavorsUsage")
        used, quotas, needs = _by_flavor(usage, "total"), _quotas(queue), total_of(self._pods)
        texts = [
            f"{resource} in flavor {flavor} has a quota of {quota}"
            + (f" with {used[flavor, resource]} in use" if (flavor, resource) in used else "")
            + (f" (the job needs {number(resource, needs[resource])})" if needs else "")
            for resource in needs or dict.fromkeys(limited for _, limited in quotas)
            for (flavor, limited), quota in quotas.items()
            if limited == resource
        ]
        line = f"Kueue's ClusterQueue {self._name}: {listed(texts, 4) or 'no quota covers its requests'}."
        if cohort := _cohort(queue):
            line += f" It may borrow in cohort {cohort}."
        uncovered = listed(sorted(needs.keys() - {PODS, *(resource for _, resource in quotas)}))
        lacks = uncovered and f"It has no quota for {uncovered}; by default Kueue admits no job that requests that."
        return [*filter(None, (line, lacks))]

    def _siblings(self) -> Iterable[Raw]:
        """The Workloads of the ClusterQueue. A dump of one namespace lacks the LocalQueues of the others."""
        found = {}
        for each in self._cluster.facts.manifests("Workload") if self._queue else ():
            local = self._read_local(text_at(each, "metadata", "namespace"), text_at(each, "spec", "queueName"))
            name = text_at(each, "status", "admission", "clusterQueue") or text_at(local, "spec", "clusterQueue")
            if name == self._name:
                found[_name_of(each)] = each
        return found.values()

    def suspension_text(self) -> str:
        """Why the job is still suspended, as far as its Workload shows."""
        if self.workload is None:
            return (
                f"it is suspended for Kueue's queue {self.local}, and the input holds no Workload of it. If the cluster"
                " has none either, Kueue is not running or does not manage this kind or namespace."
            )
        if dig(self.workload, "spec", "active") is False:
            return "its Workload is deactivated (spec.active: false), so Kueue does not admit it."
        if self.is_admitted:
            return "Kueue has admitted it, but it is still suspended. See the log of Kueue's controller."
        if _holds(self.workload, "QuotaReserved"):
            return "Kueue has reserved its quota, and keeps it suspended until its admission checks pass."
        return f"Kueue keeps it suspended in queue {self.local}, so it has no pods yet."

    def obstacle(self) -> str:
        """A sentence on what keeps Kueue from admitting the job, whichever other jobs end."""
        if not self.local or self.is_admitted:
            return ""
        for name, queue in (
            (f"LocalQueue {self.local}", self._local_queue),
            (f"ClusterQueue {self._name}", self._queue),
        ):
            if (policy := dig(queue, "spec", "stopPolicy")) in _STOPPED:
                return f"{name} admits nothing: its stopPolicy is {policy}."
        if self._local_queue is None:
            return self._unknown("LocalQueue", self.local, self._pods[0].namespace) if self._pods else ""
        if self._queue is None:
            return self._unknown("ClusterQueue", self._name)
        if text := self._beyond_quota(self._queue):
            return text
        # What Kueue has written about a Workload is better evidence than a field that a shortened dump may lack.
        if self.workload is not None:
            return ""
        if dig(self._queue, "spec", "namespaceSelector") is None:
            return f"ClusterQueue {self._name} has no namespaceSelector, so it admits no namespace; {{}} admits all."
        return next(filter(None, (self._unknown("ResourceFlavor", flavor) for flavor, _ in _quotas(self._queue))), "")

    def _unknown(self, kind: str, name: str, namespace: str = "") -> str:
        """An input that holds other objects of the kind would hold this one too."""
        known = [text_at(each, "metadata", "name") for each in self._cluster.facts.manifests(kind, namespace)]
        where = "Its namespace" if namespace else "The input"
        return f"{where} has no {kind} {name}, only {listed(known)}." if known and name not in known else ""

    def _beyond_quota(self, queue: Raw) -> str:
        """Pods that are alike get each resource from one flavor."""
        # Kueue admits the pods of a Deployment one by one, and may shrink a Job that has a minimum parallelism.
        shrinks = dig(self._manifest, "metadata", "annotations", "kueue.x-k8s.io/job-min-parallelism")
        kind = workload_key(self._pods[0]).partition("/")[0] if self._pods else ""
        if shrinks or not (kind in _ADMITTED_WHOLE or ("Job" in kind and kind != "CronJob")):
            return ""
        # The pods of two roles may be alike, and still get a flavor each.
        alike = shapes_of(self._pods) if kind == "Job" else shapes_of(self._pods[:1])
        borrowed = " and all that it may borrow" if _cohort(queue) else ""
        for resource, value in total_of(self._pods).items():
            with suppress(ValueError):
                quotas = [most * per_unit(resource) for most in _most_by_flavor(queue, resource)]
                if quotas and value * UNIT > sum(quotas):
                    whole = f"the whole quota of ClusterQueue {self._name}{borrowed}"
                    return f"It needs {amount(resource, value)}, more than {whole}."
                if quotas and (most := max(total_of(pods)[resource] for pods in alike)) * UNIT > max(quotas):
                    return (
                        f"It needs {amount(resource, most)} of one flavor; ClusterQueue {self._name} has none so large."
                    )
        return ""

    def place(self) -> tuple[Forecast, list[str]]:
        """Among the ClusterQueue's pending Workloads, by priority and then by age, and lines on who is in its way."""
        siblings = self._siblings() if is_pending(self.workload) else ()
        order = sorted(filter(is_pending, siblings), key=_rank)
        reason = "Kueue's admission is not simulated"
        if self.workload not in order:
            return Forecast(reason=reason), []
        position = order.index(self.workload) + 1
        head = _name_of(order[0])
        strict = position > 1 and dig(self._queue, "spec", "queueingStrategy") == "StrictFIFO"
        lines = [f"The queue is StrictFIFO, so it waits behind {head} even if its own quota is free."] * strict
        holding = (each for each in siblings if _holds(each, "QuotaReserved") and not _holds(each, "Finished"))
        if names := listed(sorted(map(_name_of, holding))):
            lines.append(f"Its quota is held by {names}.")
        return Forecast(reason=reason, queue=self._name, position=position, waiting=len(order)), lines


def is_pending(workload: Raw | None) -> bool:
    """Whether the Workload waits for quota."""
    settled = any(_holds(workload, each) for each in ("QuotaReserved", "Admitted", "Finished"))
    return workload is not None and not settled and dig(workload, "spec", "active") is not False


def is_held(workload: Raw | None) -> bool:
    return workload is not None and not (_holds(workload, "Admitted") or _holds(workload, "Finished"))


def _holds(workload: Raw | None, condition: str) -> bool:
    conditions = items_at(workload, "status", "conditions")
    return any((each.get("type"), each.get("status")) == (condition, "True") for each in conditions)


def _name_of(workload: Raw) -> str:
    names = (text_at(workload, "metadata", field) for field in ("namespace", "name"))
    return "/".join(filter(None, ("workload", *names)))


def _rank(workload: Raw) -> tuple[int, str]:
    priority = dig(workload, "spec", "priority")
    return -priority if isinstance(priority, int) else 0, text_at(workload, "metadata", "creationTimestamp")


def _condition_text(condition: Raw) -> str:
    message = text_at(condition, "message") or text_at(condition, "reason")
    return f"{text_at(condition, 'type')}={text_at(condition, 'status')}: {message}"


def _cohort(queue: Raw) -> str:
    return text_at(queue, "spec", "cohortName") or text_at(queue, "spec", "cohort")


def _most_by_flavor(queue: Raw, resource: str) -> list[int]:
    """In nanos. Empty if the queue may borrow without a limit. Raises ValueError."""
    limits = _quotas(queue, "borrowingLimit", "") if _cohort(queue) else {}
    pairs = [(text, limits.get(key, "0")) for key, text in _quotas(queue).items() if key[1] == resource]
    return [sum(parse_quantity(text).nano for text in pair) for pair in pairs] if all(map(all, pairs)) else []


def _quotas(queue: Raw, field: str = "nominalQuota", unset: str = "0") -> dict[tuple[str, str], str]:
    flavors = [flavor for group in items_at(queue, "spec", "resourceGroups") for flavor in items_at(group, "flavors")]
    return _by_flavor(flavors, field, unset)


def _by_flavor(flavors: list[Raw], field: str, unset: str = "0") -> dict[tuple[str, str], str]:
    return {
        (text_at(flavor, "name"), text_at(each, "name")): text_at(each, field) or unset
        for flavor in flavors
        for each in items_at(flavor, "resources")
    }
