"""The text of a report tells of a failed binding, although the pod's verdict stays a Bind."""

import pickle

import pytest
from attrs import evolve

from gangsched import Bind, make_composite_pod_group, make_pod_group
from tests.scheduler.built_gangs import engine_with, gang, pods


def report_of(*objects, **options):
    engine = engine_with(gpus=64, **options)
    engine.host.bind_call = lambda bind: "agent down" if bind.pod == "default/a-1" else None
    engine.apply(*objects)
    return engine.step()


@pytest.mark.parametrize("extra", [[], pods("a", 3, gpus=99)], ids=["alone", "beside a pod that does not fit"])
def test_the_short_text_counts_and_quotes_the_failure(extra):
    report = report_of(*gang("a", 3), *extra, policy="kube")
    assert f"2 of {3 + len(extra)} pods bound" in repr(report)
    assert "agent down" in repr(report)
    assert isinstance(report.pods["default/a-1"], Bind)


def test_a_traced_tree_has_it_in_the_result_the_table_and_the_messages():
    root = make_composite_pod_group("root").min_group_count(1).obj()
    child = make_pod_group("a").parent("root").min_count(3).obj()
    text = str(report_of(root, child, pods("a", 0, 1, 2), tracing=True))
    assert text.count("2 pods bound to n0; 1 pod Error") == 2
    assert 'message of a-1: running Bind plugin "DefaultBinder": agent down' in text


def test_a_session_has_it_and_so_has_the_report_of_that_job_alone():
    members = [evolve(pod, scheduler_name="volcano") for pod in (*pods("a", 0, 1), *pods("b", 0))]
    groups = [make_pod_group(name).min_count(1).obj() for name in "ab"]
    report = report_of(groups, members, policy="volcano", tracing=True)
    assert "message of a-1: failed to bind to node n0: agent down" in str(report)
    failed, other = pickle.loads(pickle.dumps(report.per_job()))
    assert repr(failed).endswith("1 of 2 pods bound, 'failed to bind to node n0: agent down'>")
    assert repr(other).endswith("1 of 1 pod bound>")
