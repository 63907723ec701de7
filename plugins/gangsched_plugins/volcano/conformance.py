"""conformance: vetoes the eviction of system pods."""

from __future__ import annotations

from collections.abc import Sequence

from gangsched_framework.volcano import Session, TaskInfo
from gangsched_plugins.volcano.base import InTreePlugin

_CRITICAL = ("system-cluster-critical", "system-node-critical")


class Conformance(InTreePlugin):
    name = "conformance"

    def on_session_open(self, session: Session) -> None:
        session.add_preemptable(_not_critical)
        session.add_reclaimable(_not_critical)
        if session.evicts_gangs:
            session.add_gang_evictable(_not_critical)


def _not_critical(preemptor: object, candidates: Sequence[TaskInfo]) -> list[TaskInfo]:
    return [t for t in candidates if t.pod.priority_class_name not in _CRITICAL and t.pod.namespace != "kube-system"]
