"""A tool that rewrites kubectl's output may put the fields of a List, and of its items, in any order."""

import json
from itertools import permutations

import pytest
import yaml

from gangsched import GangschedError
from gangsched.manifests import read_files
from gangsched.traces.complaints import Complaints
from gangsched.traces.lists.job_list import JobList
from tests.opened_traces import open_trace

TYPE = {"kind": "Pod", "apiVersion": "v1"}
WRITERS = [json.dumps, lambda value: json.dumps(value, indent=2), lambda value: yaml.dump(value, sort_keys=False)]


def pod(name):
    labels = {f"label-{number}": "x" * 60 for number in range(30)}  # the type is far from the start of the file
    metadata = {"name": name, "uid": name, "creationTimestamp": "2026-01-01T00:00:00Z", "labels": labels}
    return {"metadata": metadata, "spec": {"restartPolicy": "Never", "containers": [{"name": "c", "image": "i"}]}}


@pytest.mark.parametrize("write", WRITERS, ids=["json", "indented", "yaml"])
@pytest.mark.parametrize(
    "kind, items",
    [
        ("List", [pod("a") | TYPE, pod("b") | TYPE]),
        ("PodList", [pod("a"), pod("b")]),
        ("PodList", [TYPE | pod("a"), pod("b")]),
    ],
)
def test_the_fields_of_a_list_may_follow_its_items(tmp_path, write, kind, items):
    path = tmp_path / "list"
    for fields in permutations({"apiVersion": "v1", "kind": kind, "items": items}.items()):
        path.write_text(write(dict(fields)))
        assert [each.name for each in read_files([str(path)]).objects] == ["a", "b"]
        assert isinstance(open_trace(Complaints(str(path))), JobList)


def test_a_job_with_a_column_named_items_is_no_list(tmp_path):
    (tmp_path / "jobs").write_text(json.dumps({"submit": 0, "duration": 1, "gpus": 1, "items": [{"kind": "a"}]}))
    assert len(open_trace(Complaints(str(tmp_path / "jobs"))).jobs()) == 1


def test_a_misspelt_phase_in_a_list_is_refused(tmp_path):
    items = [pod("a") | TYPE | {"status": {"phase": "SUCCEEDED"}}]
    (tmp_path / "list").write_text(json.dumps({"items": items, "kind": "List", "apiVersion": "v1"}))
    with pytest.raises(GangschedError, match=r"status\.phase.*SUCCEEDED"):
        list(open_trace(Complaints(str(tmp_path / "list"))).events())
