"""The limits that PreFilter plugins put on a pod whatever its node, such as a quota, as preemption must see them."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from gangsched_framework.cycle_state import CycleState
from gangsched_framework.declarations import JudgesPodAlone
from gangsched_framework.handle import PluginRunner
from gangsched_framework.objects import Pod
from gangsched_framework.state.node_info import NodeInfo


class Limits:
    """The profile's ``JudgesPodAlone`` plugins, for the attempts of one preempting ``plugin``.

    That plugin may evict pods to get below a limit, unless the limit is *foreign*: it belongs to another plugin that
    preempts. Only that other plugin knows which pods its limit protects.
    """

    def __init__(self, framework: PluginRunner, plugin: object) -> None:
        self._own: list[JudgesPodAlone] = []
        self._foreign: list[JudgesPodAlone] = []
        for judge in getattr(framework, "pod_judges", ()):
            is_foreign = judge is not plugin and hasattr(judge, "post_filter")
            (self._foreign if is_foreign else self._own).append(judge)

    @property
    def any_foreign(self) -> bool:
        return bool(self._foreign)

    def clear(self, pod: Pod) -> bool:
        """Whether every limit that is not foreign is sure to admit the pod's whole job."""
        return not self._own or all(judge.clears(pod) for judge in self._own)

    def refuse(self, state: CycleState, pod: Pod, node: NodeInfo) -> bool:
        """Whether the pod exceeds a limit that is not foreign, on the snapshot as it is now."""
        return bool(_first_refusing(self._own, state, pod, (node,)))

    def foreign_refusal(self, state: CycleState, pod: Pod, nodes: Sequence[NodeInfo]) -> str:
        """The end of a message if the pod exceeds a foreign limit; '' if it does not."""
        name = _first_refusing(self._foreign, state, pod, nodes)
        return name and f"not eligible, as it exceeds a limit of {name}."


def _first_refusing(judges: Iterable[JudgesPodAlone], state: CycleState, pod: Pod, nodes: Sequence[NodeInfo]) -> str:
    for judge in judges:
        status = judge.pre_filter(state, pod, nodes)[1]
        if status is not None and status.rejected:
            return judge.name
    return ""
