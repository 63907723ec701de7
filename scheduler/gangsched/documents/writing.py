"""Writes a file atomically."""

from __future__ import annotations

import os
import shutil
import tempfile
from pathlib import Path

from gangsched_framework.errors import InputError


def write_whole(name: str, content: bytes) -> None:
    """Write ``content`` to the file ``name``. Raises InputError.

    After any failure, the file holds either its old content or all of the new.
    """
    target = Path(os.path.realpath(name))  # so that a symbolic link is not replaced
    try:
        if target.exists() and not target.is_file():
            raise InputError(name, None, "the file cannot be written: it is not a regular file")
        # A file made inside a temporary directory gets the usual permissions, unlike one from mkstemp.
        with tempfile.TemporaryDirectory(prefix=".gangsched-", dir=target.parent) as folder:
            partial = Path(folder, target.name)
            with partial.open("wb") as file:
                file.write(content)
                file.flush()
                os.fsync(file.fileno())
            if target.exists():
                shutil.copymode(target, partial)
            partial.replace(target)
    except OSError as problem:
        raise InputError(
            name, None, f"the file cannot be written: {(problem.strerror or str(problem)).lower()}"
        ) from None
