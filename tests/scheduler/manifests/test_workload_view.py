"""Every reader of a Kueue Workload sees the same topology request."""

import pytest

from gangsched import Engine
from gangsched.host.kueue.dumps import read_workload
from gangsched.manifests import Decoder
from gangsched.manifests.kueue.topology import TopologyRequest, request_in
from gangsched.manifests.kueue.workload import WorkloadView
from gangsched.traces.history.podless import pods_of_workload
from gangsched.traces.tables.workloads import WorkloadReader
from tests import kueue_manifests as k

LAYERS = [{"topology": "block", "size": 4}, {"topology": "rack", "size": 2}]
REQUESTS = [
    ({"unconstrained": True}, TopologyRequest()),
    ({"preferred": "rack", "podSetGroupName": "g"}, TopologyRequest("preferred", "rack", group="g")),
    (
        {"required": "block", "podSetSliceRequiredTopology": "rack", "podSetSliceSize": 2},
        TopologyRequest("required", "block", (("rack", 2),)),
    ),
    ({"podsetSliceRequiredTopologyConstraints": LAYERS}, TopologyRequest(slices=(("block", 4), ("rack", 2)))),
]


@pytest.mark.parametrize("annotations", [{}, {"required_topology": "row"}])
@pytest.mark.parametrize(("written", "expected"), REQUESTS)
def test_a_dump_a_table_and_a_history_obey_the_topology_request(written, expected, annotations):
    pod_set = {"count": 4, "topologyRequest": written, "template": k.asking(k.template(), **annotations)}
    workload = k.kueue("Workload", "w", queueName="q", podSets=[pod_set])
    workload["metadata"]["creationTimestamp"] = "2026-01-01T00:00:00Z"
    assert read_workload(Engine().decoder.context, "Workload/default/w", workload, 0).pod_sets[0].topology == expected
    assert request_in(WorkloadReader(Decoder(strict=False)).read(workload).pod_sets[0].topology) == expected
    assert [request_in(pod["metadata"]["annotations"]) for pod in pods_of_workload(workload)] == [expected] * 4


def test_a_field_of_the_wrong_type_reads_as_its_default():
    view = WorkloadView({"spec": {"podSets": [{"count": "x", "template": 1, "topologyRequest": []}]}, "status": 3})
    (pod_set,) = view.pod_sets
    assert (pod_set.name, pod_set.count, pod_set.spec, pod_set.annotations) == ("main", 1, {}, {})
    assert (view.assignments, view.owners, view.is_active) == ({}, [], True)


def test_a_status_without_quotes_counts():
    assert WorkloadView({"status": {"conditions": [{"type": "Finished", "status": True}]}}).holds("Finished")
