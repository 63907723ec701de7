"""``-o yaml`` keeps text as text for every reader of YAML."""

import json

import pytest

from tests.kueue_manifests import node
from tests.scheduler.cli.command import gangsched


@pytest.mark.parametrize("name", ["12e3", "08", "y"])
def test_a_name_that_kubectl_would_read_as_a_number_or_a_boolean_is_quoted(name, tmp_path):
    pod = {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": "p"},
        "spec": {"containers": [{"name": "c", "image": "i"}]},
    }
    (tmp_path / "all.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": [node(name), pod]}))
    assert f'node: "{name}"' in gangsched("run", "-f", str(tmp_path / "all.json"), "-o", "yaml").stdout
