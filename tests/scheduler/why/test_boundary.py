"""Code that explains or reports reads the engine through ``Engine.cluster`` and ``Inspector``."""

import ast
from pathlib import Path

import pytest

import gangsched

INTERNALS = {"world", "queue", "snapshot", "frameworks", "volcano", "nominator"}


def reaches(source):
    return [
        ast.unparse(node)
        for node in ast.walk(ast.parse(source))
        if isinstance(node, ast.Attribute) and node.attr in INTERNALS and ast.unparse(node.value).endswith("core")
    ]


@pytest.mark.parametrize("folder", ["why", "cli/views", "report", "builder"])
def test_no_module_reaches_into_the_core(folder):
    files = list(Path(gangsched.__file__).parent.joinpath(folder).rglob("*.py"))
    assert files
    assert {file.name: found for file in files if (found := reaches(file.read_text(encoding="utf-8")))} == {}


def test_a_reach_is_noticed():
    assert reaches("self._core.world.pods; limit.queue; core.queue_state()") == ["self._core.world"]
