"""Gangs and preemption under kills, 429s, 5xx, lost answers, hung watches, DaemonSets and lost nodes.

A node is lost by being deleted, by becoming unreachable, or by refusing every binding. Pods have grace periods,
and gangs are submitted again while their old pods still hold nodes.

A seed fixes the jobs and the order of the faults, but not their timing. ``GANGSCHED_FAULT_SEEDS=50`` runs more.
"""

import os
import time
from contextlib import ExitStack, closing

import pytest

from gangsched.live.scheduling.guard import MAX_PREEMPTIONS
from tests.scheduler.live.control_plane import eventually
from tests.scheduler.live.faults import FaultRun


@pytest.mark.parametrize("seed", range(int(os.environ.get("GANGSCHED_FAULT_SEEDS", "2"))))
def test_once_the_faults_stop_every_gang_that_fits_is_whole(servers, seed):
    with ExitStack() as stack:
        stack.callback(servers.empty)
        run = stack.enter_context(closing(FaultRun(servers, seed)))
        eventually(lambda: run.tend() or not run.unsettled())  # the victims run first
        for _ in range(8):
            run.disturb()
            for _ in range(4):
                run.tend()  # also asserts that no node is overcommitted
        run.outage = run.kill_at = None
        for _ in range(3):  # no later fault can hide what these leave behind
            run.resubmit()
            run.tend()
        deadline, calm = time.monotonic() + 90, 0
        while calm < 5:
            run.tend()
            calm = 0 if run.unsettled() else calm + 1
            assert time.monotonic() < deadline, f"{run.unsettled()} did not settle; see {run.log}"
    print(f"seed {seed}: {dict(run.counts + run.proxy.injected)}, in a row: {run.most_preemptions_in_a_row()}")
    assert "Traceback" not in run.log.read_text()
    assert run.most_preemptions_in_a_row() <= MAX_PREEMPTIONS
    assert run.counts["evictions"] <= MAX_PREEMPTIONS * run.victims_of_one_round_each
    assert not run.in_part(), f"see {run.log}"
