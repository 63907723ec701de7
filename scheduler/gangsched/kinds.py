"""What a plugin needs to teach gangsched a kind of workload. docs/reference/kinds.md shows how."""

from gangsched.manifests.workloads.gangs import Gang, as_gang, assume_gang
from gangsched.manifests.workloads.kind import Role, WorkloadKind
from gangsched.manifests.workloads.lost_pods import LostPod, Reaction
from gangsched.manifests.workloads.trees import Tree, as_tree
from gangsched.manifests.workloads.workload import Workload
from gangsched_framework.custom_objects import CustomKind

__all__ = [
    "CustomKind",
    "Gang",
    "LostPod",
    "Reaction",
    "Role",
    "Tree",
    "Workload",
    "WorkloadKind",
    "as_gang",
    "as_tree",
    "assume_gang",
]
