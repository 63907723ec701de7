"""Tells installed libraries from the user's own code, which may be edited between two sweeps."""

from __future__ import annotations

import sys
import sysconfig
from importlib.util import find_spec
from pathlib import Path

from gangsched.extras import PACKAGES

_INSTALLED = {"site-packages", "dist-packages"}
_LOADERS = ("importlib", "runpy")
"""Modules that run code which no import statement names."""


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
