"""The hint for a missing extra is a command that needs no checkout."""

import shlex
import sys
from types import SimpleNamespace

import pytest

from gangsched import extras
from gangsched.extras import missing_extra


@pytest.fixture(autouse=True)
def with_pip(monkeypatch):
    monkeypatch.setattr(extras, "find_spec", lambda name: object())


def test_the_hint_installs_the_packages_of_the_extra_into_this_python():
    sentence, _, command = str(missing_extra("the builder", "builder")).partition(": ")
    assert sentence == 'the builder needs the "builder" extra. Install it with'
    assert shlex.split(command) == [sys.executable, "-m", "pip", "install", "starlette>=1.11", "uvicorn>=0.59"]


@pytest.mark.parametrize(
    "python, command",
    [
        (r"C:\env\python.exe", r'C:\env\python.exe -m pip install "matplotlib>=3.11.2"'),
        (
            r"C:\a b\py.exe",
            r'"C:\a b\py.exe" -m pip install "matplotlib>=3.11.2" (in PowerShell, put & before it)',
        ),
    ],
)
def test_the_hint_has_the_quotes_of_windows(monkeypatch, python, command):
    monkeypatch.setattr(extras, "sys", SimpleNamespace(platform="win32", executable=python, prefix="env"))
    assert str(missing_extra("--report", "report")).endswith(f"with: {command}")


@pytest.mark.parametrize(
    "file, programs, command",
    [
        ("pipx_metadata.json", ["pip", "uv"], "pipx inject gangsched-2"),
        ("pyvenv.cfg", ["pip", "uv"], "uv pip install --python '/a b/python'"),
        ("pyvenv.cfg", ["pip"], "pip --python '/a b/python' install"),
    ],
)
def test_the_hint_needs_no_pip_in_the_environment(monkeypatch, tmp_path, file, programs, command):
    (prefix := tmp_path / "gangsched-2").mkdir()
    (prefix / file).touch()
    monkeypatch.setattr(extras, "sys", SimpleNamespace(platform="linux", executable="/a b/python", prefix=prefix))
    monkeypatch.setattr(extras, "find_spec", lambda name: None)
    monkeypatch.setattr(extras, "shutil", SimpleNamespace(which=programs.__contains__))
    assert str(missing_extra("--report", "report")).endswith(f"with: {command} 'matplotlib>=3.11.2'")
