"""Beside a real API server, ``schedule`` leaves the pods of a lost node, and their budget, to the real controllers."""

import time
from contextlib import closing

from tests.scheduler.live.control_plane import PODS, eventually, path_of
from tests.scheduler.live.objects import nodes, owned, pod
from tests.scheduler.live.proxy import FaultyProxy
from tests.scheduler.why.manifests import obj, with_meta

NODES = "/api/v1/nodes"
BUDGET = obj(
    "policy/v1", "PodDisruptionBudget", "web", {"namespace": "default"}, spec={"selector": {}, "minAvailable": 1}
)
LONGER_THAN_A_DELETED_NODE_KEEPS_ITS_PODS = 42


def replica_on(name):
    """It tolerates no time on a node that is not Ready, so a simulation would evict it at once."""
    toleration = {"key": "node.kubernetes.io/not-ready", "effect": "NoExecute", "tolerationSeconds": 0}
    replica = pod(f"web-{name}", nodeSelector={"kubernetes.io/hostname": name}, tolerations=[toleration])
    return owned(with_meta(replica, labels={"app": "web"}), "ReplicaSet", "web", "5b1f6c1e")


def test_schedule_writes_nothing_because_of_a_taint_or_a_lost_node(plane):
    writes = []

    def note_write(method, path, _body):
        if method != "GET" and "/leases" not in path and "/events" not in path:
            writes.append((method, path.partition("?")[0]))

    plane.create(*nodes(4)[2:], BUDGET, *map(replica_on, ("n1", "n2", "n3")))
    try:
        with closing(FaultyProxy(plane, note_write, user="gangsched")):
            scheduler = plane.gangsched("schedule", "--allow-preemption", user="proxy")
            eventually(lambda: len(plane.bindings()) == 3)
            before = plane.items(PODS)
            writes.clear()
            plane.admin.request(
                "PATCH", f"{NODES}/n1", {"spec": {"taints": [{"key": "repair", "effect": "NoExecute"}]}}
            )
            not_ready = {"conditions": [{"type": "Ready", "status": "False"}]}
            plane.admin.request("PATCH", f"{NODES}/n2/status", {"status": not_ready})
            plane.delete(f"{NODES}/n3")
            time.sleep(LONGER_THAN_A_DELETED_NODE_KEEPS_ITS_PODS)
            plane.create(replica_on("n4"))  # its binding shows that the scheduler has kept up
            eventually(lambda: "web-n4" in plane.bindings())
            assert scheduler.stop() == 0
    finally:
        plane.delete(path_of(BUDGET))
    assert writes == [("POST", f"{PODS}/web-n4/binding")]
    assert before.items() <= plane.items(PODS).items()
