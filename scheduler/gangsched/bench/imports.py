"""Imports what an engine would import on use, so that no timed round pays for it."""

from __future__ import annotations

from functools import cache
from importlib import import_module
from pkgutil import walk_packages

import numpy.ma  # noqa: F401 - numpy imports it in the first call of `unique`, which even a built-in case makes

from gangsched.manifests.reading import shapes

_PACKAGES = ("gangsched.engine", "gangsched.host", "gangsched.manifests", "gangsched_plugins", "gangsched_queue")


@cache
def import_deferred_modules() -> None:
    """Import every module that applying objects and scheduling them may need.

    A user's round can reach any of them. The packages are searched, because a list of modules would miss the next
    deferred import. An untimed round would serve too, but it would call the user's function and plugins once more.
    """
    for package in _PACKAGES:
        for module in walk_packages(import_module(package).__path__, prefix=f"{package}."):
            import_module(module.name)
    import_module("structlog")  # for an engine with `logging`
    shapes.boolean_fields()  # loading the fields of manifests imports a part of importlib
