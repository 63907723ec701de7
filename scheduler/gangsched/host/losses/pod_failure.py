"""How a pod has failed, as far as the rules of a workload ask."""

from __future__ import annotations

from typing import NamedTuple

from gangsched_framework.objects import EntityKey, Pod

EXIT = "exit"
"""Where an eviction names its preemptor, a failure has the key ``exit/CODE``."""
POD_DEADLINE, JOB_DEADLINE = EntityKey(f"{EXIT}/pod-deadline"), EntityKey(f"{EXIT}/job-deadline")
"""The keys of a failure at the ``activeDeadlineSeconds`` of the pod, and at those of its Job in a JobSet."""
DEFAULT_EXIT_CODE = 1


class PodFailure(NamedTuple):
    """Describes how a pod has failed, so that the failure rules of the pod's workload can be applied.

    ``exit_code`` is the exit code of the pod's container. ``is_disrupted`` is True if the pod has the condition
    DisruptionTarget. ``is_deleted`` is True if the pod was being deleted when it failed.
    """

    exit_code: int
    is_disrupted: bool
    is_deleted: bool
    is_past_deadline: bool = False
    """Whether its Job has stopped it at the Job's deadline."""

    @classmethod
    def of(cls, pod: Pod) -> PodFailure:
        """Return a ``PodFailure`` built from the status of a pod that is in the phase Failed."""
        is_disrupted = any(each.type == "DisruptionTarget" and each.status == "True" for each in pod.status.conditions)
        return cls(pod.status.exit_code or DEFAULT_EXIT_CODE, is_disrupted, pod.deleting)

    @property
    def key(self) -> EntityKey:
        return EntityKey(f"{EXIT}/{self.exit_code}")
