"""Indexes by label, so that a pod's cost does not grow with the selectors and pods that are unrelated to it.

``SelectorIndex`` finds the selectors that may match a pod; ``PodIndex`` finds the pods that a selector may match. Both
return candidates, which the caller still has to test. Only ``matchLabels``, ``In`` and the namespace narrow the search.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable, Sequence
from operator import attrgetter

from gangsched_framework.matching.selectors import LabelMatcher
from gangsched_framework.objects import Pod
from gangsched_framework.state.node_table import NodeTable

Key = str | Callable[[Pod], Hashable]
"""A label key, or a function that reads something else of a pod. None from the function means no value."""
Requirements = Sequence[tuple[Key, Sequence[Hashable]]]
"""What every matching pod has: for each key, one of its values."""
Bucket = dict[tuple[str, int], Pod]
"""Pods by their key and row."""

NAMESPACE: Key = attrgetter("namespace")


def requirements_of(matcher: LabelMatcher, namespaces: Iterable[str] | None) -> Requirements:
    """The indexable part of a selector that applies in ``namespaces`` (None = in any)."""
    labels: Requirements = (*((key, (value,)) for key, value in matcher.equal), *matcher.one_of)
    return labels if namespaces is None else (*labels, (NAMESPACE, sorted(namespaces)))


def _value(pod: Pod, key: Key) -> Hashable:
    return pod.labels.get(key) if isinstance(key, str) else key(pod)


class SelectorIndex[T]:
    """Items that select pods. Each is indexed under one of its requirements: the one with the fewest items so far."""

    def __init__(self) -> None:
        self._items: list[T] = []
        self._filed: dict[tuple[Key, Hashable], list[int]] = {}
        self._unfiled: list[int] = []
        self._functions: dict[Callable[[Pod], Hashable], None] = {}

    def add(self, requirements: Requirements, item: T) -> None:
        number, filed = len(self._items), self._filed
        self._items.append(item)
        if not requirements:
            self._unfiled.append(number)
            return
        key, values = min(requirements, key=lambda each: sum(len(filed.get((each[0], v), ())) for v in each[1]))
        if not isinstance(key, str):
            self._functions[key] = None
        for value in dict.fromkeys(values):
            filed.setdefault((key, value), []).append(number)

    def candidates(self, pod: Pod) -> list[T]:
        """The items that may select the pod, in the order they were added."""
        numbers = list(self._unfiled)
        for label in pod.labels.items():
            numbers += self._filed.get(label, ())
        for function in self._functions:
            numbers += self._filed.get((function, function(pod)), ())
        return [self._items[number] for number in sorted(numbers)]


class PodIndex:
    """The pods on the nodes of a table, by their value for each key that some selector has asked about."""

    def __init__(self, table: NodeTable) -> None:
        self._table = table
        self._cursor = table.move_cursor()
        self._by_key: dict[Key, dict[Hashable, Bucket]] = {}

    def candidates(self, selectors: Sequence[Requirements]) -> list[Bucket]:
        """Buckets, possibly overlapping, that hold every pod matching one of ``selectors``.

        No selector may be empty.
        """
        self._sync()
        found: list[Bucket] = []
        for requirements in selectors:
            choices = (self._buckets(key, values) for key, values in requirements)
            found += min(choices, key=lambda buckets: sum(map(len, buckets)))
        return found

    def _buckets(self, key: Key, values: Sequence[Hashable]) -> list[Bucket]:
        buckets = self._by_key.get(key)
        if buckets is None:
            buckets = self._by_key[key] = {}
            for row, pods in enumerate(self._table.pods):
                for pod in pods.values():
                    self._file(key, pod, row, 1)
        return [buckets[value] for value in values if value in buckets]

    def _sync(self) -> None:
        moves = self._cursor.read()
        if moves is None:
            self._by_key.clear()
            return
        for pod, row, sign in moves:
            if sign:
                for key in self._by_key:
                    self._file(key, pod, row, sign)

    def _file(self, key: Key, pod: Pod, row: int, sign: int) -> None:
        value, buckets = _value(pod, key), self._by_key[key]
        if value is None:
            return
        if sign > 0:
            buckets.setdefault(value, {})[pod.key, row] = pod
        else:
            del buckets[value][pod.key, row]
            if not buckets[value]:
                del buckets[value]
