"""Runs the scheduling algorithm for a waiting entity and reverts it, for ``gangsched why``. No PostFilter runs."""

from __future__ import annotations

from gangsched.engine.kube.child_order import arranged
from gangsched.engine.kube.reconcile import TreeError, validate
from gangsched.engine.kube.tools import Tools
from gangsched.engine.model.results import GroupResult, PodOutcome
from gangsched.engine.placing.transaction import START
from gangsched_framework.cycle_state import PodGroupCycleState
from gangsched_framework.infos import PoppedEntity, QueuedPodInfo
from gangsched_framework.objects import EntityKey

Evaluation = GroupResult | PodOutcome | TreeError | None
"""None for an entity that is gated or not in the queue."""


def evaluate(tools: Tools, key: EntityKey) -> Evaluation:
    entity = tools.queue.rehearsed(key)
    if entity is None:
        return None
    tools.snapshot.refresh()
    traced, start, tools.trace.on = tools.trace.on, tools.algorithm.next_start, False
    try:
        return _place_and_revert(tools, entity)
    except TreeError as problem:
        return problem
    finally:
        tools.trace.on, tools.algorithm.next_start = traced, start


def _place_and_revert(tools: Tools, entity: PoppedEntity) -> Evaluation:
    result: Evaluation
    if isinstance(entity, QueuedPodInfo):
        name = entity.pod.scheduler_name
        result = tools.transactions[name].place((entity,))[0]
    else:
        leaves = {leaf: [info for info in infos if not info.pod.deleting] for leaf, infos in entity.leaves.items()}
        pods = [info.pod for infos in leaves.values() for info in infos]
        if not pods:
            return None
        name = validate(entity.tree, pods, tools.world.forest, tools.frameworks, tools.policy_gate)
        tree = arranged(entity.tree, leaves, tools.groups.child_order, tools.world.table)
        result = tools.trees[name].run_root(tree, leaves, PodGroupCycleState())
    tools.transactions[name].revert(START)
    return result
