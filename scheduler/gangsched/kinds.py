"""What a plugin needs to teach gangsched a kind of workload. docs/reference/kinds.md shows how."""

from gangsched.manifests.workloads.gangs import Gang, as_gang, assume_gang
from gangsched.manifests.workloads.kind import Role, WorkloadKind
from gangsched.manifests.workloads.lost_pods import LostPod, Reaction
from gangsched.manifests.workloads.workload import Workload

__all__ = ["Gang", "LostPod", "Reaction", "Role", "Workload", "WorkloadKind", "as_gang", "assume_gang"]
