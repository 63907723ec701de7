"""How fast each job runs on each node. A duration is the time at speed 1."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from fractions import Fraction
from operator import itemgetter
from typing import NamedTuple

from gangsched_framework.durations import DURATION, FOREVER, LATEST
from gangsched_framework.gpus import GPU_MODEL, NO_GPU, UNNAMED_GPU
from gangsched_framework.job_columns import COLUMN
from gangsched_framework.objects import QUEUE_NAME, EntityKey, Node, Pod
from gangsched_framework.state.hierarchy import Forest

NORMAL = Fraction(1)
_KUEUE_QUEUE = "kueue.x-k8s.io/queue-name"


class SpeedRule(NamedTuple):
    """The speed, as a fraction, of the jobs that have these ``cells`` on the nodes of these ``models``.

    ``cells`` are pairs of a column and its text. Without models, the rule is for all nodes.
    """

    models: tuple[str, ...]
    cells: tuple[tuple[str, str], ...]
    speed: tuple[int, int]


class Speeds:
    """The speeds of a replay. It is false if none was given, and then every speed is 1."""

    def __init__(self, rules: Iterable[SpeedRule] = (), nodes: Iterable[Node] = ()) -> None:
        self.rules = tuple(rules)
        """The first rule that matches decides."""
        self.nodes = tuple(nodes)
        """Every node that the cluster may have at some time."""
        self.columns = tuple(dict.fromkeys(column for rule in self.rules for column, _ in rule.cells))
        self._known: dict[tuple[tuple[str, ...], tuple[str, ...]], Fraction] = {}
        self._by_model: dict[tuple[str, ...], list[Node]] = {}
        for node in self.nodes:
            self._by_model.setdefault(models_of(node), []).append(node)

    def __bool__(self) -> bool:
        return bool(self.rules)

    def on(self, pod: Pod, node: Node) -> Fraction:
        """How fast the pod's job runs on this node. At 2, it takes half its duration."""
        key = models_of(node), self.cells_of(pod)
        if (speed := self._known.get(key)) is None:
            speed = self._known[key] = self._first_match(*key)
        return speed

    def cells_of(self, pod: Pod) -> tuple[str, ...]:
        """All that a pod's speeds depend on."""
        return tuple([cell_of(pod, column) for column in self.columns])

    def cells_of_no_job(self) -> list[tuple[tuple[str, str], ...]]:
        """The ``cells`` of the rules that match none of the jobs whose speed was asked for, each once."""
        jobs = [dict(zip(self.columns, cells, strict=True)) for cells in {cells for _, cells in self._known}]
        wanted = dict.fromkeys(rule.cells for rule in self.rules if rule.cells)
        column_sets = {tuple(column for column, _ in cells) for cells in wanted}
        seen = {tuple((column, job[column]) for column in columns) for columns in column_sets for job in jobs}
        return [cells for cells in wanted if cells not in seen]

    def _first_match(self, models: Sequence[str], cells: Sequence[str]) -> Fraction:
        has = set(zip(self.columns, cells, strict=True))
        for rule in self.rules:
            if (not rule.models or any(model in rule.models for model in models)) and has.issuperset(rule.cells):
                return Fraction(*rule.speed)
        return NORMAL

    def slowest_first(self, pod: Pod) -> list[tuple[Fraction, list[Node]]]:
        """The nodes of each model, with the pod's speed on them."""
        return sorted(((self.on(pod, nodes[0]), nodes) for nodes in self._by_model.values()), key=itemgetter(0))

    def of_gang(self, gang: EntityKey, forest: Forest, node_named: Callable[[str], Node | None]) -> Fraction | None:
        """The speed of the slowest node that has a pod of the gang. None if it has no node."""
        speeds = (
            self.on(forest.pods(leaf)[uid], node)
            for leaf in forest.leaves_below(gang)
            for uid, name in forest.scheduled_nodes(leaf).items()
            if (node := node_named(name)) is not None
        )
        return min(speeds, default=None)


def models_of(node: Node) -> tuple[str, ...]:
    """The names under which a node gets a speed or a price: its GPU model or ``gpu``, and ``cpu`` if it has no GPU."""
    model = node.labels.get(GPU_MODEL)
    for resource, amount in node.allocatable.scalars.items():
        if amount and resource.endswith("/gpu"):
            return (model or UNNAMED_GPU,)
    return (model, NO_GPU) if model else (NO_GPU,)


def cell_of(pod: Pod, column: str) -> str:
    """A job's text in a column of its table. For a pod from a cluster, that is its label, queue or namespace."""
    if text := pod.annotations.get(COLUMN + column) or pod.labels.get(column):
        return text.removesuffix(".0")
    if column == "queue":
        return pod.labels.get(_KUEUE_QUEUE) or pod.annotations.get(QUEUE_NAME, "")
    return pod.namespace if column == "namespace" else ""


def runs_with(pod: Pod, forest: Forest) -> EntityKey | None:
    """The group whose pods keep this pod's pace: its tree if that is a gang or runs as a whole, else its gang."""
    if pod.group_key is None:
        return None
    root, leaf = forest.group(forest.root(pod.group_key) or pod.group_key), forest.group(pod.group_key)
    if root is not None and (root.gang or DURATION in root.annotations):
        return root.key
    return leaf.key if leaf is not None and leaf.gang else None


def at_speed(length: int, speed: Fraction) -> int:
    """The time that work of this length takes, rounded up."""
    return length if length == FOREVER else min(LATEST, -(-length * speed.denominator // speed.numerator))
