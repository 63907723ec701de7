"""Finds the siblings of a plugin file, which are the modules and packages beside it, without running them."""

from __future__ import annotations

import ast
import os
import re
import sys
from collections.abc import Callable, Iterable
from contextlib import suppress
from importlib.machinery import ModuleSpec, PathFinder
from importlib.util import find_spec
from pathlib import Path
from pkgutil import iter_modules

from gangsched.extras import PACKAGES


def siblings_of(folder: Path, *sources: bytes) -> dict[str, dict[Path, bytes]]:
    """Return the files of each sibling that the sources may import, directly or not. It may find too many."""
    return _reached(folder, sources, _possible_imports)


def sources_to_send(folder: Path, package: str) -> list[Path]:
    """Return the files of a module or package in the folder, and those of the siblings that another machine needs.

    ``siblings_of`` would not do. An unrelated module that it finds would leave this machine, with the files it names.
    """
    found = _reached(folder, [f"import {package}".encode()], _needed_imports)
    return [folder / file for files in found.values() for file in files]


def _reached(
    folder: Path, sources: Iterable[bytes], imports_in: Callable[[Path, bytes], set[str]]
) -> dict[str, dict[Path, bytes]]:
    found: dict[str, dict[Path, bytes]] = {}
    pending = list(sources)
    while pending:
        names = imports_in(folder, pending.pop())
        for name in names.difference(found, sys.stdlib_module_names, PACKAGES, ["__main__"]):
            found[name] = _files_of(folder, name)
            pending.extend(found[name].values())
    return {name: files for name, files in found.items() if files}


def _possible_imports(folder: Path, source: bytes) -> set[str]:
    text = source.decode(errors="replace")
    names = set(re.findall(r"\w+", " ".join(re.findall(r"\b(?:from|import)\s((?:\\\s+|[\w., \t])+)", text))))
    if _imports_by_text(source) or "pickle" in names:
        names.update(_modules_in(folder))
    return names


def _needed_imports(folder: Path, source: bytes) -> set[str]:
    """Return the modules that the source names. If it finds others only as it runs, add the loaded ones."""
    try:
        nodes = list(ast.walk(ast.parse(source)))
    except SyntaxError, ValueError:  # importing it reports that
        return set()
    imported = [alias.name for node in nodes if isinstance(node, ast.Import) for alias in node.names]
    imported += [node.module or "" for node in nodes if isinstance(node, ast.ImportFrom) and not node.level]
    if _imports_by_text(source):
        imported += [node.value for node in nodes if isinstance(node, ast.Constant) and isinstance(node.value, str)]
    names = {name for module in imported if (name := module.partition(".")[0]).isidentifier()}
    if _imports_by_text(source) or "pickle" in names:
        names.update(name for name in _modules_in(folder) if name in sys.modules)
    return names


def _imports_by_text(source: bytes) -> bool:
    return b"import_module" in source or b"__import__" in source


def _modules_in(folder: Path) -> list[str]:
    return [each.name for each in iter_modules([str(folder)])]


def content_of(folder: Path, name: str) -> set[tuple[Path, bytes]]:
    """Return what two copies of a sibling must have in common to act alike: its files, and those that it imports."""
    own = _files_of(folder, name)
    content = {file for files in (own, *siblings_of(folder, *own.values()).values()) for file in files.items()}
    data = (each for each in folder.rglob("*") if each.suffix not in (".py", ".pyc") and os.path.isfile(each))
    if any(b"__file__" in text or b"importlib" in text for _, text in content) and any(data):
        content.add((folder, b""))  # it may read the data beside it
    return content


def is_same_in(home: Path, folder: Path, name: str) -> bool:
    """Return whether ``home`` has the folder's module of this name, or an equal copy."""
    return home == folder or (bool(own := content_of(folder, name)) and own <= content_of(home, name))


def spec_of(name: str) -> ModuleSpec | None:
    """Return what a plain import of the name finds."""
    with suppress(ValueError):  # a module that was made in memory
        return find_spec(name)
    return None


def folder_of(spec: ModuleSpec | None) -> Path | None:
    """Return the folder that holds a top-level module or package."""
    place = spec and next(iter(spec.submodule_search_locations or ()), spec.origin)
    return Path(place).parent.resolve() if place else None


def _files_of(folder: Path, name: str) -> dict[Path, bytes]:
    """Return a sibling's source by relative path, or nothing if the name is left to Python's own rules."""
    own = PathFinder.find_spec(name, [str(folder)])
    if own is None or (usual := spec_of(name)) is None:
        return {}
    if (folder_of(usual) or folder).name in ("site-packages", "dist-packages"):
        return {}
    if usual.origin and not own.origin:  # a folder without __init__.py hides no module
        return {}
    files = [Path(str(own.origin))] if own.submodule_search_locations is None else list((folder / name).rglob("*"))
    if any(each.suffix in (".so", ".pyd") for each in files):  # a process can load compiled code only once
        return {}
    sources = (each for each in files if each.suffix == ".py" and os.path.isfile(each) and os.access(each, os.R_OK))
    return {each.relative_to(folder): each.read_bytes() for each in sources}
