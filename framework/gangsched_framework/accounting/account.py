"""What the books hold of one tenant, of one job, and of pods that are alike (see ``accounts.py``)."""

from __future__ import annotations

from collections.abc import Mapping

from attrs import define, field

from gangsched_framework.accounting.vectors import Vector
from gangsched_framework.objects import EntityKey, Pod, PodSpec, Queue


@define(eq=False)
class TenantAccount:
    """``queue`` None: pods name a Queue that does not exist. ``pods`` counts the requested ones."""

    name: str
    queue: Queue | None = None
    pods: int = 0
    request: Vector = ()
    allocated: Vector = ()
    running: dict[int, int] = field(factory=dict)
    """Priority -> the number of jobs that hold something."""


@define(eq=False)
class JobAccount:
    """A root entity: what its pods hold and ask for together."""

    key: EntityKey
    tenant: TenantAccount
    pods: int = 0
    request: Vector = ()
    allocated: Vector = ()
    priority: int = 0
    running: bool = False
    """Whether it is counted in its tenant's ``running``."""


@define(eq=False)
class Like:
    """Pods of one job that request the same and came one after another.

    ``came``, ``settled``: how many more of them count, and are placed, than are in the sums. ``annotations`` None: they
    do not decide whom the pods count for, as their group is known.
    """

    job: JobAccount
    spec: PodSpec
    group_key: EntityKey | None
    annotations: Mapping[str, str] | None
    request: Vector
    came: int = 0
    settled: int = 0

    def has(self, pod: Pod) -> bool:
        """Whether a pod is one of them as far as it tells by itself."""
        return (
            self.spec is pod.spec
            and (self.annotations is None or self.annotations is pod.annotations)
            and self.group_key == pod.group_key
        )


Branch = tuple[str, ...]
"""Tenants that stand together: changes above them move them as one."""


@define(eq=False)
class Moved:
    """Tenants and jobs whose key may have changed. ``tenants``: True = there may be more room than before.

    ``branches``: what their tenants have in common may have changed.
    """

    tenants: dict[str, bool]
    jobs: dict[EntityKey, None]
    branches: dict[Branch, None]

    def note(self, tenant: str, grew: bool) -> None:
        """The key of a tenant may have changed; ``grew``: it, or somebody below it, may take more than before."""
        self.tenants[tenant] = grew or self.tenants.get(tenant, False)
