"""The error for an optional feature whose packages are not installed."""

from __future__ import annotations

import re
import shlex
import shutil
import sys
from importlib.util import find_spec
from pathlib import Path

from gangsched_framework.errors import GangschedError

PACKAGES = ("gangsched", "gangsched_framework", "gangsched_plugins", "gangsched_queue")
"""The top-level packages that the distribution installs."""


def missing_extra(feature: str, extra: str) -> GangschedError:
    """The error to raise when ``feature`` (such as ``--report``) lacks the packages of ``extra``.

    The hint names the packages themselves, so it works after any kind of install. ``.[extra]`` needs a checkout, and
    ``gangsched[extra]`` could fetch an unrelated project, because gangsched is not on PyPI.
    """
    from importlib.metadata import PackageNotFoundError, requires  # slow to import

    try:
        requirements = requires("gangsched") or []
    except PackageNotFoundError:  # run from a source tree that was never installed
        requirements = []
    marker = re.compile(rf"""extra == ['"]{extra}['"]""")
    packages = [line.partition(";")[0].strip() for line in requirements if marker.search(line)]
    command = _install_command(packages or [f".[{extra}]"])
    return GangschedError(f'{feature} needs the "{extra}" extra. Install it with: {command}')


def _install_command(packages: list[str]) -> str:
    """Return the command that installs ``packages`` into this Python, quoted for the system's shells."""
    words = [*_installer(), *packages]
    if sys.platform != "win32":
        return shlex.join(words)
    command = " ".join(word if re.fullmatch(r"[\w:\\.~-]+", word) else f'"{word}"' for word in words)
    return f"{command} (in PowerShell, put & before it)" if command.startswith('"') else command


def _installer() -> list[str]:
    """Return the words that come before the packages. The environments of pipx and uv have no pip of their own."""
    environment = Path(sys.prefix)
    if (environment / "pipx_metadata.json").exists():
        return ["pipx", "inject", environment.name]
    if find_spec("pip") is not None:
        return [sys.executable, "-m", "pip", "install"]
    if shutil.which("pip") and not shutil.which("uv"):
        return ["pip", "--python", sys.executable, "install"]
    return ["uv", "pip", "install", "--python", sys.executable]
