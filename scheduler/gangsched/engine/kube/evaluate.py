"""Runs the scheduling algorithm for a waiting entity and reverts it, for ``gangsched why``. No PostFilter runs."""

from __future__ import annotations

from gangsched.engine.kube.child_order import arranged
from gangsched.engine.kube.context import CycleContext
from gangsched.engine.kube.reconcile import TreeError, validate
from gangsched.engine.model.results import GroupResult, PodOutcome
from gangsched.engine.placing.transaction import START
from gangsched_framework.cycle_state import PodGroupCycleState
from gangsched_framework.infos import PoppedEntity, QueuedPodInfo
from gangsched_framework.objects import EntityKey

Evaluation = GroupResult | PodOutcome | TreeError | None
"""None for an entity that is gated or not in the queue."""


def evaluate(context: CycleContext, key: EntityKey) -> Evaluation:
    entity = context.queue.rehearsed(key)
    if entity is None:
        return None
    context.snapshot.refresh()
    was_tracing = context.trace.on
    next_start = context.algorithm.next_start
    context.trace.on = False
    try:
        return _place_and_revert(context, entity)
    except TreeError as problem:
        return problem
    finally:
        context.trace.on = was_tracing
        context.algorithm.next_start = next_start


def _place_and_revert(context: CycleContext, entity: PoppedEntity) -> Evaluation:
    result: Evaluation
    if isinstance(entity, QueuedPodInfo):
        name = entity.pod.scheduler_name
        result = context.transactions[name].place(entity)
    else:
        leaves = {leaf: [info for info in infos if not info.pod.deleting] for leaf, infos in entity.leaves.items()}
        pods = [info.pod for infos in leaves.values() for info in infos]
        if not pods:
            return None
        name = validate(entity.tree, pods, context.world.forest, context.frameworks, context.policy_gate)
        tree = arranged(entity.tree, leaves, context.groups.child_order, context.world.table)
        result = context.trees[name].run_root(tree, leaves, PodGroupCycleState())
    context.transactions[name].revert(START)
    return result
