"""Remembers the order in which jobs entered the cluster, so that it can break ties in place of their names."""

from __future__ import annotations

from attrs import define, field

from gangsched_framework.objects import Group, Pod


@define
class EntryOrder:
    """Numbers the jobs as they come. The ungrouped pods of one workload are one job, and go by name within it."""

    ranks: dict[str, int] = field(factory=dict)

    def rank_of(self, obj: Pod | Group) -> int:
        """Return the rank of the group, or of the pod's job. A new one gets the next rank."""
        if not isinstance(obj, Pod):
            job = str(obj.key)
        elif obj.group_key is None and obj.workload is not None:
            job = "/".join((obj.namespace, *obj.workload))
        else:
            job = str(obj.group_key or obj.entity_key)
        return self.ranks.setdefault(job, len(self.ranks))
