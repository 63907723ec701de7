"""A pod whose main container has completed keeps its GPUs while a helper runs."""

import pytest

from gangsched import Engine

DONE = {"terminated": {"exitCode": 0, "reason": "Completed", "finishedAt": "2026-10-05T03:00:00Z"}}
RUNS = {"running": {"startedAt": "2026-10-05T01:00:00Z"}}
TOLD = "pod old, container train completed at 2026-10-05T03:00:00Z, but proxy still runs"


def dump(state):
    def pod(name, number, status, **spec):
        containers = [
            {"name": "train", "image": "i", "resources": {"limits": {"nvidia.com/gpu": 8}}},
            {"name": "proxy", "image": "i"},
        ]
        uid = f"0000000{number}-0000-4000-8000-000000000000"
        meta = {"name": name, "uid": uid, "resourceVersion": "1", "creationTimestamp": "2026-10-05T01:00:00Z"}
        spec |= {"containers": containers, "restartPolicy": "Never"}
        return {"apiVersion": "v1", "kind": "Pod", "metadata": meta, "spec": spec, "status": status}

    statuses = [{"name": "train", "state": state}, {"name": "proxy", "state": RUNS}]
    status = {"allocatable": {"nvidia.com/gpu": 8, "pods": 9}}
    engine = Engine()
    engine.apply(
        {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n"}, "status": status},
        pod("old", 1, {"phase": "Running", "containerStatuses": statuses}, nodeName="n"),
        pod("new", 2, {"phase": "Pending"}),
    )
    return engine


@pytest.mark.parametrize(("state", "is_told"), [(DONE, True), (RUNS, False)])
def test_both_the_job_and_the_one_that_waits_for_it_are_told(state, is_told):
    engine = dump(state)
    own = engine.why("old")
    assert (own.state, own.cause) == ("running", None)
    assert (TOLD in " ".join(own.details)) == is_told
    [wait] = [each for each in engine.why("new").remedies if each.kind == "wait-for-jobs"]
    assert (TOLD in " ".join(wait.caveats)) == is_told
