"""The table of cases."""

from __future__ import annotations

from collections.abc import Sequence
from fnmatch import fnmatchcase

from attrs import evolve

from gangsched.bench import racks, tenants, workloads
from gangsched.bench.case import Case
from gangsched.bench.queue_case import QueueCase
from gangsched.bench.queue_operations import OPERATIONS
from gangsched.bench.sizes import MAX_PODS, Sizes
from gangsched.traces.cluster.nodes import MOST_NODES
from gangsched_framework.errors import GangschedError, did_you_mean

AnyCase = Case | QueueCase

_BASIC = "like pods on like nodes"
_GANGS = "gangs that need all their members"
_SHARED = f"gangs of {tenants.GANGS_OF} tenants, by DRF and Proportion"
_TREES = "CompositePodGroups that need all their gangs"
_RACKS = "gangs that must stand in one rack of 50"

SCHEDULING: tuple[Case, ...] = (
    Case("SchedulingBasic", _BASIC, Sizes(500, 10_000), workloads.basic),
    Case("SchedulingBasic", _BASIC, Sizes(1000, 10_000), workloads.basic),
    Case("SchedulingBasic", _BASIC, Sizes(5000, 10_000), workloads.basic),
    Case("SchedulingBasic", _BASIC, Sizes(15_000, 10_000), workloads.basic),
    Case("SchedulingBasic", _BASIC, Sizes(15_000, 100_000), workloads.basic),
    Case("GangScheduling", _GANGS, Sizes(500, 3000, 0, 3), workloads.gangs),
    Case("GangScheduling", _GANGS, Sizes(5000, 3000, 0, 3), workloads.gangs),
    Case("GangScheduling", _GANGS, Sizes(15_000, 3000, 0, 3), workloads.gangs),
    Case("GangScheduling", _GANGS, Sizes(5000, 9, 0, 1000), workloads.gangs),
    Case("FairGangScheduling", _SHARED, Sizes(5000, 3000, 0, 3), tenants.gangs_of_tenants),
    Case("CPGGang", _TREES, Sizes(5000, 1500, 2, 3), workloads.trees),
    Case("CPGGang", _TREES, Sizes(5000, 3, 2, 1500), workloads.trees),
    Case(
        "CPGRollback",
        "trees whose last gang fits nowhere: all is taken back",
        Sizes(5000, 3, 2, 5000),
        workloads.rolled_back_trees,
    ),
    Case("MixedShapes", "twenty shapes, random cluster", Sizes(5000, 10_000), workloads.mixed_shapes),
    Case("DistinctShapes", "no two pods alike, random cluster", Sizes(5000, 5000), workloads.distinct_shapes),
    Case(
        "TaintsAndPreferredAffinity",
        "two normalised scores",
        Sizes(5000, 10_000),
        workloads.taints_and_affinity,
    ),
    Case("TopologySpreading", "hard spread over 3 zones", Sizes(5000, 5000), workloads.hard_spread),
    Case("PreferredTopologySpreading", "soft spread over 3 zones", Sizes(5000, 5000), workloads.soft_spread),
    Case("SchedulingPodAntiAffinity", "one pod a node", Sizes(5000, 2000), workloads.anti_affinity),
    Case(
        "ManyServices", "services with their own anti-affinity and spread", Sizes(5000, 10_000), workloads.many_services
    ),
    Case("Unschedulable", "pods that fit while as many fit nowhere", Sizes(5000, 10_000), workloads.unschedulable),
    Case("FitsNowhere", "attempts of pods that fit nowhere", Sizes(5000, 10_000), workloads.fits_nowhere),
    Case("Churn", "a tenth goes and comes, ten times", Sizes(5000, 10_000), workloads.churn),
    Case("DefaultTopologySpreading", "soft spread over nodes and zones", Sizes(5000, 5000), workloads.default_spread),
    Case("TopologyAwareScheduling", _RACKS, Sizes(5000, 750, 0, 4), workloads.gangs_in_racks),
    Case("TopologyAwareScheduling", _RACKS, Sizes(5000, 1500, 0, 4), workloads.gangs_in_racks),
    Case("TopologyAwareScheduling", _RACKS, Sizes(5000, 2250, 0, 4), workloads.gangs_in_racks),
    Case("TopologyAwareScheduling", _RACKS, Sizes(5000, 3, 0, 1000), workloads.gangs_in_racks),
    Case("TopologyAwareScheduling", _RACKS, Sizes(5000, 9, 0, 1000), workloads.gangs_in_racks),
    Case(
        "CPGTopologyAware",
        "trees in one zone of 3, their gangs in one rack of 50",
        Sizes(5000, 500, 2, 4),
        workloads.trees_in_zones,
    ),
    Case(
        "UnlikeGangsInRacks", "unlike gangs, each in one rack of 16 nodes", Sizes(5000, 500, 0, 4), racks.unlike_gangs
    ),
    Case(
        "UnlikeTreesInRacks", "unlike trees, each in one rack of 16 nodes", Sizes(5000, 300, 2, 4), racks.unlike_trees
    ),
    Case("TreeBacklog", "unlike trees wait for racks under DRF", Sizes(512, 200, 2, 4), racks.tree_backlog),
    Case(
        "PreemptionBasic",
        "pods that need the capacity of three others",
        Sizes(500, 500),
        workloads.preemption,
        patient=True,
    ),
    Case(
        "PreemptionGang",
        "gangs whose members need the capacity of three others each",
        Sizes(500, 50, 0, 10),
        workloads.gang_preemption,
        patient=True,
    ),
    Case(
        "Reclaim",
        "gangs in racks whose members take their queue's share from four others each",
        Sizes(2000, 50, 0, 4),
        racks.reclaim,
        patient=True,
    ),
)

