"""Formats the answer of ``whatif -o markdown``, which is a comment for a pull request."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from gangsched.documents import markdown
from gangsched.whatif.comparison import EFFECTS_HEADER, Effect
from gangsched.whatif.stranded import STRANDED_HEADER, Stranded

_MOST_ROWS = 20
"""A comment on GitHub holds 65,536 characters, and a reviewer reads far fewer."""


def comment(
    verdict: str,
    of_queues: Sequence[str],
    findings: Sequence[str],
    checks: Sequence[Sequence[str]],
    effects: Sequence[Effect],
    stranded: Sequence[Stranded],
    not_judged: Sequence[str],
) -> str:
    """Return the result of ``gangsched whatif`` as a Markdown comment for a pull request.

    The arguments are the parts of the comment:

    - ``verdict``: the headline that says whether the ``--fail-on`` checks passed, or '' if none was requested.
    - ``of_queues``: sentences about problems in the queue configuration.
    - ``findings``: sentences that sum up the result.
    - ``checks``: the rows of the table of ``--fail-on`` checks.
    - ``effects``: the jobs whose outcome the change alters.
    - ``stranded``: the jobs that could not start even if the changed cluster were empty.
    - ``not_judged``: caveats about what the simulation does not model.
    """
    parts = [markdown.bold(verdict)] if verdict else []
    parts += [markdown.bullets(of_queues)] if of_queues else []
    parts += map(markdown.text, findings)
    if checks:
        parts.append(markdown.table([("CHECK", "RESULT", "JOBS"), *checks]))
    parts += _short_table(STRANDED_HEADER, [each.row() for each in stranded])
    harm_first = sorted(effects, key=lambda each: (not each.failure, each.kind not in ("evicted", "displaced")))
    parts += _short_table(EFFECTS_HEADER, [each.row() for each in harm_first])
    if not_judged:
        sentences = [f"{rule.removesuffix('.')}." for rule in not_judged[:_MOST_ROWS]]
        parts += ["### Not judged", markdown.bullets(sentences), *_rest(len(not_judged))]
    return "\n\n".join(parts)


def _short_table(header: Sequence[str], rows: Sequence[Sequence[str]]) -> Iterator[str]:
    if rows:
        yield markdown.table([header, *rows[:_MOST_ROWS]])
        yield from _rest(len(rows))


def _rest(count: int) -> Iterator[str]:
    if count > _MOST_ROWS:
        yield f"And {count - _MOST_ROWS:,} more; `-o json` lists them all."
