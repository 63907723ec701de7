"""``config view`` needs the nodes for the release and for Kueue's quotas, but a pipe can be read only once."""

import os

import pytest

from tests.scheduler.cli.command import gangsched_json


@pytest.mark.skipif(not os.path.isdir("/dev/fd"), reason="needs a path for a pipe")
def test_the_nodes_of_a_pipe_give_kueues_quotas():
    source, sink = os.pipe()
    with open(source, "rb"):
        with open(sink, "wb") as stream:
            stream.write(b"name,gpus,cpu,memory\na,8,4,16Gi\n")
        shown = gangsched_json("config", "view", "--policy", "kueue", "--nodes", f"/dev/fd/{source}")

    [queue] = [each for each in shown["kueue"]["objects"] if each["kind"] == "ClusterQueue"]
    resources = queue["spec"]["resourceGroups"][0]["flavors"][0]["resources"]
    quotas = {each["name"]: str(each["nominalQuota"]) for each in resources}
    assert quotas["nvidia.com/gpu"] == "8"
