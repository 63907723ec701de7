"""``lower-requests`` in a job whose roles have containers of one name."""

import pytest

from gangsched import Engine, make_node
from tests.scheduler.why.manifests import obj


def role(replicas, memory):
    container = {"name": "pytorch", "image": "x", "resources": {"requests": {"memory": f"{memory}Gi"}}}
    return {"replicas": replicas, "template": {"spec": {"containers": [container]}}}


@pytest.mark.parametrize(
    ("master", "its_node", "edited"),
    [(200, 250, {"Worker"}), (66, 60, {"Master", "Worker"}), (8, 60, {"Worker"})],
)
def test_no_role_loses_more_than_a_quarter(master, its_node, edited):
    engine = Engine()
    for number, memory in enumerate((its_node, 60, 60)):
        engine.apply(make_node(f"n{number}").capacity(cpu=8, pods=9, memory=f"{memory}Gi").obj())
    roles = {"Master": role(1, master), "Worker": role(2, 64)}
    engine.apply(obj("kubeflow.org/v1", "PyTorchJob", "train", spec={"pytorchReplicaSpecs": roles}))
    remedy = next(each for each in engine.why("train").remedies if each.kind == "lower-requests")
    (edit,) = remedy.document()["change"]["workloads"]
    assert {step["path"].split("/")[3] for step in edit["jsonPatch"]} == edited
    remedy.apply(engine)
    engine.run()
    assert len(engine.bindings) == 3
