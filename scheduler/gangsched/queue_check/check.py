"""Finds the problems of the queues before and after a change, and keeps those that the change introduces."""

from __future__ import annotations

import re
from collections.abc import Container, Iterator, Sequence
from contextlib import contextmanager

from gangsched.manifests.kueue.store import QUEUE_KINDS
from gangsched.manifests.objects.queues import ZERO_WEIGHT
from gangsched.manifests.reading.amounts import INT_OR_TEXT
from gangsched.queue_check import (
    capacity,
    kueue_doubts,
    kueue_objects,
    kueue_references,
    renames,
    small_quotas,
    unread,
    volcano,
)
from gangsched.queue_check.problems import Problem, QueueCheck, label_of, refusal
from gangsched.queue_check.queue_set import QueueSet, cluster_key
from gangsched_framework.errors import InputError
from gangsched_framework.objects import Node

_INDEX = re.compile(r"\[[0-9]+\]")


def check_queues(
    before: QueueSet, after: QueueSet, nodes: Sequence[Node] = (), *, kept: QueueSet | None = None
) -> QueueCheck:
    """Return the problems that changing Kueue's or Volcano's queues from ``before`` to ``after`` introduces.

    The result separates failures from warnings (``doubts``). ``nodes`` holds the cluster's nodes, with each node pool
    at its maximum size. If ``nodes`` is empty, the quotas are not compared with the cluster's capacity.

    Pass ``kept`` if the change will be applied to a cluster. It holds the objects of ``before`` that stay in the
    cluster. Changing an immutable field of such an object is a failure, because the cluster would reject the edit.
    Without ``kept``, the same difference is only a warning, because ``before`` and ``after`` may describe two separate
    clusters.
    """
    if before == after:
        return QueueCheck()
    known = set(map(_identity, _of_one_side(before, nodes)))
    problems = [each for each in _of_one_side(after, nodes) if _identity(each) not in known]
    problems += kueue_references.new_problems(before, after)
    problems += kueue_objects.of_edits(before, after)
    # A change to a cluster may have any kind. Among the files of a replay's queues, another kind is always a doubt.
    is_about_queues = kept is None or before.has_queues or after.has_queues
    problems += (each for each in unread.of_skipped_objects(before, after) if is_about_queues or each.kind != "doubt")
    problems += unread.problems(before, after)
    problems += small_quotas.doubts(before, after)
    problems += renames.doubts(before, after)
    problems += kueue_doubts.of_change(before, after)
    problems += volcano.new_problems(before, after, kept)
    edited_in_place = set(map(label_of, kept.kueue)) if kept else ()
    unique = [each for each in dict.fromkeys(problems) if not _is_repaired_on_creation(each, before)]
    return QueueCheck(
        failures=tuple(each for each in unique if _fails(each, edited_in_place)),
        doubts=tuple(each for each in unique if not _fails(each, edited_in_place)),
    )


def _of_one_side(queues: QueueSet, nodes: Sequence[Node]) -> Iterator[Problem]:
    """Yield the problems that one set of queues has by itself, without comparing it with another set."""
    yield from (refusal(key, reason) for key, reasons in queues.refused.items() for reason in reasons.splitlines())
    yield from kueue_objects.problems(queues)
    yield from kueue_references.unusable_checks(queues)
    yield from kueue_doubts.of_queues(queues)
    if nodes:
        yield from capacity.doubts(queues, nodes)


def _identity(problem: Problem) -> str:
    """Return the problem's message without list indexes such as ``[2]``, for use as a comparison key.

    An existing problem then does not count as new when the faulty entry merely moves within a list.
    """
    return _INDEX.sub("", problem.message)


def _is_repaired_on_creation(problem: Problem, before: QueueSet) -> bool:
    """Return whether a mutating webhook would correct the problem, so that the cluster would accept the object.

    The mutating webhooks of Volcano and Kueue act only when an object is created. The result is therefore False for an
    object that already exists in ``before``.
    """
    kind, _, name = problem.object.partition("/")
    if kind == "Queue":
        return ZERO_WEIGHT in problem.message and name not in before.volcano
    is_new_cluster_queue = kind == "ClusterQueue" and cluster_key(kind, name) not in before.kueue
    return is_new_cluster_queue and INT_OR_TEXT in problem.message


def _fails(problem: Problem, edited_in_place: Container[str]) -> bool:
    return problem.object in edited_in_place if problem.kind == "immutable" else problem.kind != "doubt"


class QueueRefused(InputError):
    """Raised when a proposed change to the queues contains a Kueue object or a Volcano Queue that is invalid input."""

    @property
    def check(self) -> QueueCheck:
        """Return a ``QueueCheck`` whose only failure is this error, including the error's file name and line number."""
        return QueueCheck(failures=(Problem("refused", self.label, str(self)),))


@contextmanager
def failing_on_refusal(*, is_check: bool) -> Iterator[None]:
    """Re-raise an InputError about a Kueue object or a Volcano Queue as ``QueueRefused``, if ``is_check`` is True.

    Wrap this context manager around the code that reads a proposed change to the queues. The caller can then report an
    invalid queue as a failed check and not as bad input. All other errors pass through unchanged.
    """
    try:
        yield
    except InputError as error:
        if not is_check or error.label.partition("/")[0] not in QUEUE_KINDS:
            raise
        refused = QueueRefused(error.source, error.line, error.message)
        refused.label, refused.path = error.label, error.path
        raise refused from None
