"""The check for credentials that every key and text passes on its way into a dump, a recording or a builder link.

It runs over what the other filters have kept, so that no rule which keeps a field whole can let a login through.
"""

from __future__ import annotations

import re
from typing import Any

from attrs import frozen

from gangsched.filters.secrets import reveals_credentials

_TEXT_IN_CEL = re.compile(r"""(?P<opening>["'])(?P<text>(?:\\.|[^\\])*?)(?P=opening)|(?P<comment>//.*)""")


@frozen
class Exempt:
    """A value that the user has asked for with ``--keep``, or a message whose credentials are cut out already."""

    value: Any


class LastCheck:
    """Replaces each text that reveals a credential with a numbered placeholder, such as ``dropped-1``.

    The field itself stays, because a scheduler may read it. Within one file, equal texts get equal numbers, so a
    selector still matches the same labels or devices. The placeholder is valid as a name, a label and an image.

    The names of the fields that lose their text are added to ``dropped``.
    """

    def __init__(self, dropped: set[str]) -> None:
        self._dropped = dropped
        self._placeholders: dict[str, str] = {}

    def checked(self, value: Any, field: str = "") -> Any:
        """Return a copy of the value without credentials. ``field`` is the name of the field that holds it."""
        if isinstance(value, str):
            return self._text(value, field)
        if field == "cel" and isinstance(value, dict) and _is_device_selector(value):
            return {"expression": self._expression(value["expression"])}
        if isinstance(value, dict):
            names = [self._text(name, field) for name in value]
            return {name: self.checked(each, name) for name, each in zip(names, value.values(), strict=True)}
        if isinstance(value, list):
            return [self.checked(each, field) for each in value]
        return value.value if isinstance(value, Exempt) else value

    def _text(self, text: str, field: str) -> str:
        if not reveals_credentials(text):
            return text
        if field:
            self._dropped.add(field)
        return self._placeholders.setdefault(text, f"dropped-{len(self._placeholders) + 1}")

    def _expression(self, expression: str) -> str:
        """Check the strings and comments of a device selector one by one, so that its CEL still compiles."""

        def checked_part(part: re.Match[str]) -> str:
            if part["comment"]:
                return "" if reveals_credentials(part["comment"]) else part["comment"]
            return part["opening"] + self._text(part["text"], "expression") + part["opening"]

        return _TEXT_IN_CEL.sub(checked_part, expression)


def _is_device_selector(cel: dict[str, Any]) -> bool:
    expression = cel.get("expression")
    return len(cel) == 1 and isinstance(expression, str) and "device." in expression
