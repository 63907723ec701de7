"""Print the lines that tests/public_names.txt lacks: ``python docs/unpinned_names.py SITE``, after ``mkdocs build``.

A name is public if the generated reference lists it, either under a heading or among a class's attributes.
"""

import inspect
import re
import sys
import zlib
from collections.abc import Iterator
from pathlib import Path
from pkgutil import resolve_name

PINNED = Path(__file__).resolve().parent.parent / "tests/public_names.txt"
_HEADER_LINES = 4  # of a Sphinx inventory; the rest is compressed


def listed_names(site: Path) -> Iterator[tuple[str, str]]:
    """Each name of the reference with its owner, which is ``module`` or ``module:Class``."""
    inventory = (site / "objects.inv").read_bytes().split(b"\n", _HEADER_LINES)[-1]
    for line in zlib.decompress(inventory).decode().splitlines():
        path, role, _, address, _ = line.split(maxsplit=4)
        if not address.endswith("#$"):
            continue  # a second name of the same object, by the module that defines it
        owner, _, name = path.rpartition(".")
        is_result = role == "py:class" and address.startswith("reference/results")
        if not is_result:  # users never import a result's class, so only its members are public
            yield _as_pinned(owner), name
        if role == "py:class":
            attributes = (inspect.getdoc(resolve_name(path)) or "").partition("\nAttributes:\n")[2]
            for attribute in re.findall(r"^    (\w+)(?: \(.*?\))?:", attributes, re.MULTILINE):
                yield _as_pinned(path), attribute


def _as_pinned(path: str) -> str:
    return ":".join(path.rsplit(".", 1)) if inspect.isclass(resolve_name(path)) else path


def main(site: Path) -> None:
    lines = (line.split() for line in PINNED.read_text(encoding="utf-8").splitlines() if not line.startswith("#"))
    pinned = {(owner, name) for owner, *names in lines for name in names}
    missing: dict[str, list[str]] = {}
    for owner, name in sorted(set(listed_names(site)) - pinned):
        missing.setdefault(owner, []).append(name)
    for owner, names in missing.items():
        print(owner, *names)


if __name__ == "__main__":
    main(Path(sys.argv[1]))
