"""Finds the problems of the queues before and after a change, and keeps those that the change introduces."""

from __future__ import annotations

import re
from collections.abc import Container, Iterator, Sequence
from contextlib import contextmanager

from gangsched.manifests.kueue.store import KINDS
from gangsched.manifests.objects.queues import ZERO_WEIGHT
from gangsched.manifests.reading.amounts import INT_OR_TEXT
from gangsched.queue_check import capacity, kueue_doubts, kueue_objects, kueue_references, volcano
from gangsched.queue_check.problems import Problem, QueueCheck, label_of, refusal
from gangsched.queue_check.queue_set import QueueSet, cluster_key
from gangsched_framework.errors import InputError
from gangsched_framework.objects import Node

_QUEUE_KINDS = frozenset({*KINDS, "Queue"}) - {"Workload"}
_INDEX = re.compile(r"\[[0-9]+\]")


def check_queues(
    before: QueueSet, after: QueueSet, nodes: Sequence[Node] = (), *, kept: QueueSet | None = None
) -> QueueCheck:
    """The problems that the change from ``before`` to ``after`` introduces.

    ``nodes`` are those that the queues share, with each pool at its largest. Without any, nothing is said about them.

    Give ``kept`` if the change is applied to a cluster. It holds what remains of ``before`` after the deletions, and
    so the objects that are edited in place. Without it the two sides may be separate layouts, and then the edit of an
    immutable field is only a doubt.
    """
    if before == after:
        return QueueCheck()
    known = set(map(_identity, _of_one_side(before, nodes)))
    problems = [each for each in _of_one_side(after, nodes) if _identity(each) not in known]
    problems += kueue_references.new_problems(before, after)
    problems += kueue_objects.immutable_edits(before, after)
    problems += kueue_doubts.of_change(before, after)
    problems += volcano.new_problems(before, after, is_applied=kept is not None)
    edited_in_place = set(map(label_of, kept.kueue)) if kept else ()
    unique = [each for each in dict.fromkeys(problems) if not _is_repaired_on_creation(each, before)]
    return QueueCheck(
        failures=tuple(each for each in unique if _fails(each, edited_in_place)),
        doubts=tuple(each for each in unique if not _fails(each, edited_in_place)),
    )


def _of_one_side(queues: QueueSet, nodes: Sequence[Node]) -> Iterator[Problem]:
    """The problems that show without a look at the other side."""
    yield from (refusal(key, reason) for key, reasons in queues.refused.items() for reason in reasons.splitlines())
    yield from kueue_objects.problems(queues)
    yield from kueue_references.unusable_checks(queues)
    yield from kueue_doubts.of_queues(queues)
    if nodes:
        yield from capacity.doubts(queues, nodes)


def _identity(problem: Problem) -> str:
    """A fault stays the same one when its entry moves in a list."""
    return _INDEX.sub("", problem.message)


def _is_repaired_on_creation(problem: Problem, before: QueueSet) -> bool:
    """Whether a mutating webhook removes the fault. Those of Volcano and Kueue see only a new object, not an update."""
    kind, _, name = problem.object.partition("/")
    if kind == "Queue":
        return ZERO_WEIGHT in problem.message and name not in before.volcano
    is_new_cluster_queue = kind == "ClusterQueue" and cluster_key(kind, name) not in before.kueue
    return is_new_cluster_queue and INT_OR_TEXT in problem.message


def _fails(problem: Problem, edited_in_place: Container[str]) -> bool:
    return problem.object in edited_in_place if problem.kind == "immutable" else problem.kind != "doubt"


class QueueRefused(InputError):
    """The reader's error about a queue's object in a change that is being checked."""

    @property
    def check(self) -> QueueCheck:
        """The failed check. Its message is this error, with the file and the line."""
        return QueueCheck(failures=(Problem("refused", self.label, str(self)),))


@contextmanager
def failing_on_refusal(*, is_check: bool) -> Iterator[None]:
    """Read a change in this block. In a check, the reader's error about a queue's object becomes a QueueRefused."""
    try:
        yield
    except InputError as error:
        if not is_check or error.label.partition("/")[0] not in _QUEUE_KINDS:
            raise
        refused = QueueRefused(error.source, error.line, error.message)
        refused.label, refused.path = error.label, error.path
        raise refused from None
