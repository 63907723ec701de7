"""Gives a Dask worker the user's code as the program has it, in the same way as a local worker that does not fork.

Two things differ. The worker has another disk, so it imports the user's modules from copies. And it serves many runs,
so it forgets those modules after each.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager
from importlib import import_module
from pathlib import Path
from typing import Any

from attrs import frozen

from gangsched.config.plugin_siblings import folder_of, sources_to_send, spec_of
from gangsched.experiments.running.loaded_modules import LoadedCode, is_users_package
from gangsched.experiments.running.sent_modules import TaskPickler, is_source_module, loaded_task, package_of


@frozen
class _Needs:
    """Fails to unpickle in a worker that could not load the plugins, so that Dask moves the run to another one."""

    python: str | None
    """The version that wrote the bytecode, if any is sent."""
    modules: tuple[str, ...]

    def __reduce__(self) -> tuple[Any, ...]:
        return _checked_needs, (self.python, self.modules)


def _checked_needs(python: str | None, modules: tuple[str, ...]) -> _Needs:
    if python is not None and python != python_version():
        raise ImportError(f"your own classes and functions need {python}, but the worker has {python_version()}")
    for module in modules:
        import_module(module)
    return _Needs(python, modules)


def python_version() -> str:
    return f"{sys.implementation.name} {sys.version_info.major}.{sys.version_info.minor}"


@frozen
class RemotePlugins:
    """The plugins of one run and its other objects with code, together with the user's loaded modules.

    ``file`` is the name of their pickle among the run's files, and ``folders`` are those of the modules' copies.
    """

    file: str
    folders: tuple[str, ...]
    packages: tuple[str, ...]
    needs: _Needs

    @contextmanager
    def loaded(self, inputs: str) -> Iterator[Sequence[object]]:
        """Yield the objects. ``inputs`` is the folder that holds the run's files."""
        workers_own = _unload(self.packages)
        folders = [os.path.join(inputs, folder) for folder in self.folders]
        sys.path[:0] = folders
        try:
            (objects,) = loaded_task(Path(inputs, self.file).read_bytes())
            yield objects
        finally:
            sys.path[:] = [entry for entry in sys.path if entry not in folders]
            _unload(self.packages)
            sys.modules.update(workers_own)


def _unload(packages: Collection[str]) -> dict[str, Any]:
    """Take the packages' modules out of ``sys.modules``, and return them. Compiled ones stay: they load only once."""
    loaded = {name: module for name, module in list(sys.modules.items()) if package_of(name) in packages}
    return {name: sys.modules.pop(name) for name, module in loaded.items() if is_source_module(module)}


@frozen
class PickledPlugins:
    """What the sweep's own process makes ``RemotePlugins`` of. ``sources`` has the modules' files by their folder."""

    content: bytes
    sources: dict[Path, list[Path]]
    packages: tuple[str, ...]
    needs: _Needs


def pickled_plugins(objects: Sequence[object], code: LoadedCode) -> PickledPlugins:
    """Pickle the objects and the modules of ``code``. Raises GangschedError if one cannot be sent."""
    classes = [each if isinstance(each, type) else type(each) for each in objects]
    # A class's own module goes whole too, or its `__file__` would name the program's disk.
    homes = filter(is_users_package, map(_home_of, classes))
    task = (list(objects),)
    what = " or ".join(dict.fromkeys(map(_described, classes)))
    pickler = TaskPickler(code._replace(packages=code.packages.union(homes)), [task], what=what)
    packages = tuple(sorted(pickler.packages))
    sources: dict[Path, list[Path]] = {}
    for package in packages:
        if folder := folder_of(spec_of(package)):
            sources.setdefault(folder, []).extend(sources_to_send(folder, package))
    needs = _Needs(python_version() if pickler.sends_code else None, tuple(sorted(pickler.imported)))
    return PickledPlugins(pickler.pickled(task), sources, packages, needs)


def _described(cls: type) -> str:
    return f"a {cls.__name__}" if cls.__module__ == "builtins" else f"class {cls.__name__}"


def _home_of(plugin: type) -> str:
    """Return the package that defines the class, or '' if a function has made it."""
    return "" if "<locals>" in plugin.__qualname__ else package_of(plugin.__module__)
