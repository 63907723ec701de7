"""A List may hold Lists, as when several kubectl outputs are joined with jq."""

import json

import pytest

from gangsched import Engine, GangschedError
from tests.scheduler.cli.command import gangsched

NODE = {"metadata": {"name": "n"}, "status": {"allocatable": {"pods": "9"}}}
POD = {"metadata": {"name": "p"}, "spec": {"priorityClassName": "high", "containers": [{"name": "c", "image": "i"}]}}
CLASS = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "high"}, "value": 7}


def listed(*items, kind="List"):
    return {"apiVersion": "v1", "kind": kind, "items": list(items)}


NESTED = listed(listed(CLASS), listed(NODE, kind="NodeList"), listed(listed(POD, kind="PodList")))


def test_a_mapping_of_nested_lists_is_applied_in_order():
    engine = Engine()
    engine.apply(NESTED)
    engine.run()
    assert (engine.bindings, engine.core.pod("default/p").priority) == ({"default/p": "n"}, 7)


@pytest.mark.parametrize(("name", "start"), [("in.json", ""), ("in.yaml", "---\n")])
def test_a_file_of_nested_lists_is_read(tmp_path, name, start):
    (tmp_path / name).write_text(start + json.dumps(NESTED))
    result = gangsched("run", "-f", str(tmp_path / name), "-o", "json")
    assert json.loads(result.stdout)["bindings"] == {"default/p": "n"}


def test_a_list_that_holds_itself_is_refused():
    endless = listed()
    endless["items"].append(endless)
    with pytest.raises(GangschedError, match="nested more than 10 deep"):
        Engine().apply(endless)
