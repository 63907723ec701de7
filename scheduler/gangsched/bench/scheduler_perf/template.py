"""Object templates: the fields, arithmetic and pipes of Go's text/template, without its control structures."""

from __future__ import annotations

import math
import operator
import re
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from gangsched_framework.errors import InputError

_ACTION = re.compile(r"(?:(?<!\s)\s*\{\{-\s|\{\{)(?P<body>.*?)(?:\s-\}\}\s*|\}\})", re.DOTALL)
_TOKEN = re.compile(r'"[^"]*"|[()|]|[^\s()|]+')
_NUMBER = re.compile(r"[-+]?[0-9]+(\.[0-9]*)?")

# As in upstream's getTemplateFuncs, every function computes in floats, and the Int forms truncate the result.
_FUNCTIONS: dict[str, Callable[..., float]] = {
    "AddFloat": lambda *numbers: sum(numbers),
    "AddInt": lambda *numbers: int(sum(numbers)),
    "SubtractFloat": operator.sub,
    "SubtractInt": lambda a, b: int(a - b),
    "MultiplyFloat": lambda *numbers: math.prod(numbers),
    "MultiplyInt": lambda *numbers: int(math.prod(numbers)),
    "DivideFloat": operator.truediv,
    "DivideInt": lambda a, b: int(a / b),
    "Mod": lambda a, b: math.fmod(int(a), int(b)),
}


def render(text: str, source: str, values: Mapping[str, Any], warn: Callable[[str], None]) -> str:
    """The text with every ``{{…}}`` evaluated. Raises InputError with the line of one that cannot be."""

    def replace(action: re.Match[str]) -> str:
        body = action["body"].strip()
        if body.startswith("/*"):
            return ""
        if re.fullmatch(r"\.\w+", body) and body[1:] not in values:
            warn(f"{source}: {body} is not in templateParams and stays empty in the rendered template")
            return ""
        try:
            return _printed(_pipeline(iter(_TOKEN.findall(body)), values, nested=False))
        except (ValueError, RecursionError) as error:
            line = text.count("\n", 0, action.start("body")) + 1
            raise InputError(source, line, f"{{{{{body}}}}}: {error}") from None

    return _ACTION.sub(replace, text)


def _pipeline(tokens: Iterator[str], values: Mapping[str, Any], *, nested: bool) -> Any:
    """Evaluate up to the end, or the closing parenthesis if ``nested``. A pipe feeds the next call's last argument."""
    words: list[Any] = []
    piped: list[Any] = []
    closed = False
    for token in tokens:
        if token == ")":
            closed = True
            break
        if token == "|":
            words, piped = [], [_call(words + piped)]
        else:
            words.append(_pipeline(tokens, values, nested=True) if token == "(" else _operand(token, values))
    if closed != nested:
        raise ValueError("unbalanced parentheses")
    return _call(words + piped)


def _operand(token: str, values: Mapping[str, Any]) -> Any:
    if token.startswith("."):
        if token[1:] not in values:
            raise ValueError(f"{token} is not in templateParams")
        return values[token[1:]]
    if token.startswith('"'):
        return token.strip('"')
    if _NUMBER.fullmatch(token):
        return float(token)
    if token not in _FUNCTIONS:
        raise ValueError(f"{token} is not supported; use .fields, numbers and {', '.join(_FUNCTIONS)}")
    return _FUNCTIONS[token]


def _call(words: list[Any]) -> Any:
    if not words or not callable(words[0]):
        if len(words) != 1:
            raise ValueError("expected one value, or a function and its arguments")
        return words[0]
    try:
        return words[0](*map(float, words[1:]))
    except (TypeError, ValueError, ArithmeticError):
        raise ValueError(f"cannot be computed from the arguments {' '.join(map(_printed, words[1:]))}") from None


def _printed(value: Any) -> str:
    if isinstance(value, bool):
        return str(value).lower()
    return str(int(value) if isinstance(value, float) and value.is_integer() else value)
