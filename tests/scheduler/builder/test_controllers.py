"""The builder shows what controllers do between cycles."""

from itertools import groupby

import pytest

from gangsched.builder.actions import answer
from tests import kueue_manifests as kueue
from tests.scheduler.builder.scenarios import ask, imported, leaving, picture, pictures, result
from tests.scheduler.host.running import HIGH, LOGS, URGENT, app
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


def test_the_other_pods_of_a_failed_job_leave_only_after_the_eviction():
    *earlier, urgent = rows_of(node("a"), node("b"), HIGH, job("train", scheduling=None, backoffLimit=0), URGENT)
    assert leaving([*earlier, urgent | {"stage": "2"}]) == [
        ("Preemption evicts train-00000", ["train-00000"]),
        ("A controller stops train-00001", ["train-00001"]),
    ]


def test_a_deployments_victim_is_evicted_before_its_replacement_waits():
    *earlier, urgent = rows_of(node("a"), HIGH, app("Deployment", "web"), URGENT)
    rows = [*earlier, urgent | {"stage": "2"}]
    ((title, (victim,)),) = leaving(rows)
    states = [items[f"pod/default/{victim}"]["state"] for _, items in pictures(rows)]
    changes = [state for state, _ in groupby(states)]
    assert title == f"Preemption evicts {victim}"
    assert changes[changes.index("bound") :][:3] == ["bound", "evicted", "pending"]


def test_a_victim_that_has_come_back_ends_with_its_workload():
    *cluster, train, urgent = rows_of(node("a"), node("b"), HIGH, job("train", 1), URGENT)
    urgent |= {"stage": "2"}
    assert result([*cluster, train, urgent]) == {"default/urgent": "a", "default/train-00000": "b"}
    assert result([*cluster, train | {"until": "3"}, urgent]) == {"default/urgent": "a"}


@pytest.mark.parametrize("workload", [job("w", 1), vcjob("w", 1), app("Deployment", "w"), app("StatefulSet", "w")])
def test_a_workload_that_ends_frees_its_node(workload):
    host, first, later = rows_of(node("a"), workload, pod("later"))
    assert result([host, first | {"until": "2"}, later | {"stage": "2"}]) == {"default/later": "a"}


def under_kueue():
    return rows_of(
        kueue.node(), kueue.flavor(), *kueue.queue("lab", 2), kueue.job("a", "lab", 2), kueue.job("b", "lab")
    )


def test_kueue_holds_a_job_until_another_ends():
    *cluster, first, second = rows = under_kueue()
    step, items = picture(rows, "Admission holds")
    assert (step["title"], items["b-00000"]["queue"]) == ("Admission holds b", "lab")
    assert set(result(rows)) == {"default/a-00000", "default/a-00001"}
    assert ask("cycle", rows)["warnings"] == []
    assert set(result([*cluster, first | {"until": "2"}, second])) == {"default/b-00000"}
    assert imported(ask("export", rows)["yaml"]) == rows


def test_a_remedy_edits_a_cluster_queue():
    remedies = ask("why", under_kueue(), name="pod/default/b-00000")["remedies"]
    raised = next(each for each in remedies if "nominalQuota" in each["text"])
    assert len(result(raised["rows"])) == 3


def test_a_bad_cluster_queue_is_blamed_on_its_row():
    rows = under_kueue()
    rows[2] |= {"extra": rows[2]["extra"].replace("nominalQuota: 2", "nominalQuota: many")}
    assert answer("cycle", {"rows": rows})["problem"]["row"] == rows[2]["id"]


def test_a_suspended_job_waits_until_a_remedy_or_a_stage_resumes_it():
    host, held = rows = rows_of(node("a"), job("train", 1, suspend=True))
    assert ask("cycle", rows)["waiting"] == ["podgroup/default/train"]
    assert ask("fairness", rows)["drf"]["order"] == []
    (resume,) = ask("why", rows, name="podgroup/default/train")["remedies"]
    later = resume["rows"][1] | {"id": "later", "stage": "2"}
    assert result(resume["rows"]) == result([host, held, later]) == {"default/train-00000": "a"}
    assert result([host, resume["rows"][1], held | {"id": "later", "stage": "2"}]) == {}


def test_a_scenario_that_repeats_a_job_with_another_template_opens():
    host, first, second = rows_of(kueue.node(), *(unqueued_job(gpus) for gpus in (1, 2)))
    rows = [host, first, second | {"stage": "2"}]
    assert len(result(rows)) == 1
    assert (
        ask("cycle", rows)["warnings"][-1] == "Job/default/a: the update is refused, so the workload is submitted anew"
    )


def unqueued_job(gpus):
    return kueue.job("a", "", gpus=gpus) | {"metadata": {"name": "a"}}
