"""How a gang ends that has lost a pod for good."""

from gangsched import replay_trace
from tests.scheduler.replay.traces import add, delete, group, node, pod


def test_a_gang_that_has_lost_a_pod_fails_if_too_few_of_the_others_succeed():
    # The victim, g-2, has no work of its own and leaves the minimum, so its loss alone ends nothing.
    members = [pod("g-0", "2", "g", "100s"), pod("g-1", "2", "g"), pod("g-2", "2", "g")]
    events = [add(0, each) for each in (node("n", "6"), group("g", 2), *members)]
    events.append(add(10, pod("urgent", "2", duration="30s", priority=9)))
    events.append(delete(20, "Pod", "g-1"))
    job = replay_trace([{"gangsched_trace": 1}, *events], evicted="lost", quiet=True).whole_jobs[0]
    assert (job["outcome"], job["reason"], job["ended"]) == ("failed", "PodLost", 100)
