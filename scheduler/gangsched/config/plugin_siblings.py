"""Finds the siblings of a plugin file, which are the modules and packages beside it, without running them."""

from __future__ import annotations

import os
import re
import sys
from contextlib import suppress
from importlib.machinery import ModuleSpec, PathFinder
from importlib.util import find_spec
from pathlib import Path
from pkgutil import iter_modules

from gangsched.extras import PACKAGES


def siblings_of(folder: Path, *sources: bytes) -> dict[str, dict[Path, bytes]]:
    """Return the files of each sibling that the sources may import, directly or not. It may find too many."""
    found: dict[str, dict[Path, bytes]] = {}
    pending = list(sources)
    while pending:
        text = pending.pop().decode(errors="replace")
        names = set(re.findall(r"\w+", " ".join(re.findall(r"\b(?:from|import)\s((?:\\\s+|[\w., \t])+)", text))))
        if "import_module" in text or "__import__" in text or "pickle" in names:
            names.update(each.name for each in iter_modules([str(folder)]))
        for name in names.difference(found, sys.stdlib_module_names, PACKAGES, ["__main__"]):
            found[name] = _files_of(folder, name)
            pending.extend(found[name].values())
    return {name: files for name, files in found.items() if files}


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
