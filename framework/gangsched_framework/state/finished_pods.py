"""Finds the finished pods that a deletion removes, so that they fill the minimum of no later job."""

from __future__ import annotations

from gangsched_framework.objects import Pod


class FinishedPods:
    """An index of the finished members that kube's cycle or Volcano's sessions still count.

    Each scheduler keeps such pods with their groups, but a deletion may name only the pod or its workload.
    """

    def __init__(self) -> None:
        self._by_name: dict[str, dict[tuple[str, str, str], Pod]] = {}

    def add(self, pod: Pod) -> None:
        for name in _names(pod):
            self._by_name.setdefault(name, {})[_identity(pod)] = pod

    def remove(self, pod: Pod) -> None:
        for name in _names(pod):
            pods = self._by_name[name]
            del pods[_identity(pod)]
            if not pods:
                del self._by_name[name]

    def named(self, name: str) -> list[Pod]:
        """Return the pods that are called ``namespace/name``, or whose workload of any kind is called so."""
        return list(self._by_name.get(name, {}).values())


def _names(pod: Pod) -> tuple[str, ...]:
    if pod.workload is None or pod.workload[1] == pod.name:
        return (pod.key,)
    return pod.key, f"{pod.namespace}/{pod.workload[1]}"


def _identity(pod: Pod) -> tuple[str, str, str]:
    """The key is not enough, because a program may use a finished pod's name again in another group or scheduler."""
    return pod.key, pod.group_name, pod.scheduler_name
