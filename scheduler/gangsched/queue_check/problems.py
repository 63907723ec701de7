"""What the check of the queues finds."""

from __future__ import annotations

from typing import Any, Literal

from attrs import asdict, field, frozen

from gangsched_framework.errors import on_one_line

ProblemKind = Literal["refused", "unusable", "immutable", "doubt"]


@frozen
class Problem:
    """``object`` is ``Kind/name`` or ``Kind/namespace/name``. ``message`` is a sentence without its full stop."""

    kind: ProblemKind
    object: str
    message: str = field(converter=on_one_line)


@frozen
class QueueCheck:
    """The problems that a change introduces. ``failures`` fail a check, and ``doubts`` fail nothing."""

    failures: tuple[Problem, ...] = ()
    doubts: tuple[Problem, ...] = ()

    @property
    def problems(self) -> tuple[Problem, ...]:
        return (*self.failures, *self.doubts)

    def lines(self, most: int = 5) -> list[str]:
        """Sentences to show beside a verdict: at most ``most`` failures, and then at most as many doubts."""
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
    """The problem of the object with this key, in a sentence whose subject is that object."""
    return Problem(kind, label_of(key), f"{title_of(key)} {predicate}")


def refusal(key: str, reason: str) -> Problem:
    return problem("refused", key, f"would be refused: {reason}")


def label_of(key: str) -> str:
    """The key without the namespace that a cluster-scoped object has in it."""
    kind, _, name = key.split("/", 2)
    return key if kind == "LocalQueue" else f"{kind}/{name}"


def title_of(key: str) -> str:
    """``ClusterQueue finance``, or ``LocalQueue team/main``."""
    return label_of(key).replace("/", " ", 1)
