"""Finds the jobs that wait for a place in Kueue's topology, while a pool could add the nodes for them.

Kueue places a job only on nodes that exist, and creates no pod before that. The autoscaler orders nodes only for pods.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterator, Sequence

from attrs import evolve

from gangsched.documents.errors import printable
from gangsched.host.kueue.controller import Kueue
from gangsched.host.kueue.topology.placing import Ask
from gangsched.host.kueue.topology.waiting import why_unplaced
from gangsched.host.kueue.workload import Workload
from gangsched.host.pools.members import new_nodes
from gangsched.host.pools.scale_up import estimate
from gangsched.host.pools.simulation import Simulation
from gangsched.host.requests import Requests
from gangsched_framework.objects import Pod, Pool


def cannot_grow(pool: Pool) -> str:
    return (
        f'the pool "{printable(pool.name)}" cannot grow for jobs under Kueue\'s topology, as Kueue places them only on '
        "nodes that exist; raise its minimum. A real pool grows if a ProvisioningRequest comes first, which is not "
        "modelled under a topology"
    )


def waiting_for_place(api: Requests, simulation: Simulation, pools: Sequence[Pool]) -> Iterator[tuple[Workload, Pool]]:
    """Yield (Workload, node pool) pairs in which the pending Workload could use new nodes from the pool.

    Only Workloads that fit no domain of Kueue's topology, such as a rack, are considered.
    """
    kueue = next((gate for gate in api.admission.gates if isinstance(gate, Kueue)), None)
    if kueue is None or not (kueue.queues.placing and kueue.queues.line_of and pools):
        return
    emptied = kueue.queues.ledger.emptied()
    by_shape: dict[Hashable, list[Pool]] = {}
    for workload, queue in kueue.queues.line_of.items():
        if (shape := (queue, workload.shape())) not in by_shape:
            unplaced = why_unplaced(kueue.assigner, workload, queue, emptied)
            ask = None if unplaced is None else unplaced.ask
            by_shape[shape] = [] if ask is None else [pool for pool in pools if _has_nodes_for(ask, pool, simulation)]
        yield from ((workload, pool) for pool in by_shape[shape])


def _has_nodes_for(ask: Ask, pool: Pool, simulation: Simulation) -> bool:
    if not ask.flavor.node_labels.items() <= pool.template.labels.items():
        return False
    spec = ask.pod_set.spec
    pod = Pod("default", "asked", "Pod|asked", evolve(spec, tolerations=(*spec.tolerations, *ask.flavor.tolerations)))
    supply = new_nodes(pool, {node.name for node in simulation.nodes})
    return bool(estimate(simulation, pool, supply, [pod]).nodes)
