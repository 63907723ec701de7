"""Explains one pod of a replay at its first attempt and at each binding."""

from __future__ import annotations

from attrs import define, field, frozen

from gangsched.api import Engine
from gangsched.engine.model.decisions import Bind
from gangsched.engine.model.report import CycleReport
from gangsched.why.explain import Explanation


@frozen
class Moment:
    """The pod's explanation right after a cycle that tried it. ``time`` is in engine nanoseconds."""

    time: int
    cycle: int
    explanation: Explanation


@define(eq=False)
class Explained:
    """Explains ``pod`` (``namespace/name``) when it is first tried, and whenever it gets a node.

    The explanation uses the state after the cycle. A bound pod is explained as if it were pending, with the rest of its
    gang in place. The replay is not affected.
    """

    engine: Engine
    pod: str
    moments: list[Moment] = field(factory=list)

    def __attrs_post_init__(self) -> None:
        self.engine.on_report.append(self._on_report)

    def _on_report(self, report: CycleReport) -> None:
        if self.pod not in report.pods or self.engine.core.pod(self.pod) is None:
            return
        bound = any(isinstance(decision, Bind) and decision.pod == self.pod for decision in report.decisions)
        if bound or not self.moments:
            self.moments.append(Moment(report.time, report.cycle, self.engine.explain(self.pod)))
