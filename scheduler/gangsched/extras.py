"""The error for an optional feature whose packages are not installed."""

from __future__ import annotations

import re
import shlex
import sys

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
    command = _pip_install(packages or [f".[{extra}]"])
    return GangschedError(f'{feature} needs the "{extra}" extra. Install it with: {command}')


def _pip_install(packages: list[str]) -> str:
    """Return the command that installs ``packages`` into this Python, quoted for the system's shells."""
    if sys.platform == "win32":
        arguments = "-m pip install " + " ".join(f'"{package}"' for package in packages)
        if re.fullmatch(r"[\w:\\.~-]+", sys.executable):
            return f"{sys.executable} {arguments}"
        return f'"{sys.executable}" {arguments} (in PowerShell, put & before it)'
    return shlex.join([sys.executable, "-m", "pip", "install", *packages])
