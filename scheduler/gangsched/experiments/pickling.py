"""Pickles the inputs of a worker that are not files, such as DataFrames and the classes of a notebook."""

from __future__ import annotations

import io
import os
import sys
from contextlib import ExitStack
from pathlib import Path
from types import CodeType, FunctionType, ModuleType
from typing import Any

import cloudpickle  # type: ignore[import-untyped]

from gangsched.extras import PACKAGES


def pickled(value: object) -> bytes:
    """``value`` with the code and the globals that it uses from a notebook, a script, or the modules beside them."""
    return _dump(_Sender, value)


def fingerprint(value: object) -> bytes:
    """Bytes for a cache key. They change with the code or data of ``value``, but not when a notebook restarts."""
    return _dump(_Fingerprinter, value)


def _dump(kind: type[_Sender], value: object) -> bytes:
    stream = io.BytesIO()
    with ExitStack() as cleanup:
        kind(stream, cleanup).dump(value)
    return stream.getvalue()


class _Sender(cloudpickle.Pickler):  # type: ignore[misc]
    """Pickles the user's own modules by value.

    By default cloudpickle sends their names, which a worker cannot import.
    """

    def __init__(self, stream: io.BytesIO, cleanup: ExitStack) -> None:
        super().__init__(stream)
        self._cleanup = cleanup

    def reducer_override(self, obj: Any) -> Any:
        module = sys.modules.get(obj.__module__) if isinstance(obj, type | FunctionType) else obj
        if isinstance(module, ModuleType) and _is_users_own(module):
            if module.__name__ not in cloudpickle.list_registry_pickle_by_value():
                cloudpickle.register_pickle_by_value(module)
                self._cleanup.callback(cloudpickle.unregister_pickle_by_value, module)
        return super().reducer_override(obj)


class _Fingerprinter(_Sender):
    """A pickler for cache keys. It omits details that vary between Python sessions. Its output is never loaded."""

    def reducer_override(self, obj: Any) -> Any:
        if isinstance(obj, CodeType):  # a notebook names each cell's file after the kernel's process
            reduce = self.dispatch_table[CodeType]
            return reduce(obj.replace(co_filename="", co_firstlineno=1))
        reduced = super().reducer_override(obj)
        if isinstance(obj, type) and reduced is not NotImplemented:
            # cloudpickle's reduce arguments include a random class id, so replace them. ``state`` has the attributes.
            _, _, *state = reduced
            return (type, (type(obj), obj.__qualname__, obj.__bases__), *state)
        return reduced

    def persistent_id(self, obj: Any) -> bytes | None:
        if type(obj) in (set, frozenset) and all(type(each) is str for each in obj):  # their order is random
            return repr((type(obj), sorted(obj))).encode()
        return None


def _is_users_own(module: ModuleType) -> bool:
    """Whether ``module`` is Python source in the working folder or beside the script, alone or in a package."""
    file = vars(module).get("__file__") or ""
    if not file.endswith(".py") or module.__name__ not in sys.modules or module.__name__.split(".")[0] in PACKAGES:
        return False
    depth = module.__name__.count(".") + file.endswith("__init__.py")
    folders = Path(os.path.abspath(file)).parents
    script = getattr(sys.modules["__main__"], "__file__", None)
    homes = [Path.cwd(), *([Path(os.path.abspath(script)).parent] if script else [])]
    return depth < len(folders) and folders[depth] in homes
