"""Device selectors: cel-python plus what Kubernetes adds to CEL. Slow to import, so import it on first use."""

from __future__ import annotations

import re
import sys
from collections.abc import Callable, Hashable, Mapping, Sequence
from functools import cache, lru_cache
from typing import Any, cast

import celpy
from celpy.celparser import CELParseError
from celpy.celtypes import BoolType, IntType, ListType, MapType, StringType
from celpy.evaluation import CELEvalError, Evaluator, base_functions

from gangsched_framework.claims.devices import Attribute, Device
from gangsched_plugins.dynamic_resources.cel_functions import FUNCTIONS, OptionalValue, Quantity, converted, semver
from gangsched_plugins.dynamic_resources.cel_overloads import OPERATORS, accepts, type_name

MAX_ITERATIONS = 1000
"""The limit on the iterations of all macros (``all``, ``exists``, ``map`` …) in one evaluation."""
_MAX_RESULTS = 100_000
_PLAIN_READ = re.compile(
    r"""\bdevice\.(?:driver\b|(?:attributes|capacity)\[["']([\w.-]+)["']\]\.\??(\w+)\b(?!\s*\())"""
)
_TEXT_OR_OPTIONAL = re.compile(
    r"""//[^\n]*|[rR]("{3}|'{3}|["']).*?\1|(?P<quote>"{3}|'{3}|["'])(?:\\.|[^\\])*?\2|(?P<optional>[.\[])\s*\?"""
    r"|,\s*(?P<closing>[\]}])",
    re.DOTALL,
)
_MISREAD = {r"\?": "?", r"\`": "`", r"\X": r"\x", "\n": r"\n"}
"""Parts of a string that the library reads wrongly, and another way to write each."""


_TYPES: Mapping[str, Callable[[Any], Any]] = {
    "string": StringType,
    "int": IntType,
    "bool": BoolType,
    "version": semver,
}


def _without_optional_syntax(expression: str) -> str:
    """The library cannot parse ``a.?b``, so it gets ``a._optional().b``. A trailing comma is dropped too.

    Strings keep their value, and comments stay as they are.
    """

    def rewritten(match: re.Match[str]) -> str:
        if match["quote"]:
            return re.sub(r"\\.|\n", lambda part: _MISREAD.get(part[0], part[0]), match[0])
        return f"._optional(){match['optional']}" if match["optional"] else match["closing"] or match[0]

    return _TEXT_OR_OPTIONAL.sub(rewritten, expression)


def _refusal(function: str, arguments: Sequence[Any]) -> CELEvalError | None:
    if errors := [each for each in arguments if isinstance(each, CELEvalError)]:
        return errors[0]
    if accepts(function, arguments):
        return None
    return CELEvalError(f"no such overload: {function}({', '.join(map(type_name, arguments))})")


def _checked(name: str) -> Callable[..., Any]:
    operator: Any = FUNCTIONS.get(name) or base_functions[name]
    return lambda *operands: operator(*operands) if (refusal := _refusal(name, operands)) is None else refusal


_FUNCTIONS = FUNCTIONS | {name: _checked(name) for name in OPERATORS}


class _Domains(MapType):
    """A map in which an unknown domain is present but empty, so that ``has()`` can test its attributes."""

    def __missing__(self, key: object) -> MapType:
        return MapType()


