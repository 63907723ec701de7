"""Writes Markdown for a comment on a pull request.

All text passes through ``text``, so that a name from the user's input never becomes markup.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence

from gangsched_framework.errors import on_one_line

_MARKUP = re.compile(
    r"""[\\`*\[\]|~$&]
    | <(?![= ])                                 # a tag or a link, but not the <= of a goal
    | (?<![^\W_])_ | _(?![^\W_])                # inside a word, as in queued_p90, it is no emphasis
    | ^[#>+=-] | (?<=^\d)[.)](?=\ ) | (?<=^\d\d)[.)](?=\ )  # a heading, a quote or a list
    """,
    re.VERBOSE,
)
_LINKED_BY_HOSTS = re.compile(r"(@|[#!](?=\d)|:(?=//|[\w+-]+:)|\bwww(?=\.)|\bGH(?=-\d))", re.IGNORECASE)
"""GitHub and GitLab notify an @name, and link a #1 or an address, even after a backslash."""
_ZERO_WIDTH_SPACE = "&#8203;"


def text(plain: str) -> str:
    """Return ``plain`` as one line of Markdown, escaped so that no character of it is rendered as markup."""
    escaped = _MARKUP.sub(lambda mark: "\\" + mark[0], on_one_line(plain).strip())
    return _LINKED_BY_HOSTS.sub(lambda start: start[0] + _ZERO_WIDTH_SPACE, escaped)


def bold(plain: str) -> str:
    return f"**{text(plain)}**"


def bullets(items: Iterable[str]) -> str:
    return "\n".join(f"- {text(item)}" for item in items)


def table(rows: Sequence[Sequence[str]], right: Sequence[int] = ()) -> str:
    """Return the rows as a Markdown table.

    The first row is the header. ``right`` lists the columns that are aligned right.
    """
    header, *body = (["" if not cell else text(cell) for cell in row] for row in rows)
    rule = ["--:" if column in right else "---" for column in range(len(header))]
    return "\n".join(f"| {' | '.join(row)} |" for row in (header, rule, *body))
