"""Gives a worker that does not fork the user's own code, with the globals that the program has set in it.

A worker that imported a module itself would run with other globals, and nothing would show it. So a function or a class
that is not installed is sent by value. A module that the code imports, or holds, is sent whole.
"""

from __future__ import annotations

import ast
import dis
import io
import os
import pickle
import sys
import threading
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, suppress
from functools import cache
from importlib import import_module
from importlib.machinery import ModuleSpec
from importlib.util import find_spec, module_from_spec, spec_from_file_location
from itertools import count
from pathlib import Path
from types import CodeType, FunctionType, ModuleType
from typing import Any, TypeGuard

from gangsched.config.edited_modules import warn_if_edited
from gangsched.config.plugin_code import names_in
from gangsched.experiments.running.deferred import DeferredPickler
from gangsched.experiments.running.loaded_modules import LoadedCode, is_users_package
from gangsched_framework.errors import GangschedError

_OF_THE_IMPORT = ("__builtins__", "__loader__", "__spec__", "__path__", "__file__")
_LOCKS = {threading.Lock: threading.Lock, type(threading.RLock()): threading.RLock}
_FIX = "create connections and open files inside a method, not in a global or an attribute"

type _Globals = dict[str, Any]


class TaskPickler:
    """Pickles the arguments of tasks, together with the modules that they need.

    The constructor raises GangschedError if any task cannot be sent, so that no run is wasted. The error calls the
    arguments ``what``.
    """

    def __init__(self, code: LoadedCode, tasks: Sequence[tuple[Any, ...]], what: str = "a plugin or an input") -> None:
        self._what = what
        self._is_users = cache(is_users_package)
        self._globals: dict[ModuleType, _Globals] = {}
        """The modules that are sent whole, each with those of its globals that can be pickled."""
        self._unsent: dict[tuple[str, str], str] = {}
        """Why each other global cannot be, by the names of the module and of the global."""
        arguments = [each for task in tasks for each in task if not isinstance(each, bytes)]
        packages: set[str] = set()
        missing = set(code.packages)
        while True:  # a module that is added may import further ones
            self._add(missing)
            packages |= missing
            _, sender = self._dump(arguments)
            missing = sender.packages - packages
            if not missing:
                break
        self._refuse_unsent(used=sender.names | code.names)
        self.packages = packages
        """The user's packages whose loaded modules are sent whole."""
        self.imported = sender.imported
        """The modules that the worker must have itself."""
        self.sends_code = sender.sends_code

    def pickled(self, task: tuple[Any, ...]) -> bytes:
        """Return the task in the form that ``call_pickled`` takes."""
        content, _ = self._dump(task)
        return content

    def _add(self, packages: set[str]) -> None:
        loaded: list[object] = [module for name, module in list(sys.modules.items()) if package_of(name) in packages]
        modules = [module for module in loaded if is_source_module(module)]
        self._globals |= {module: {} for module in modules}
        for module in modules:
            if file := vars(module).get("__file__"):
                warn_if_edited(module.__name__, Path(file))
            own = {name: value for name, value in vars(module).items() if name not in _OF_THE_IMPORT}
            if self._problem_of(own):  # it may be a mere leftover, such as the reader of a CSV file
                for name, value in list(own.items()):
                    if problem := self._problem_of(value):
                        self._unsent[module.__name__, name] = problem
                        del own[name]
            self._globals[module] = own

    def _problem_of(self, value: object) -> str:
        """Return why the value cannot be pickled, or ''. The globals of a module that it holds do not count."""
        without_globals: dict[ModuleType, _Globals] = {module: {} for module in self._globals}
        try:
            with ExitStack() as cleanup:
                _Sender(io.BytesIO(), cleanup, without_globals, self._is_users).dump(value)
        except Exception as problem:  # an object's own __reduce__ may raise anything
            return str(problem) or type(problem).__name__
        return ""

    def _refuse_unsent(self, used: set[str]) -> None:
        for (module, name), problem in self._unsent.items():
            if name in used:
                raise GangschedError(f"gangsched cannot send {module}.{name} to a worker ({problem}); {_FIX}")

    def _dump(self, value: object) -> tuple[bytes, _Sender]:
        stream = io.BytesIO()
        files = {module: vars(module).get("__file__") for module in self._globals}
        with ExitStack() as cleanup:
            sender = _Sender(stream, cleanup, self._globals, self._is_users)
            try:
                sender.dump((files, value))
            except Exception as problem:  # as above
                raise GangschedError(f"gangsched cannot send {self._what} to a worker ({problem}); {_FIX}") from problem
        return stream.getvalue(), sender


def call_pickled[Result](function: Callable[..., Result], task: bytes) -> Result:
    """Load the modules and the arguments of a task in a worker, and call the function with the arguments.

    ``multiprocessing`` must not load them itself: ``Process.start`` hangs if a worker fails in the middle of its task.
    """
    return function(*loaded_task(task))


def loaded_task(task: bytes) -> tuple[Any, ...]:
    """Load the modules of a task, and return its arguments."""
    files, arguments = pickle.loads(task)
    for module, original in files.items():  # only now, as each function that loads sets the globals it uses again
        _move_paths(module, original)
    return tuple(arguments)