class _Evaluator(Evaluator):
    """Adds ``cel.bind`` and the limit on iterations, and corrects the macros that differ from cel-go."""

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

    def macro_has_eval(self, exprlist: Any) -> Any:
        selection = exprlist
        while len(selection.children) == 1:
            selection = selection.children[0]
        if isinstance(holder := self.visit(selection.children[0]), CELEvalError):  # only the last field may be absent
            return holder
        field: Any = self.visit_children(exprlist)[0]
        if isinstance(field, CELEvalError):
            return BoolType(False)
        return BoolType(bool(field.held) if isinstance(holder, OptionalValue) else True)

    def mapinits(self, tree: Any) -> Any:
        """Build a map literal. Return an entry's error, which the library would store in the map."""
        parts = self.visit_children(tree)
        if errors := [part for part in parts if isinstance(part, CELEvalError)]:
            return errors[0]
        return MapType(list(zip(parts[::2], parts[1::2], strict=True)))

    def member_dot_arg(self, tree: Any) -> Any:
        """Returns an error as a value, so that ``false && error`` is false."""
        try:
            target, method = tree.children[:2]
            match method, tree.children[2].children if len(tree.children) > 2 else []:
                case "bind", [name, value, body]:
                    return self._with(name, self.visit(value), body)
                case "map", [name, body]:
                    return ListType(self._with(name, item, body) for item in self._items(target))
                case "map", [name, condition, body]:
                    return ListType(self._with(name, item, body) for item in self._kept(target, name, condition))
                case "filter", [name, condition]:
                    return ListType(self._kept(target, name, condition))
                case "exists_one", [name, condition]:
                    return BoolType(len(self._kept(target, name, condition)) == 1)
                case "all" | "exists", [name, condition]:
                    return self._any_is(method == "exists", target, name, condition)
                case "or" | "orValue", [fallback]:  # the fallback is evaluated only if it is needed
                    if not isinstance(first := self.visit(target), OptionalValue):
                        return first if isinstance(first, CELEvalError) else CELEvalError("no such overload")
                    return self.visit(fallback) if not first.held else first if method == "or" else first.held[0]
                case _ if method not in _FUNCTIONS and method not in base_functions:  # the library has extra macros
                    return CELEvalError(f"undeclared reference to '{method}'")
            return super().member_dot_arg(tree)
        except CELEvalError as problem:
            return problem
        except TypeError:
            return CELEvalError("no such overload")

    def _items(self, target: Any) -> list[Any]:
        if isinstance(items := self.visit(target), CELEvalError):
            raise items
        if type_name(items) not in ("list", "map"):
            raise CELEvalError(f"no such overload: a macro over a value of type {type_name(items)}")
        return list(cast("Any", items))

    def _holds(self, name: Any, item: Any, condition: Any) -> bool:
        if type_name(result := self._with(name, item, condition)) != "bool":
            raise CELEvalError("no such overload: a macro's condition is not a bool")
        return bool(result)

    def _kept(self, target: Any, name: Any, condition: Any) -> list[Any]:
        return [item for item in self._items(target) if self._holds(name, item, condition)]

    def _any_is(self, deciding: bool, target: Any, name: Any, condition: Any) -> Any:
        """Evaluate ``exists`` or ``all``. If one item decides the result, the errors of other items are ignored."""
        errors = []
        for item in self._items(target):
            try:
                if self._holds(name, item, condition) == deciding:
                    return BoolType(deciding)
            except CELEvalError as problem:
                errors.append(problem)
        return errors[0] if errors else BoolType(not deciding)

    def _with(self, name: Any, value: Any, body: Any) -> Any:
        return self.sub_evaluator(body).evaluate({str(next(name.find_data("ident")).children[0]): value})

    def function_eval(self, name_token: Any, exprlist: Any = None) -> Any:
        """Handle conversions here: their names also name types, so the function table cannot override them."""
        arguments = exprlist if exprlist is None or isinstance(exprlist, CELEvalError) else list(exprlist)
        if isinstance(arguments, list) and not any(isinstance(each, CELEvalError) for each in arguments):
            if (refusal := _refusal(str(name_token), arguments)) is not None:
                return refusal
            if len(arguments) == 1 and (result := converted(str(name_token), arguments[0])) is not None:
                return result
        return super().function_eval(name_token, cast("Any", arguments))

    def method_eval(self, object: Any, method_ident: Any, exprlist: Any = None) -> Any:  # noqa: A002
        if isinstance(exprlist, CELEvalError):
            return exprlist
        arguments = list(exprlist or ())
        refusal = _refusal(str(method_ident), [object, *arguments])
        return super().method_eval(object, method_ident, arguments) if refusal is None else refusal


@cache
def _environment() -> celpy.Environment:
    limit = sys.getrecursionlimit()
    environment = celpy.Environment()
    sys.setrecursionlimit(max(limit, sys.getrecursionlimit()))  # the library sets its own, even if that is lower
    return environment


class Selector:
    """One CEL expression. Devices with equal values for everything that it reads share one evaluation."""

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
            text = re.sub(r"^undeclared reference to '\w+'", r"\g<0>, which is misspelt or not supported", text)
            return f"CEL runtime error: {text.partition(' (in ')[0].partition(' applied to ')[0][:200]}"
        return bool(result) if isinstance(result, BoolType | bool) else "CEL runtime error: the result is not a bool"


selector = lru_cache(256)(Selector)


def _as_cel(device: Device) -> MapType:
    fields = {
        "driver": StringType(device.id[0]),
        "allowMultipleAllocations": BoolType(False),  # not modelled; the reader warns of a device that sets it
        "attributes": _by_domain({name: _attribute(each) for name, each in device.attributes.items()}),
        "capacity": _by_domain({name: Quantity(nano) for name, nano in device.capacity.items()}),
    }
    return MapType({StringType(name): value for name, value in fields.items()})


def _attribute(attribute: Attribute) -> Any:
    kind, value = attribute
    convert = _TYPES[kind]
    return ListType(map(convert, value)) if isinstance(value, tuple) else convert(value)


def _by_domain(values: Mapping[str, Any]) -> MapType:
    domains: Any = _Domains()
    for qualified, value in values.items():
        domain, _, name = qualified.partition("/")
        domains.setdefault(StringType(domain), MapType())[StringType(name)] = value
    return domains  # type: ignore[no-any-return]
