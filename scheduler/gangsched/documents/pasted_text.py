"""Names what breaks YAML that was pasted from a web page or a chat. The parser's own message hides the cause."""

from __future__ import annotations

import re

from gangsched_framework.errors import InputError

NO_BREAK_SPACES = ("\u00a0", "\u2007", "\u202f")
NO_BREAK = "this line has a no-break space (U+00A0) where YAML needs a space; replace it with an ordinary one"

_FAULTS = (
    (re.compile(r" *```|~~~"), "this line is a Markdown code fence; remove it and keep the YAML between the fences"),
    (re.compile(r"[ -]*\t\s*[^\s#]"), "this line is indented with a tab; YAML allows only spaces"),
    (re.compile(rf"[ -]*(?:[\w./-]+:)?[{''.join(NO_BREAK_SPACES)}]"), NO_BREAK),
)


def pasting_fault(text: str, source: str, line: int | None) -> InputError | None:
    """The error for a pasting fault on the ``line`` of a syntax error or on the line before it, or None.

    The parser often notices a fault one line late.
    """
    lines = text.split("\n", line or 0)[: line or 0]
    for number in range(len(lines), max(0, len(lines) - 2), -1):
        for pattern, message in _FAULTS:
            if pattern.match(lines[number - 1]):
                return InputError(source, number, message)
    return None
