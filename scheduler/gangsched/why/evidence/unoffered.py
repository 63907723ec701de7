"""Names the nodes that offer fewer devices than they have."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress

from gangsched.manifests.kueue.objects import amount_in
from gangsched.manifests.reading.unchecked import dig
from gangsched.why.state.cluster import Cluster
from gangsched.why.wording import amount, listed
from gangsched_framework.errors import InputError
from gangsched_framework.objects import Pod


def unoffered_devices(cluster: Cluster, pods: Sequence[Pod]) -> str:
    """Return a sentence on the nodes whose allocatable is below their capacity in a device of the pods, or ''."""
    wanted = {name for pod in pods for name, count in pod.incoming.requested.scalars.items() if count}
    nodes = listed(_shortfalls(cluster, wanted))
    return nodes and f"Node {nodes}. A device may be unhealthy; see the log of the node's device plugin."


def _shortfalls(cluster: Cluster, wanted: set[str]) -> Iterator[str]:
    for key in cluster.facts.keys("Node"):
        node = cluster.view.nodes.get(key.rpartition("/")[2])
        for name, written in dig(cluster.facts.manifest(key), "capacity").items():
            with suppress(InputError):
                if node and name in wanted and node.allocatable.get(name) < (capacity := amount_in(name, written)):
                    yield f"{node.name} offers {node.allocatable.get(name):,} of its {amount(name, capacity)}"
