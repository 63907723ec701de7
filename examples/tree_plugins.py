"""Five plugins for a tree of groups. docs/guides/tree-plugins.md explains and runs them."""

from itertools import pairwise

from gangsched_framework.api import (
    GPU,
    Action,
    ClusterEvent,
    ClusterEventWithHint,
    Entitlement,
    Hint,
    Placement,
    Resource,
    skip,
    unresolvable,
    wait,
)


class Neighbours:
    """Run each PodGroup on two nodes in adjacent slots."""

    def __init__(self, args, handle):
        self.handle = handle

    def generate_placements(self, state, group, parent):
        if not group.is_leaf or group.group.topology_key:
            return (), skip()
        running_on = {pod.node_name for pod in self.handle.forest.scheduled_pods(group.key).values()}
        nodes = sorted(self.handle.snapshot.nodes, key=slot)
        placements = [
            Placement(f"{left.name}+{right.name}", [left, right])
            for left, right in pairwise(nodes)
            if slot(right) == slot(left) + 1 and running_on <= {left.name, right.name}
        ]
        return placements, None


def slot(node):
    return int(node.labels["slot"])


class AvoidSpot:
    """Prefer the placement that puts the fewest pods on spot nodes."""

    def __init__(self, args, handle):
        self.handle = handle

    def score_placement(self, state, group, placement, assignments):
        nodes = [self.handle.snapshot.node(each.node_name) for each in assignments]
        on_spot = sum(node.labels.get("capacity") == "spot" for node in nodes)
        return 100 - 100 * on_spot // max(1, len(nodes))


class EvenWorkers:
    """Start a PodGroup only with an even number of pods."""

    keeps_to_placement = True

    def placement_feasible(self, state, group, progress):
        if group.is_leaf and progress.scheduled % 2:
            return wait(reason="a trial needs an even number of workers")
        return None


class Approval:
    """Keep a tree out of the queue while its root has the label hold."""

    def __init__(self, args, handle):
        self.forest = handle.forest

    def pre_enqueue(self, pod):
        root = pod.group_key and self.forest.root(pod.group_key)
        if root and "hold" in self.forest.group(root).labels:
            return unresolvable("the experiment is on hold")
        return None

    def events_to_register(self):
        kinds = (Resource.COMPOSITE_POD_GROUP, Resource.POD_GROUP)
        return [ClusterEventWithHint(ClusterEvent(kind, Action.UPDATE), self.is_released) for kind in kinds]

    def is_released(self, pod, old, new):
        is_own_root = new.key == self.forest.root(pod.group_key)
        return Hint.QUEUE if is_own_root and "hold" not in new.labels else Hint.SKIP


class LeastGpuTime:
    """Serve first the queue that has had the least GPU time of late."""

    def __init__(self, args, handle):
        self.accounts, self.past = handle.accounts, handle.past_use(half_life="24h")

    def tenant_key(self, tenant):
        return self.past.seconds(tenant, GPU) / tenant.weight, tenant.holds(GPU) / tenant.weight

    def entitlements(self, tenant):
        amounts = [total * tenant.weight for total in self.accounts.total]
        return [Entitlement(tenant.queue, tenant.allocated, amounts)] if tenant.queue else []
