"""The builder shows what controllers do between cycles."""

import pytest

from tests.scheduler.builder.scenarios import ask, imported, picture, result
from tests.scheduler.host.test_lifecycle import HIGH, LOGS, URGENT, app
from tests.scheduler.why.manifests import as_list, job, node, pod, vcjob


def rows_of(*manifests):
    return imported(as_list(manifests))


def test_a_daemon_pod_is_drawn_until_its_daemon_set_ends():
    host, logs = rows_of(node("a"), LOGS)
    drawn = picture([host, logs], "Result")[1]["logs-a"]
    assert (drawn["type"], drawn["node"], drawn["amounts"]) == ("pod", "a", {"cpu": 2})
    assert result([host, logs | {"until": "2"}]) == {}


def test_a_job_that_is_not_admitted_counts_as_waiting():
    rows = rows_of(node("a"), vcjob("huge", 3))
    assert picture(rows, "Result")[0]["title"] == "Result: 0 of 3 pods bound"
    assert ask("cycle", rows)["waiting"] == ["podgroup/default/huge"]


def test_a_job_that_an_eviction_ends_leaves_all_its_nodes():
    *earlier, urgent = rows_of(node("a"), node("b"), HIGH, job("train", scheduling=None, backoffLimit=0), URGENT)
    assert result([*earlier, urgent | {"stage": "2"}]) == {"default/urgent": "a"}


def test_a_victim_that_has_come_back_ends_with_its_workload():
    *cluster, train, urgent = rows_of(node("a"), node("b"), HIGH, job("train", 1), URGENT)
    urgent |= {"stage": "2"}
    assert result([*cluster, train, urgent]) == {"default/urgent": "a", "default/train-00000": "b"}
    assert result([*cluster, train | {"until": "3"}, urgent]) == {"default/urgent": "a"}


@pytest.mark.parametrize("workload", [job("w", 1), vcjob("w", 1), app("Deployment", "w"), app("StatefulSet", "w")])
def test_a_workload_that_ends_frees_its_node(workload):
    host, first, later = rows_of(node("a"), workload, pod("later"))
    assert result([host, first | {"until": "2"}, later | {"stage": "2"}]) == {"default/later": "a"}
