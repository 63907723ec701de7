"""Finds the annotations and fields that a user's plugins may read, so that a dump keeps them."""

from __future__ import annotations

import ast
from functools import lru_cache
from pathlib import Path

from gangsched.config.plugin_loading import users_files
from gangsched_framework.registry import Registry


def texts_in_plugins(registry: Registry) -> frozenset[str]:
    """Return the string constants in the source of the user's plugins. Each key that one reads is usually among them.

    A fixed list of harmless keys would drop a word that decides the size of a user's kind.
    """
    return frozenset().union(*map(_texts_in, users_files(registry)))


@lru_cache(maxsize=1024)
def _texts_in(file: str) -> frozenset[str]:
    try:
        tree = ast.parse(Path(file).read_bytes())
    except OSError, SyntaxError, ValueError:  # a package may hold a template or a compiled module
        return frozenset()
    constants = (node.value for node in ast.walk(tree) if isinstance(node, ast.Constant))
    return frozenset(value for value in constants if isinstance(value, str))
