"""Reads the groups of a checkpoint from before 2.3.0, in which a made-up name stands for an unnamed Workload."""

from __future__ import annotations

from collections.abc import Iterable

from gangsched.manifests.reading.fields import UNSPECIFIED
from gangsched_framework.objects import Group


def forget_made_up_workloads(objects: Iterable[object]) -> None:
    """Let such a group agree with any Workload of its tree, as it did in that release.

    The groups change in place, because they have just been decoded and the state refers to each from several places.
    """
    for group in objects:
        if isinstance(group, Group) and group.workload_name == UNSPECIFIED:
            object.__setattr__(group, "workload_name", "")
