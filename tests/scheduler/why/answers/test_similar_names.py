"""A dumped workload without pods is not hidden by another workload's pods whose names begin with its own name."""

import pytest

from tests.scheduler.why.manifests import with_meta
from tests.scheduler.why.whole_jobs import CHAINS, WholeJob, child_of, event_on, running_pod

pytestmark = pytest.mark.filterwarnings("ignore::gangsched_framework.errors.GangschedWarning")


def beside(kind, name):
    """A running job of the kind, and a second one of that name whose controller cannot create its pods."""
    job = WholeJob(kind)
    refused = child_of(None, CHAINS[kind][0], name)
    job.others += [refused, event_on(refused, "FailedCreate", "11:59:00")]
    return job


def test_the_pods_of_another_dumped_workload_do_not_count_as_its_own():
    engine = beside("Job", "j-worker").engine()
    assert engine.why("job/j-worker").state == "waiting"
    assert [each.job for each in engine.why()] == ["job/default/j-worker"]


def test_pods_whose_owner_the_dump_lacks_may_be_its_own():
    job = beside("Job", "j-worker")
    job.pods = [running_pod(with_meta(job.top, name="absent"), "j-worker-x7k2p")]
    assert "job/default/j-worker" not in [each.job for each in job.engine().why()]


def test_an_uncreated_pod_does_not_replace_a_real_pod_of_its_name():
    engine = beside("StatefulSet", "j-worker").engine()
    assert (engine.why("statefulset/j").state, engine.why("statefulset/j").bound) == ("running", 2)
