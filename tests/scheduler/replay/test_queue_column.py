"""A run folder gives each job the queue that it had in the replay."""

import pytest

from gangsched import replay_trace
from gangsched.experiments.run import read_run
from gangsched_framework.objects import QUEUE_NAME
from tests.scheduler.replay.traces import add, composite, group, node, pod, write
from tests.scheduler.why.manifests import queue


def in_lab(manifest):
    annotations = manifest["metadata"].get("annotations", {}) | {QUEUE_NAME: "lab"}
    return manifest | {"metadata": manifest["metadata"] | {"annotations": annotations}}


MEMBER = pod("g-0", in_group="g", duration="5s")
CASES = {
    "nothing": ([group("g", 1), MEMBER], "default"),
    "the group": ([in_lab(group("g", 1)), MEMBER], "lab"),
    "the root of its tree": ([in_lab(composite("t", 1)), group("g", 1, "t"), MEMBER], "lab"),
    "only a member": ([group("g", 1), in_lab(MEMBER)], "default"),
}


@pytest.mark.parametrize("objects, expected", CASES.values(), ids=CASES)
def test_the_queue_of_a_gang_that_is_named_by(tmp_path, objects, expected):
    trace = write(tmp_path / "t.jsonl", [add(0, each) for each in (node("n"), queue("lab"), *objects)])
    replay = replay_trace(trace, out=tmp_path / "run", quiet=True)
    stored = read_run(tmp_path / "run")
    assert [job["queue"] for job in replay.jobs] == [job["queue"] for job in stored.jobs] == [expected]