class _Sender(DeferredPickler):
    """Sends the modules of ``whole`` with those globals, and any other code of the user by value.

    It notes in ``packages`` the user's modules that the code imports or holds, and in ``names`` what the code uses.
    ``imported`` gets the modules of all that it sends by name.
    """

    def __init__(
        self,
        stream: io.BytesIO,
        cleanup: ExitStack,
        whole: Mapping[ModuleType, _Globals],
        is_users: Callable[[str], bool],
    ) -> None:
        super().__init__(stream, cleanup)
        self._whole, self._is_users = whole, is_users
        self.packages: set[str] = set()
        self.names: set[str] = set()
        self.imported: set[str] = set()
        self.sends_code = False
        for module in whole:
            self.send_by_value(module)
            # Its functions must share the module's own globals, of which cloudpickle would give them a copy.
            self.globals_ref[id(vars(module))] = _GlobalsOf(module)

    def reducer_override(self, obj: Any) -> Any:
        if isinstance(obj, ModuleType):
            return self._reduce_module(obj)
        if type(obj) in _LOCKS:
            return _LOCKS[type(obj)], ()
        if type(obj) is count:  # only its text tells where it stands without advancing it
            start_and_step = repr(obj).removeprefix("count(").removesuffix(")")
            return count, tuple(ast.literal_eval(f"[{start_and_step}]"))
        if isinstance(obj, io.IOBase) and obj.closed:  # as `with open(…) as file` leaves it
            return _closed_file, ()
        if isinstance(obj, io.TextIOWrapper) and getattr(obj, "mode", "") == "a" and os.path.isfile(obj.name):
            return _reopened_log, (os.path.abspath(obj.name), obj.encoding)
        if isinstance(obj, type | FunctionType):
            module = sys.modules.get(obj.__module__)
            if module is not None and self._is_users(package_of(module.__name__)) and is_source_module(module):
                self.send_by_value(module)
        reduced = super().reducer_override(obj)
        if isinstance(obj, FunctionType) and reduced is not NotImplemented:  # it is sent by value
            self.names.update(names_in(obj.__code__))
            self.packages.update(filter(self._is_users, _imported_packages(obj.__code__, obj.__module__ or "")))
            self.sends_code = True
        elif isinstance(obj, type | FunctionType) and reduced is NotImplemented and obj.__module__ in sys.modules:
            self.imported.add(obj.__module__)
        return reduced

    def _reduce_module(self, module: ModuleType) -> Any:
        if module in self._whole:
            path = vars(module).get("__path__")
            file = vars(module).get("__file__")
            arguments = module.__name__, file, None if path is None else list(path)
            return _module_to_fill, arguments, self._whole[module], None, None, _fill
        if sys.modules.get(module.__name__) is not module:
            return super().reducer_override(module)
        if self._is_users(package_of(module.__name__)):
            self.packages.add(package_of(module.__name__))
        else:
            self.imported.add(module.__name__)
        return import_module, (module.__name__,)


class _GlobalsOf:
    """Unpickles as the very dict of the module's globals."""

    def __init__(self, module: ModuleType) -> None:
        self._module = module

    def __reduce__(self) -> tuple[Any, ...]:
        return vars, (self._module,)


def package_of(module: str) -> str:
    return module.partition(".")[0]


def is_source_module(module: object) -> TypeGuard[ModuleType]:
    """Whether it is a module that is not compiled. A namespace package has no file."""
    if not isinstance(module, ModuleType):
        return False
    file = vars(module).get("__file__")
    return "__path__" in vars(module) if file is None else file.endswith(".py")


def _imported_packages(code: CodeType, module: str) -> Iterator[str]:
    """Yield the top-level name of each module that a function of ``module`` may import when it runs."""
    steps = [step for step in dis.get_instructions(code) if step.opname != "EXTENDED_ARG"]
    for level, step in zip(steps, steps[2:], strict=False):
        if step.opname == "IMPORT_NAME":
            yield package_of(module if level.argval else step.argval)
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _imported_packages(constant, module)
        elif isinstance(constant, str) and "import_module" in code.co_names:
            yield package_of(constant)


def _module_to_fill(name: str, file: str | None, path: list[str] | None) -> ModuleType:
    """Return the worker's module of this name, whose globals the pickle then replaces.

    An empty module would do for most. But the import also sets up logs and libraries, and makes the objects that are
    pickled by their names, such as a ``NewType``.
    """
    with suppress(Exception):  # its file may have been edited, or may not run a second time
        import_module(name)
    if name not in sys.modules:
        sys.modules[name] = module_from_spec(_spec_in_worker(name, file, path))
        parent, _, child = name.rpartition(".")
        if parent in sys.modules:
            setattr(sys.modules[parent], child, sys.modules[name])
    return sys.modules[name]


def _spec_in_worker(name: str, file: str | None, path: list[str] | None) -> ModuleSpec:
    """Return where the worker finds the module, which on Dask is a copy, or else where the program found it."""
    with suppress(Exception):  # this imports its package, which may fail too
        if found := find_spec(name):
            return found
    spec = (file and spec_from_file_location(name, file)) or ModuleSpec(name, None)
    spec.submodule_search_locations = path
    return spec


def _fill(module: ModuleType, values: _Globals) -> None:
    vars(module).update(values)


def _move_paths(module: ModuleType, original: str | None) -> None:
    """In a copy of the module, move ``__file__`` and each path beside it to the copy, if that has it."""
    copy = getattr(module.__spec__, "origin", None)
    if original is None or copy is None or copy == original:
        return
    depth = module.__name__.count(".") + original.endswith("__init__.py")
    folder, copied_folder = Path(original).parents[depth], Path(copy).parents[depth]
    for name, value in list(vars(module).items()):
        if isinstance(value, str | Path) and Path(value).is_relative_to(folder):
            moved = copied_folder / Path(value).relative_to(folder)
            if os.path.exists(moved):
                vars(module)[name] = type(value)(moved)


def _closed_file() -> io.StringIO:
    file = io.StringIO()
    file.close()
    return file


def _reopened_log(path: str, encoding: str) -> Any:
    if not os.path.isdir(os.path.dirname(path)):  # a Dask worker has another disk
        path = os.path.basename(path)
    return open(path, "a", buffering=1, encoding=encoding)  # by line, because a worker ends without flushing
