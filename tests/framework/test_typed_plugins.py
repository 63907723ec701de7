"""Plugins as a user writes them with types. pytest runs them, and CI checks this file with mypy and pyright.

Each wrong line has a ``type: ignore``. Both checkers report one that is not needed, so both must refuse that line.
"""

# pyright: reportUnnecessaryTypeIgnoreComment=error

from gangsched import Engine, make_node, make_pod
from gangsched.controllers import Controller
from gangsched_framework.api import (
    Action,
    ClusterEvent,
    ClusterEventWithHint,
    CycleState,
    EnqueueExtensions,
    FilterPlugin,
    Hint,
    Node,
    NodeInfo,
    Pod,
    QueueSortPlugin,
    Resource,
    Sortable,
    Status,
)

NODE_ADDED = ClusterEvent(Resource.NODE, Action.ADD)


class WithoutBase:
    def filter(self, state: CycleState, pod: Pod, node: NodeInfo) -> Status | None:
        return None


class WithoutName(FilterPlugin):
    def filter(self, state: CycleState, pod: Pod, node: NodeInfo) -> Status | None:
        return None


class AssignedName(WithoutName):
    name = "Assigned"


class ComputedName(WithoutName):
    @property
    def name(self) -> str:
        return "Computed"


class AlsoController(Controller, WithoutName):
    pass


class WithHint(WithoutName, EnqueueExtensions):
    def events_to_register(self) -> list[ClusterEventWithHint]:
        return [ClusterEventWithHint(NODE_ADDED, self.has_zone)]

    def has_zone(self, pod: Pod, old: Node | None, new: Node) -> Hint:
        return Hint.QUEUE if "zone" in new.labels else Hint.SKIP


class ByArrival(QueueSortPlugin):
    def sort_key(self, job: Sortable) -> tuple[int]:
        return (job.arrival,)


def test_the_correct_plugins_run() -> None:
    filters: list[FilterPlugin] = [
        WithoutBase(),
        WithoutName(),
        AssignedName(),
        ComputedName(),
        AlsoController(),
        WithHint(),
    ]
    engine = Engine(plugins=[*filters, ByArrival()])
    engine.apply(make_node("n").capacity(cpu=1, pods=1).obj(), make_pod("p").obj())
    engine.run()
    assert engine.bindings == {"default/p": "n"}


def mistakes() -> list[object]:
    """What the checkers must refuse. Nothing calls this function."""

    class WrongParameter(FilterPlugin):
        def filter(self, state: CycleState, pod: Pod, node: str) -> None:  # type: ignore[override]
            return None

    class WrongResult(QueueSortPlugin):
        def sort_key(self, job: Sortable) -> None:  # type: ignore[override]
            return None

    class WithoutMethod(WithoutName, QueueSortPlugin):
        pass

    def wrong_hint(pod: Pod, old: Node | None, new: Node) -> bool:
        return True

    return [
        WrongParameter,
        WrongResult,
        WithoutMethod(),  # type: ignore[abstract]
        WithoutName().nmae,  # type: ignore[attr-defined]
        ClusterEventWithHint(NODE_ADDED, wrong_hint),  # type: ignore[arg-type]
    ]
