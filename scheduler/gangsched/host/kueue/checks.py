"""The one admission check that is modelled: an atomic ProvisioningRequest for the nodes of a Pool."""

from __future__ import annotations

from gangsched.host.kueue.catalog import Catalog
from gangsched.host.kueue.members import Members
from gangsched.host.kueue.workload import Workload
from gangsched.host.requests import Requests
from gangsched.manifests.kueue.objects import ClusterQueue
from gangsched_framework.objects import Pod


class Checks:
    """It keeps no state, and is built anew with the catalog. Without an autoscaler, every check counts as passed."""

    def __init__(self, api: Requests, catalog: Catalog, members: Members) -> None:
        self._api, self._catalog, self._members = api, catalog, members

    def are_modelled(self, queue: ClusterQueue) -> bool:
        """Whether an autoscaler answers all admission checks of the queue."""
        is_atomic = (self._catalog.atomic_request(name) is not None for name, _ in queue.checks)
        return self._api.provisioning is not None and all(is_atomic)

    def is_pending(self, workload: Workload) -> bool:
        return self._api.provisioning is not None and workload.key in self._api.provisioning.pending

    def hold(self, workload: Workload) -> bool:
        """Whether a Workload that has its quota must wait for its nodes. The first call makes the request."""
        requests = self._api.provisioning
        if requests is None or workload.is_dumped or workload.key in requests.granted:
            return False
        has_passed = workload.was_ready or any(any(pod_set.pods.values()) for pod_set in workload.pod_sets)
        if not has_passed and not self.is_pending(workload) and (pods := self._pods_to_request(workload)):
            requests.add(workload.key, pods)
        return self.is_pending(workload)

    def _pods_to_request(self, workload: Workload) -> list[Pod]:
        """The admitted pods that ask for a resource which one of the checks on their flavors manages."""
        queue = self._catalog.cluster_queues.get(workload.admitted_by)
        flavors = {flavor for pod_set in workload.pod_sets for flavor in pod_set.flavors.values()}
        names = (name for name, only in (queue.checks if queue else ()) if not only or not flavors.isdisjoint(only))
        managed = [resources for resources in map(self._catalog.atomic_request, names) if resources is not None]
        pods = []
        for pod_set in workload.pod_sets:
            if any(not resources or any(map(pod_set.requests.get, resources)) for resources in managed):
                pods += self._members.pods(list(pod_set.pods)[: pod_set.admitted])
        return list(map(self._members.as_admitted, pods))

    def note_granted(self) -> None:
        """Mark the Workloads whose requests have been granted as changed."""
        for key in self._api.provisioning.take_granted() if self._api.provisioning else ():
            self._members.changed[self._members.workloads[key]] = None

    def withdraw(self, workload: Workload) -> None:
        if self._api.provisioning is not None:
            self._api.provisioning.withdraw(workload.key)
