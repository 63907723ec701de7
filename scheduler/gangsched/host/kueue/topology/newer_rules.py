"""Says where a Workload meets a topology rule of Kueue 0.20 that differs from the modelled rule of 0.19."""

from __future__ import annotations

from collections.abc import Iterator

from gangsched.host.kueue.queues import Queues
from gangsched.host.kueue.workload import Workload

_LEADER = (
    "a leader is placed by its workers' selectors and tolerations, as in Kueue 0.19;"
    " Kueue 0.20 also obeys the leader's own, which is not modelled"
)
_FINISHED = (
    "a finished pod set keeps its place in the Topology until its job ends, as in Kueue 0.19;"
    " Kueue 0.20 frees the place, which is not modelled"
)


def newer_rules(workload: Workload, queues: Queues) -> Iterator[str]:
    """Yield a warning for each such rule."""
    if not queues.placing:
        return
    if workload.admitted_by:
        if _has_finished_pod_set(workload) and any(queue.ledger for queue in queues.line_of.values()):
            yield _FINISHED
        return
    rules_by_group: dict[str, object] = {}
    for pod_set in workload.pod_sets:
        request, spec = pod_set.topology, pod_set.spec
        if request and request.group:
            rules = spec.node_selector or {}, spec.node_affinity, set(spec.tolerations)
            if rules_by_group.setdefault(request.group, rules) != rules:
                yield _LEADER
    queue = queues.route(workload)[0]
    if queue and queue.ledger and any(map(_has_finished_pod_set, queue.ledger.holders())):
        yield _FINISHED


def _has_finished_pod_set(workload: Workload) -> bool:
    if len(workload.placements) < 2:
        return False
    in_use = {each.placement for each in workload.pod_sets if each.pods or each.deleted}
    return bool(in_use) and in_use < workload.placements.keys()
