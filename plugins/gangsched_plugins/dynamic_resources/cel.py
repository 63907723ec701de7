"""Device selectors: cel-python plus what Kubernetes adds to CEL. Slow to import, so import it on first use."""

from __future__ import annotations

import operator
import re
import sys
from collections.abc import Callable, Hashable, Mapping
from functools import cache, lru_cache
from typing import Any

import celpy
from attrs import frozen
from celpy.celparser import CELParseError
from celpy.celtypes import BoolType, DoubleType, IntType, ListType, MapType, StringType
from celpy.evaluation import CELEvalError, Evaluator, boolean

from gangsched_framework.claims.devices import Device
from gangsched_framework.quantity import UNIT, parse_quantity

MAX_ITERATIONS = 1000
"""Of all macros (``all``, ``exists``, ``map`` …) in one evaluation."""
_MAX_RESULTS = 100_000
_SEMVER = re.compile(r"(\d+)\.(\d+)\.(\d+)(?:-([0-9A-Za-z.-]+))?(?:\+[0-9A-Za-z.-]+)?")
_PLAIN_READ = re.compile(
    r"""\bdevice\.(?:driver\b|(?:attributes|capacity)\[["']([\w.-]+)["']\]\.\??(\w+)\b(?!\s*\())"""
)
_TEXT_OR_OPTIONAL = re.compile(
    r"""//[^\n]*|[rR]("{3}|'{3}|["']).*?\1|("{3}|'{3}|["'])(?:\\.|[^\\])*?\2|(?P<optional>[.\[])\s*\?""", re.DOTALL
)


@frozen(order=True)
class _Quantity:
    nano: int


@frozen(order=True)
class _Semver:
    """Ordered as semver.org says: a release follows its pre-releases, whose numbers precede words."""

    numbers: tuple[int, ...]
    released: bool
    pre_release: tuple[tuple[bool, int | str], ...]


def _semver(text: str, normalize: bool = False) -> _Semver:
    if normalize:  # v1.9 means 1.9.0
        text = text.removeprefix("v") + ".0" * (2 - text.count("."))
    match = _SEMVER.fullmatch(text)
    if match is None:
        raise ValueError(f"{text} is no semantic version")
    parts = match[4].split(".") if match[4] else []
    pre_release = tuple((False, int(part)) if part.isdigit() else (True, part) for part in parts)
    return _Semver(tuple(map(int, match.groups()[:3])), not parts, pre_release)


def _nano(value: Any) -> int:
    return value.nano if isinstance(value, _Quantity) else int(value) * UNIT


class _Optional(MapType):
    """The result of ``a.?b`` or ``a[?b]``. It is a map because the library selects fields only from those."""

    def __init__(self, value: Any = None) -> None:
        super().__init__()
        self.value: Any = value.value if isinstance(value, _Optional) else value

    def __getitem__(self, key: Any) -> _Optional:
        try:
            return self if self.value is None else _Optional(self.value[key])
        except LookupError:
            return _Optional()


def _without_optional_syntax(expression: str) -> str:
    """The library cannot parse ``a.?b``, so it gets ``a._optional().b``. Strings and comments stay as they are."""
    return _TEXT_OR_OPTIONAL.sub(lambda m: f"._optional(){m['optional']}" if m["optional"] else m[0], expression)


def _untyped_number(value: Any) -> Any:
    """Kubernetes compares an int with a uint or a double, which the library's own types refuse."""
    if isinstance(value, BoolType | bool) or not isinstance(value, int | float):
        return value
    return int(value) if isinstance(value, int) else float(value)


def _equal(a: Any, b: Any) -> bool:
    """Values of different types are unequal. The library raises instead."""
    if isinstance(a, _Optional) and isinstance(b, _Optional):
        return _equal(a.value, b.value)
    if isinstance(a, BoolType | bool) != isinstance(b, BoolType | bool):
        return False
    try:
        return bool(_untyped_number(a) == _untyped_number(b))
    except TypeError:
        return False


def _comparison(compare: Callable[[Any, Any], Any]) -> Callable[..., Any]:
    return boolean(lambda a, b: compare(_untyped_number(a), _untyped_number(b)))


def _substring(text: str, start: int, end: int | None = None) -> Any:
    first, last = int(start), len(text) if end is None else int(end)
    return StringType(text[first:last]) if 0 <= first <= last <= len(text) else CELEvalError("index out of range")


