"""``--check`` counts a child that has ended by its clock towards its parent's minimum, and no other."""

import pytest

from gangsched import replay_trace
from gangsched.replay.playing.check import is_placed
from gangsched.replay.playing.ledger import Ledger
from tests.scheduler.host.time.trees import composite, gang, minutes, nodes


def test_the_next_child_starts_alone_after_its_siblings_have_ended():
    children = [obj for name in "abc" for obj in gang(name, "10m", parent="t")]
    trace = [{"gangsched_trace": 1}, {"t": 0, "add": [*nodes(2), composite("t", 2), *children]}]
    assert minutes(replay_trace(trace, policy="fifo", check=True, quiet=True), "finished") == {"t": 20}


@pytest.mark.quick(every=1)
@pytest.mark.parametrize("duration", ["10m", ""])
@pytest.mark.parametrize("ran_out", [True, False])
def test_a_child_counts_only_if_its_clock_has_ended_it(duration, ran_out):
    ledger, root = Ledger(), composite("t", 1)
    child, pod = gang("a", duration, parent="t")
    ledger.group_added(root)
    ledger.group_added(child)
    ledger.pod_added(pod, None)
    ledger.pod_bound(pod.key, "n0").ran_out = ran_out
    ledger.pod_finished(pod.key)
    assert is_placed(ledger, root.key) == (bool(duration) and ran_out)
