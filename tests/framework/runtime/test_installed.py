"""The installed packages are searched once, and again after an installation."""

import os
from importlib import metadata
from unittest.mock import Mock

from gangsched_framework.registry import Registry


class Late:
    def filter(self, state, pod, node):
        return None


def installed():
    registry = Registry()
    registry.load_entry_points()
    return list(registry)


def test_only_an_installation_causes_a_new_search(tmp_path, monkeypatch):
    search = Mock(wraps=metadata.entry_points)
    monkeypatch.setattr(metadata, "entry_points", search)
    monkeypatch.setattr("sys.path", [str(tmp_path), str(tmp_path / "missing")])
    os.utime(tmp_path, (0, 0))  # a file system's clock may be too coarse for this test
    assert (installed(), installed(), search.call_count) == ([], [], 1)

    info = tmp_path / "late-1.dist-info"
    info.mkdir()
    (info / "entry_points.txt").write_text(f"[gangsched.plugins]\nLate = {__name__}:Late\n")
    assert (installed(), installed(), search.call_count) == (["Late"], ["Late"], 2)
