"""Extends cloudpickle to what Python evaluates late: annotations, type parameters, aliases and lazy imports.

Any of them may name a type that only a type checker imports. cloudpickle evaluates some, and sends others by a name
that a worker lacks.
"""

import io
import sys
from annotationlib import Format, ForwardRef, call_evaluate_function, get_annotations
from contextlib import ExitStack, suppress
from functools import cache
from importlib import import_module
from types import FunctionType, LazyImportType
from typing import Any, ParamSpec, TypeAliasType, TypeVar, TypeVarTuple

import cloudpickle  # type: ignore[import-untyped]

from gangsched.config.plugin_code import names_in


def dumps(value: object) -> bytes:
    """Like ``cloudpickle.dumps``."""
    stream = io.BytesIO()
    with ExitStack() as cleanup:
        DeferredPickler(stream, cleanup).dump(value)
    return stream.getvalue()


class DeferredPickler(cloudpickle.Pickler):  # type: ignore[misc]
    """A pickler that changes some of the user's objects while it runs. ``cleanup`` restores them."""

    def __init__(self, stream: io.BytesIO, cleanup: ExitStack) -> None:
        super().__init__(stream)
        self.cleanup = cleanup
        self._begun_aliases: set[TypeAliasType] = set()

    def reducer_override(self, obj: Any) -> Any:
        kind = type(obj)
        if kind is LazyImportType:
            return _itself, (obj.resolve(),)
        if kind is ForwardRef:  # as the type of a dataclass's field, it holds all globals of its module
            return ForwardRef, (obj.__forward_arg__,)
        if kind in (ParamSpec, TypeVarTuple) or (kind is TypeVar and not _has_readable_bounds(obj)):
            return kind, (obj.__name__,)
        if kind is TypeAliasType and not _can_be_imported(obj):
            return self._reduce_alias(obj)
        if kind is sentinel and not _can_be_imported(obj):
            return _one_sentinel, (obj.__module__, obj.__name__)
        if kind is FunctionType and not _can_be_imported(obj):
            _run_lazy_imports(obj)
            self._make_annotations_readable(obj)
        return super().reducer_override(obj)

    def _reduce_alias(self, alias: TypeAliasType) -> tuple[Any, ...]:
        if alias in self._begun_aliases:  # it names itself, which a pickle cannot rebuild
            return ForwardRef, (alias.__name__,)
        self._begun_aliases.add(alias)
        value = call_evaluate_function(alias.evaluate_value, Format.FORWARDREF)
        return TypeAliasType, (alias.__name__, value)

    def _make_annotations_readable(self, function: FunctionType) -> None:
        """Turn the annotations into text for this pickle, if evaluating them fails."""
        try:
            get_annotations(function)
        except Exception:  # an annotation is any expression
            as_text = get_annotations(function, format=Format.STRING)
            self.cleanup.callback(setattr, function, "__annotate__", function.__annotate__)
            function.__annotations__ = as_text


def _run_lazy_imports(function: FunctionType) -> None:
    """Run the lazy imports that the function uses, since cloudpickle sends only the submodules that are loaded."""
    names = set(names_in(function.__code__))
    for module in sorted(sys.lazy_modules):
        if "." in module and names.issuperset(module.split(".")):
            with suppress(ImportError):  # `lazy from a import b` lists a.b, which need not be a module
                import_module(module)
    for name in sorted(names):
        value = function.__globals__.get(name)
        if isinstance(value, LazyImportType):
            function.__globals__[name] = value.resolve()


def _has_readable_bounds(parameter: TypeVar) -> bool:
    try:
        _ = parameter.__bound__, parameter.__constraints__
    except Exception:  # a bound is any expression
        return False
    return True


def _can_be_imported(obj: Any) -> bool:
    """Whether a worker finds ``obj`` at the top of a module that is sent by its name."""
    module = obj.__module__
    if module == "__main__" or module in cloudpickle.list_registry_pickle_by_value():
        return False
    return getattr(sys.modules.get(module), obj.__name__, None) is obj


def _itself(value: object) -> object:
    return value


@cache
def _one_sentinel(_module: str, name: str) -> object:
    """Return the same sentinel for all pickles of a run, since code compares it by identity."""
    return sentinel(name)
