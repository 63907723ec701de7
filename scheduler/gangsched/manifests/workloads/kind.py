"""``WorkloadKind``: all that gangsched knows about one kind of workload."""

from __future__ import annotations

from typing import TYPE_CHECKING

from gangsched.manifests.workloads.lost_pods import LostPod, Reaction

if TYPE_CHECKING:
    from gangsched.manifests.workloads.workload import Workload
    from gangsched_framework.objects import ClusterObject


class WorkloadKind:
    """A kind of object whose controller creates pods. Set ``api`` and ``kind``, and write ``expand``."""

    # --- identity -----------------------------------------------------------------------------------------------------

    api: str = ""
    """The ``apiVersion``, such as ``example.com/v1``."""
    kind: str = ""
    other_versions: tuple[str, ...] = ()
    """More versions of the same API group that ``expand`` can read."""

    @property
    def group(self) -> str:
        return self.api.rpartition("/")[0]

    @property
    def versions(self) -> tuple[str, ...]:
        return self.api.rpartition("/")[2], *self.other_versions

    @property
    def name(self) -> str:
        """The kind in a key ``Kind/namespace/name``. It differs from ``kind`` only if another API group has that."""
        return self.kind

    # --- pods and groups ----------------------------------------------------------------------------------------------

    def expand(self, workload: Workload) -> list[ClusterObject]:
        """All pods and groups that the controller wants for ``workload``."""
        raise NotImplementedError

    # --- failures -----------------------------------------------------------------------------------------------------

    def on_lost_pod(self, loss: LostPod, /) -> Reaction:
        """What the controller does when a pod is evicted or its node fails. By default it replaces that pod."""
        return Reaction()
