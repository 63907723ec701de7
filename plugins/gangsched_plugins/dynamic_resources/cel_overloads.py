"""The argument types that Kubernetes accepts for each CEL function. cel-python computes whatever Python can.

The API server cannot check the type of an attribute, so ``attribute.isLessThan("1.2")`` does reach the scheduler.
"""

from __future__ import annotations

from collections.abc import Sequence
from datetime import datetime, timedelta
from typing import Any

from celpy.celtypes import BoolType, UintType

from gangsched_plugins.dynamic_resources.cel_functions import OptionalValue, Quantity, Semver

_TYPES: Sequence[tuple[Any, str]] = (
    (BoolType | bool, "bool"),
    (UintType, "uint"),
    (int, "int"),
    (float, "double"),
    (str, "string"),
    (bytes, "bytes"),
    (list, "list"),
    (OptionalValue, "optional"),
    (dict, "map"),
    (datetime, "timestamp"),
    (timedelta, "duration"),
    (Quantity, "quantity"),
    (Semver, "semver"),
)
"""Subclasses come first."""
_NUMBERS = "int int, uint uint, double double"
_TIMES = "timestamp duration, duration duration"
_SIGNATURES = {
    "_+_": f"{_NUMBERS}, {_TIMES}, duration timestamp, string string, bytes bytes, list list",
    "_-_": f"{_NUMBERS}, {_TIMES}, timestamp timestamp",
    "_*_ _/_": _NUMBERS,
    "_%_": "int int, uint uint",
    "bool": "bool, string",
    "bytes": "bytes, string",
    "int": "int, uint, double, string, timestamp, duration",
    "uint double": "int, uint, double, string",
    "string": "bool, int, uint, double, string, bytes, timestamp, duration",
    "duration": "duration, string",
    "size": "string, bytes, list, map",
    "contains startsWith endsWith matches": "string string",
    "lowerAscii upperAscii trim quantity isQuantity": "string",
    "semver isSemver": "string, string bool",
    "split": "string string, string string int",
    "substring": "string int, string int int",
    "replace": "string string string, string string string int",
    "compareTo isGreaterThan isLessThan": "quantity quantity, semver semver",
    "add sub": "quantity quantity, quantity int",
}
_OVERLOADS = {name: frozenset(text.split(", ")) for names, text in _SIGNATURES.items() for name in names.split()}
OPERATORS = [name for name in _OVERLOADS if name.startswith("_")]


def type_name(value: object) -> str:
    return next((name for kind, name in _TYPES if isinstance(value, kind)), "other")


def accepts(function: str, arguments: Sequence[object]) -> bool:
    """Whether the function takes arguments of these types. A method's receiver is its first argument.

    True for a function that ``_OVERLOADS`` does not list, because it checks its arguments itself.
    """
    return function not in _OVERLOADS or " ".join(map(type_name, arguments)) in _OVERLOADS[function]