_FUNCTIONS: dict[str, Callable[..., Any]] = {
    "quantity": lambda text: _Quantity(parse_quantity(str(text)).nano),
    "semver": _semver,
    "isSemver": lambda text: BoolType(bool(_SEMVER.fullmatch(text))),
    "compareTo": lambda a, b: IntType((a > b) - (a < b)),
    "isGreaterThan": lambda a, b: BoolType(a > b),
    "isLessThan": lambda a, b: BoolType(a < b),
    "major": lambda version: IntType(version.numbers[0]),
    "minor": lambda version: IntType(version.numbers[1]),
    "patch": lambda version: IntType(version.numbers[2]),
    "isInteger": lambda a: BoolType(a.nano % UNIT == 0),
    "asInteger": lambda a: (
        CELEvalError("cannot convert value to integer") if a.nano % UNIT else IntType(a.nano // UNIT)
    ),
    "asApproximateFloat": lambda a: DoubleType(a.nano / UNIT),
    "sign": lambda a: IntType((a.nano > 0) - (a.nano < 0)),
    "add": lambda a, b: _Quantity(a.nano + _nano(b)),
    "sub": lambda a, b: _Quantity(a.nano - _nano(b)),
    "lowerAscii": lambda text: StringType(text.encode().lower().decode()),
    "upperAscii": lambda text: StringType(text.encode().upper().decode()),
    "trim": lambda text: StringType(text.strip()),
    "indexOf": lambda text, part: IntType(text.find(part)),
    "split": lambda text, separator: ListType(map(StringType, text.split(separator))),
    "substring": _substring,
    "replace": lambda text, old, new, limit=-1: StringType(_bounded(text.replace(old, new, limit))),
    "_optional": _Optional,
    "hasValue": lambda a: BoolType(a.value is not None),
    "value": lambda a: CELEvalError("optional.none() dereference") if a.value is None else a.value,
    "or": lambda a, other: other if a.value is None else a,
    "orValue": lambda a, default: default if a.value is None else a.value,
    "_+_": lambda a, b: _bounded(a + b),
    "_==_": _comparison(_equal),
    "_!=_": _comparison(lambda a, b: not _equal(a, b)),
    "_in_": _comparison(lambda a, items: any(_equal(a, item) for item in items)),
    "_<_": _comparison(operator.lt),
    "_<=_": _comparison(operator.le),
    "_>_": _comparison(operator.gt),
    "_>=_": _comparison(operator.ge),
}
_TYPES: Mapping[str, Callable[[Any], Any]] = {
    "string": StringType,
    "int": IntType,
    "bool": BoolType,
    "version": _semver,
}


def _bounded(total: Any) -> Any:
    """Nested ``cel.bind`` calls can double a string or a list at each level."""
    if isinstance(total, str | bytes | list) and len(total) > 10 * MAX_ITERATIONS:
        raise RuntimeError("cost limit exceeded")
    return total


class _Domains(MapType):
    """An unknown domain has no attributes, so that ``has()`` can test it."""

    def __missing__(self, key: object) -> MapType:
        return MapType()


class _Evaluator(Evaluator):
    """Adds ``cel.bind`` and the limit on iterations."""

    root: _Evaluator
    iterations = 0

    def sub_evaluator(self, ast: Any) -> Evaluator:
        nested = _Evaluator(ast, activation=self.activation)
        nested.root = self.root
        return nested

    def evaluate(self, context: Any = None) -> Any:
        self.root.iterations += 1
        if self.root.iterations > MAX_ITERATIONS:
            raise RuntimeError("cost limit exceeded")
        return super().evaluate(context)

    def macro_has_eval(self, exprlist: Any) -> BoolType:
        field = self.visit_children(exprlist)[0]
        return BoolType(not isinstance(field, CELEvalError) and _Optional(field).value is not None)

    def member_dot_arg(self, tree: Any) -> Any:
        """Returns an error as a value, so that ``false && error`` is false."""
        try:
            if tree.children[1] != "bind":
                return super().member_dot_arg(tree)
            name, value, body = tree.children[2].children
            return self.sub_evaluator(body).evaluate(
                {str(next(name.find_data("ident")).children[0]): self.visit(value)}
            )
        except CELEvalError as problem:
            return problem


@cache
def _environment() -> celpy.Environment:
    limit = sys.getrecursionlimit()
    environment = celpy.Environment()
    sys.setrecursionlimit(max(limit, sys.getrecursionlimit()))  # the library sets its own, even if that is lower
    return environment


class Selector:
    """One expression. Devices that agree in all that it reads share one evaluation."""

    def __init__(self, expression: str) -> None:
        self._expression = _without_optional_syntax(expression)
        self._program: Any = None
        self._results: dict[Hashable, bool | str] = {}
        plain = "device" not in _PLAIN_READ.sub("", expression)
        self._reads = [f"{domain}/{name}" for domain, name in _PLAIN_READ.findall(expression)] if plain else None

    def matches(self, device: Device) -> bool | str:
        """Whether the device is selected, or the text of the error."""
        names = (*device.attributes, *device.capacity) if self._reads is None else self._reads
        key = device.id[0], *((name, device.attributes.get(name), device.capacity.get(name)) for name in names)
        if key not in self._results:
            if len(self._results) >= _MAX_RESULTS:
                self._results.clear()
            self._results[key] = self._evaluate(device)
        return self._results[key]

    def _evaluate(self, device: Device) -> bool | str:
        try:
            if self._program is None:
                self._program = _environment().program(_environment().compile(self._expression), _FUNCTIONS)
            evaluator = _Evaluator(self._program.ast, self._program.new_activation())
            evaluator.root = evaluator
            result = evaluator.evaluate({"device": _as_cel(device)})
        except CELParseError as problem:
            return f"CEL compile error: invalid or unsupported syntax at {problem.line}:{problem.column}"
        except Exception as problem:  # the library lets Python's errors through for ill-typed expressions
            text = str(problem.args[0] if problem.args else type(problem).__name__)
            text = re.sub(r"no such member in mapping: '(.*)'", r"no such key: \1", text)
            return f"CEL runtime error: {text.partition(' (in ')[0].partition(' applied to ')[0][:200]}"
        return bool(result) if isinstance(result, BoolType | bool) else "CEL runtime error: the result is not a bool"


selector = lru_cache(256)(Selector)


def _as_cel(device: Device) -> MapType:
    fields = {
        "driver": StringType(device.id[0]),
        "allowMultipleAllocations": BoolType(False),  # not modelled; the reader warns of a device that sets it
        "attributes": _by_domain({name: _TYPES[kind](value) for name, (kind, value) in device.attributes.items()}),
        "capacity": _by_domain({name: _Quantity(nano) for name, nano in device.capacity.items()}),
    }
    return MapType({StringType(name): value for name, value in fields.items()})


def _by_domain(values: Mapping[str, Any]) -> MapType:
    domains: Any = _Domains()
    for qualified, value in values.items():
        domain, _, name = qualified.partition("/")
        domains.setdefault(StringType(domain), MapType())[StringType(name)] = value
    return domains  # type: ignore[no-any-return]