UPSTREAM_FAMILIES = {"CPGGangScheduling": "CPGGang", "CPGTopologyAwareScheduling": "CPGTopologyAware"}
"""Maps scheduler_perf's name of a family of cases to ours, where they differ."""

QUEUE_SIZES = (1000, 10_000, 100_000)
QUEUE: tuple[QueueCase, ...] = tuple(
    QueueCase(operation, n) for operation in (*OPERATIONS, *tenants.OPERATIONS) for n in QUEUE_SIZES
)

CASES: tuple[AnyCase, ...] = (*SCHEDULING, *QUEUE)


def find(patterns: Sequence[str], nodes: int | None = None) -> list[AnyCase]:
    """Cases by name, family or glob, in the order asked for; a known family may have any size.

    ``nodes`` replaces the number of nodes of scheduling cases. Raises GangschedError for a pattern that matches no
    case.
    """
    found: dict[str, AnyCase] = {}
    for pattern in patterns:
        for case in _matching(pattern):
            if nodes is not None and isinstance(case, Case):
                case = case.on(nodes)
            _check_size(case)
            found[case.name] = case
    return list(found.values())


def _check_size(case: AnyCase) -> None:
    if isinstance(case, Case):
        for what, count, most in (("nodes", case.sizes.nodes, MOST_NODES), ("pods", case.sizes.pods, MAX_PODS)):
            if not 1 <= count <= most:
                raise GangschedError(f"{case.name}: found {count:,} {what}, but expected 1 to {most:,}")


def _matching(pattern: str) -> list[AnyCase]:
    family, slash, size = pattern.partition("/")
    family = UPSTREAM_FAMILIES.get(family, family)
    ours = family + slash + size
    matching: list[AnyCase] = [case for case in CASES if fnmatchcase(case.name, ours) or case.family == ours]
    sizes = Sizes.parse(size)
    if not matching and sizes is not None:
        alike = (case for case in SCHEDULING if case.family == family and case.sizes.like(sizes))
        matching += [evolve(case, sizes=sizes, alias=pattern) for case in alike][:1]
    if not matching:
        known = [*dict.fromkeys(case.family for case in CASES), *(case.name for case in CASES)]
        hint = did_you_mean(pattern, known) or "; gangsched bench --list shows them"
        raise GangschedError(f"there is no benchmark case {pattern}{hint}")
    return matching
