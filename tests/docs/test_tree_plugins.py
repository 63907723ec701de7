"""The guide to plugins for a tree runs as written, and shows the code of its example."""

import re
from pathlib import Path

import pytest

from gangsched_framework.testing import make_pod

ROOT = Path(__file__).parents[2]
GUIDE = (ROOT / "docs/guides/tree-plugins.md").read_text(encoding="utf-8")


@pytest.fixture(scope="module")
def guide():
    names = {"__name__": "guide"}
    exec("\n".join(re.findall(r"```python\n(.*?)```", GUIDE, re.DOTALL)), names)
    return names


def test_the_guide_shows_the_code_of_the_example():
    _, _, code = (ROOT / "examples/tree_plugins.py").read_text(encoding="utf-8").partition("\n\n")
    assert [part for part in code.split("\n\n\n") if part not in GUIDE] == []


@pytest.mark.quick(only=["True"])
@pytest.mark.parametrize("accelerators", [True, False])
def test_the_five_plugins_work_together_and_a_replacement_stays_beside_its_neighbour(guide, accelerators):
    plugins = [guide[name] for name in ("Neighbours", "AvoidSpot", "EvenWorkers", "Approval", "LeastGpuTime")]
    engine = guide["run"](plugins, accelerators=accelerators)
    assert list(engine.bindings.values()) == ["b3", "b4", "b5", "b6"]
    engine.delete("podgroup/x", "pod/y-0")
    engine.apply(make_pod("again").in_group("y").requests(gpu=8).obj())
    engine.run()
    assert engine.bindings["default/again"] == "b5"


def test_without_the_tenant_key_one_queue_gets_every_node(guide):
    engine = guide["Engine"]()
    engine.apply(guide["NODES"], guide["jobs"])
    engine.run()
    assert {key.split("-")[0] for key in engine.bindings} == {"default/blue"}
    assert ["has no fair sharing" in text for text in engine.warnings] == [True]
