"""What the check of the queues finds."""

from __future__ import annotations

from typing import Any, Literal

from attrs import asdict, field, frozen

from gangsched_framework.errors import on_one_line

ProblemKind = Literal["refused", "unusable", "immutable", "doubt"]


@frozen
class Problem:
    """Describes one problem that was found in a Kueue object or a Volcano Queue.

    ``object`` names the object, as ``Kind/name`` or ``Kind/namespace/name``. ``message`` is a sentence for the user,
    without the final full stop.
    """

    kind: ProblemKind
    object: str
    message: str = field(converter=on_one_line)


@frozen
class QueueCheck:
    """Holds the problems that a change to Kueue's or Volcano's queues introduces.

    Any problem in ``failures`` makes the check of the change fail. The problems in ``doubts`` are only warnings.
    """

    failures: tuple[Problem, ...] = ()
    doubts: tuple[Problem, ...] = ()

    @property
    def problems(self) -> tuple[Problem, ...]:
        return (*self.failures, *self.doubts)

    def lines(self, most: int = 5) -> list[str]:
        """Return the problems as sentences for the user: first the failures, then the warnings (``doubts``).

        Each of the two parts has at most ``most`` sentences. If a part has more problems, its last sentence counts the
        omitted problems.
        """
        lines = []
        for problems, prefix, noun in ((self.failures, "", "failures"), (self.doubts, "Doubt: ", "doubts")):
            shown = problems if len(problems) <= most else problems[: most - 1]
            lines += [f"{prefix}{each.message}" + ("" if each.message.endswith("?") else ".") for each in shown]
            if rest := len(problems) - len(shown):
                lines.append(f"The queues have {rest:,} more {noun}; -o json lists them all.")
        return lines

    def document(self) -> dict[str, Any]:
        return {"failures": list(map(asdict, self.failures)), "doubts": list(map(asdict, self.doubts))}


def problem(kind: ProblemKind, key: str, predicate: str) -> Problem:
    """Return a ``Problem`` about the object with this key.

    The message is the object's kind and name followed by ``predicate``, as in ``ClusterQueue finance has no
    resourceGroups``.
    """
    return Problem(kind, label_of(key), f"{title_of(key)} {predicate}")


def refusal(key: str, reason: str) -> Problem:
    return problem("refused", key, f"would be refused: {reason}")


def label_of(key: str) -> str:
    """Shorten the key ``Kind/namespace/name`` to ``Kind/name``, unless the object is a LocalQueue.

    A LocalQueue keeps its whole key, because it is the only kind of queue object that belongs to a namespace.
    """
    kind, _, name = key.split("/", 2)
    return key if kind == "LocalQueue" else f"{kind}/{name}"


def title_of(key: str) -> str:
    """Return the object's kind and name for a message, as in ``ClusterQueue finance`` or ``LocalQueue team/main``."""
    return label_of(key).replace("/", " ", 1)
