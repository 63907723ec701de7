"""Tries things on the snapshot as if some pods had gone."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager

from gangsched_framework.cycle_state import CycleState
from gangsched_framework.framework import Framework
from gangsched_framework.handle import Handle
from gangsched_framework.objects import Pod
from gangsched_framework.state.node_info import NodeInfo
from gangsched_plugins.reclaim.victims import Running


def nodes_for(handle: Handle, pod: Pod, nodes: Iterable[NodeInfo]) -> Iterator[str]:
    """Yield the names of those nodes that pass PreFilter and Filter for the pod."""
    framework, state = handle.framework_for(pod.scheduler_name), CycleState()
    assert isinstance(framework, Framework)
    outcome = framework.run_pre_filter(state, pod, handle.snapshot.all_nodes)
    if outcome.status is not None:
        return
    for node in nodes:
        is_named = outcome.names is None or node.name in outcome.names
        if is_named and framework.run_filter_with_nominated_pods(state, pod, node) is None:
            yield node.name


def without_victims(handle: Handle, victims: Iterable[Running]) -> AbstractContextManager[None]:
    """Take the victims off their nodes in the snapshot, for the length of the block."""
    return without(handle, ((each.pod, each.node) for each in victims))


@contextmanager
def without(handle: Handle, pods: Iterable[tuple[Pod, str]]) -> Iterator[None]:
    """Take the pods off the nodes of these names in the snapshot, for the length of the block."""
    snapshot = handle.snapshot
    mark, saved = snapshot.mark(), set()
    try:
        for pod, name in list(pods):
            node = snapshot.node(name)
            if node is not None and pod.key in node.pods:
                snapshot.remove(node.pods[pod.key], name, keep=name not in saved)
                saved.add(name)
        yield
    finally:
        snapshot.rollback(mark)
