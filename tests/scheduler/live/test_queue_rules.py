"""The live scheduler finds a job's queue, and that queue's state, as an engine does."""

import pytest

from gangsched import Engine
from gangsched_framework.objects import QUEUE_NAME
from tests.claim_manifests import manifest
from tests.scheduler.live.objects import VOLCANO, job, nodes, owned
from tests.scheduler.live.scripted import SteppedHost


@pytest.mark.parametrize(("state", "is_owned", "bound"), [("Open", True, 2), ("Closed", True, 0), ("Closed", False, 2)])
def test_a_workloads_gang_is_in_the_queue_of_its_pods_which_closes_with_its_parent(state, is_owned, bound):
    group, *pods = job("g", 2)
    for each in pods:
        each["metadata"]["annotations"] = {QUEUE_NAME: "team"}
    queues = [manifest(VOLCANO, "Queue", "team", spec={"parent": "top"})]
    queues.append(manifest(VOLCANO, "Queue", "top", status={"state": state}))
    group = owned(group, "Job", "g", "uid") if is_owned else group
    live = SteppedHost(*nodes(1), *queues, group, *pods, config=Engine(policy="proportion").config)
    assert len(live.settle()) == bound
