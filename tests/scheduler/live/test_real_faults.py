"""Gangs and preemption under kills, 429s, 5xx, lost answers, hung watches, DaemonSets and lost nodes.

A node is lost by being deleted, by becoming unreachable, or by refusing every binding. Pods have grace periods,
and gangs are submitted again while their old pods still hold nodes.

A seed fixes the jobs and the order of the faults, but not their timing. ``GANGSCHED_FAULT_SEEDS=50`` runs more.
These tests need short Leases, which a busy machine lets lapse, so CI keeps a core free for this file.
"""

import os
import time
from contextlib import ExitStack, closing

import pytest

from gangsched import replay_trace
from gangsched.live.scheduling.guard import MAX_PREEMPTIONS
from tests.scheduler.live.control_plane import PODS, SERVICE_ACCOUNT, eventually
from tests.scheduler.live.faults import FaultRun
from tests.scheduler.live.objects import job, pod
from tests.scheduler.live.test_real_server import READY, bound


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


def test_scheduling_and_recording_go_on_after_the_api_server_restarts(plane):
    trace = plane.folder / "restart.jsonl"
    plane.create(pod("old", cpu=4, nodeName="n1"), *job("waits", 2, cpu=4))
    recorder = plane.gangsched("record", "--out", trace).says("recording to")
    keeps_lease = plane.gangsched("schedule", "--lease-seconds", "600").says("FailedScheduling default/waits-1")
    lease_role = "/apis/rbac.authorization.k8s.io/v1/namespaces/kube-system/roles/gangsched-lease"
    role = plane.admin.get(lease_role)
    role["rules"][1]["resourceNames"].append("other")
    plane.admin.request("PUT", lease_role, role)
    lease = {"group": "coordination.k8s.io", "namespace": "kube-system", "name": "other"}
    eventually(lambda: plane.allows(SERVICE_ACCOUNT, "get", "leases", **lease))
    loses_lease = plane.gangsched("schedule", "--lease-seconds", "4", "--scheduler-name", "other").says(READY)
    plane.api_server.crash()
    loses_lease.says("the Lease could not be renewed")
    plane.start_api_server()
    plane.delete(f"{PODS}/old")
    plane.create(pod("new", cpu=0, schedulerName="other"))
    assert sorted(bound(plane, 3)) == ["new", "waits-0", "waits-1"]
    assert keeps_lease.log.read_text().count(READY) == 1
    eventually(lambda: '"name":"new"' in trace.read_text())
    assert recorder.stop() == 0
    assert len(replay_trace(trace, check=True).bindings) == 4
