"""Finds the code that a plugin uses and that may be edited between two sweeps: all but installed libraries.

It reads bytecode, because a notebook's class has no source.
"""

from __future__ import annotations

import dis
import sys
import sysconfig
from importlib.util import find_spec
from pathlib import Path
from types import CodeType

from gangsched.extras import PACKAGES

_INSTALLED = {"site-packages", "dist-packages"}
_LOADERS = ("importlib", "inspect", "pkgutil", "pydoc", "runpy")
"""Modules that reach code which no import statement names."""
LOADING_BUILTINS = ("__import__", "eval", "exec")
"""The built-in functions that do so."""
_KNOWN_USES_OF_NAMES = (
    *("LOAD_GLOBAL", "LOAD_NAME", "LOAD_FROM_DICT_OR_GLOBALS", "LOAD_ATTR", "LOAD_METHOD", "LOAD_SUPER_ATTR"),
    *("IMPORT_NAME", "IMPORT_FROM", "STORE_GLOBAL", "STORE_NAME", "STORE_ATTR"),
    *("DELETE_GLOBAL", "DELETE_NAME", "DELETE_ATTR"),
)
"""The opcodes of Python 3.11 to 3.15 that take a name. Any other might load code, so its runs are not cached."""


def imports_in(code: CodeType) -> list[str]:
    """The modules that ``code`` imports as it runs. A relative import keeps its dots."""
    steps = [step for step in dis.get_instructions(code) if step.opname != "EXTENDED_ARG"]
    # An import loads its level two steps before its name. In doubt it counts as relative, which no library is.
    levels = (step.argval if isinstance(step.argval, int) else 1 for step in steps)
    pairs = zip(levels, steps[2:], strict=False)
    return ["." * level + step.argval for level, step in pairs if step.opname == "IMPORT_NAME"]


def loaders_in(code: CodeType) -> set[str]:
    """How ``code``, or a function in it, reaches code that is in no file and no pickle that a worker gets."""
    found = {"__main__"}.intersection(imports_in(code))
    for step in dis.get_instructions(code):
        if step.opname in ("LOAD_GLOBAL", "LOAD_NAME") and step.argval in LOADING_BUILTINS:  # not model.eval()
            found.add(step.argval)
        elif step.opname in ("LOAD_ATTR", "IMPORT_FROM") and step.argval == "modules":  # sys may have another name
            found.add("sys.modules")
        elif step.opcode in dis.hasname and step.opname not in _KNOWN_USES_OF_NAMES:
            found.add(step.argval)
    return found.union(*(loaders_in(each) for each in code.co_consts if isinstance(each, CodeType)))


def is_library(module: str) -> bool:
    """Whether the module of this name is part of Python, of gangsched, or of a package that is not installed editable.

    False if it cannot be found, because a plugin may extend ``sys.path`` before it imports it.
    """
    package = module.partition(".")[0]
    if package in PACKAGES:
        return True
    if package in ("__main__", "__mp_main__", *_LOADERS):
        return False
    try:
        spec = find_spec(package)
    except (ImportError, ValueError):  # a module that was made in memory
        return False
    if spec is None:
        return package in sys.stdlib_module_names  # of another operating system
    if spec.origin in ("built-in", "frozen"):
        return True
    places = [spec.origin] if spec.origin else list(spec.submodule_search_locations or ())
    return bool(places) and all(_is_installed(Path(place), package) for place in places)


def _is_installed(place: Path, package: str) -> bool:
    is_standard = package in sys.stdlib_module_names and place.is_relative_to(sysconfig.get_path("stdlib"))
    return is_standard or not _INSTALLED.isdisjoint(place.parts)
