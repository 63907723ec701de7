"""An edit of a cluster's workload, and a workload in a second stage, are updates that follow the engine's rules."""

from pathlib import Path

import pytest

from gangsched.builder import limits
from gangsched.builder.actions import answer
from tests.rollout_manifests import deployment, leader_worker_set, nodes, stateful_set
from tests.scheduler.builder.scenarios import ask, imported, leaving, picture, pictures, result, row
from tests.scheduler.why.manifests import as_list

ROLLOUT = Path(__file__).parents[3] / "examples" / "rollout"
OLD_PODS = {f"default/web-5bf9c6d7f8-{end}": f"gpu-{at}" for at, end in enumerate(("7xk2p", "b9wqd", "m4tzl"), 1)}
SPARE = row("node", "spare", cpu=96, gpu=8, stage=2)


def edited_dump(old, new):
    """The rows of the dump, as the page has them after an edit of the Deployment's YAML."""
    rows = imported((ROLLOUT / "dump.yaml").read_text())
    web = next(each for each in rows if each.get("name") == "Deployment/web")
    assert old in web["extra"]
    web |= {"imported": web["extra"], "extra": web["extra"].replace(old, new, 1), "edited": "extra"}
    return rows


def test_more_replicas_of_a_dumped_workload_wait_for_a_node_and_then_bind():
    rows = edited_dump("replicas: 3", "replicas: 4")
    recording = ask("cycle", rows)
    (waiting,) = recording["waiting"]
    why = ask("why", rows, name=waiting)
    assert (result(rows), why["cause"], recording["warnings"]) == (OLD_PODS, "capacity", [])
    assert result([*rows, SPARE]) == OLD_PODS | {waiting.removeprefix("pod/"): "spare"}
    with_node = next(each["rows"] for each in why["remedies"] if each["text"].startswith("add 1 node"))
    assert len(result(with_node)) == 4


def test_fewer_replicas_of_a_dumped_workload_free_a_node():
    rows = edited_dump("replicas: 3", "replicas: 2")
    assert len(result(rows)) == 2
    assert picture(rows, "Result")[0]["title"] == "Result: 2 of 2 pods bound"


def test_a_new_image_of_a_dumped_workload_rolls_out():
    rows = edited_dump("server:v1", "server:v2")
    assert result(rows) == OLD_PODS
    rolled_out = result([*rows, SPARE])
    assert (len(rolled_out), rolled_out.keys() & OLD_PODS.keys()) == (3, set())


def test_an_update_in_the_stage_of_its_dump_gets_a_notice_whose_stage_makes_it_a_rollout():
    rows = imported("---\n".join((ROLLOUT / name).read_text() for name in ("dump.yaml", "new-image.yaml")))
    (notice,) = ask("cycle", rows)["warnings"]
    assert notice.endswith("let it arrive in stage 2.")
    rows[-1]["stage"] = "2"
    assert ask("cycle", rows)["warnings"] == []
    assert picture(rows, "Result")[0]["title"] == "Result: 3 of 4 pods bound"


def test_an_edit_survives_an_export_which_says_that_run_differs():
    rows = edited_dump("replicas: 3", "replicas: 4")
    exported = ask("export", [*rows, SPARE])
    assert exported["note"].startswith("Warning")
    assert len(result(imported(exported["yaml"]))) == 4


@pytest.mark.parametrize("replicas", [2, 4])
def test_the_fairness_view_follows_an_edit(replicas):
    (queue,) = ask("fairness", edited_dump("replicas: 3", f"replicas: {replicas}"))["drf"]["queues"]
    assert queue["request"]["nvidia.com/gpu"] == 8 * replicas


@pytest.mark.parametrize("typed", ["", "metadata: 5", "metadata:\n  name: web\nkind: Deployment", "kind: ["])
def test_a_half_typed_edit_is_a_problem_and_no_crash(typed):
    rows = [each | {"extra": typed} if "imported" in each else each for each in edited_dump("web", "web")]
    for action in ("cycle", "fairness", "export"):
        assert answer(action, {"rows": rows})["problem"]["field"] == "extra"


def test_an_edit_does_not_count_the_dumped_pods_twice(monkeypatch):
    monkeypatch.setattr(limits, "MAX_PODS", 4)
    assert result(edited_dump("replicas: 3", "replicas: 4")) == OLD_PODS


@pytest.mark.parametrize("typed", ["replicas: many", "replica: 4"])
def test_a_bad_edit_is_blamed_on_its_row(typed):
    rows = edited_dump("replicas: 3", typed)
    web = next(each for each in rows if "imported" in each)
    assert answer("cycle", {"rows": rows})["problem"]["row"] == web["id"]


def test_a_later_stage_of_a_dumped_workload_gets_stuck_on_a_full_cluster():
    *dump, update = imported(f"{(ROLLOUT / 'dump.yaml').read_text()}---\n{(ROLLOUT / 'new-image.yaml').read_text()}")
    rows = [*dump, update | {"stage": "2"}]
    assert (result(rows), leaving(rows)) == (OLD_PODS, [])
    assert picture(rows, "Result")[0]["title"] == "Result: 3 of 4 pods bound"
    assert picture(rows, "Stage 2")[0]["title"].endswith(", 1 pod")
    remedies = ask("why", rows, name=ask("cycle", rows)["waiting"][0])["remedies"]
    freed = next(each["rows"] for each in remedies if "maxUnavailable" in each["text"])
    assert [each.get("stage") for each in freed if "maxUnavailable" in each.get("extra", "")] == ["2"]
    assert (len(result(freed)), result(freed).keys() & OLD_PODS.keys()) == (3, set())


def in_two_stages(machines, first, second):
    *cluster, update = imported(as_list([*nodes(machines), first, second]))
    return [*cluster, update | {"stage": "2"}]


def requested_gpus(rows):
    (queue,) = ask("fairness", rows)["drf"]["queues"]
    return queue["request"]["nvidia.com/gpu"]


@pytest.mark.parametrize(("of_first", "of_second", "pods"), [("1", "2", 5), ("1", "1", 5), ("2", "1", 3)])
def test_the_fairness_view_has_only_the_last_version_of_a_workload(of_first, of_second, pods):
    larger = deployment("v2")
    larger["spec"]["replicas"] = 5
    *cluster, first, second = imported(as_list([*nodes(1), deployment("v1"), larger]))
    assert requested_gpus([*cluster, first | {"stage": of_first}, second | {"stage": of_second}]) == 8 * pods


def test_the_fairness_view_keeps_the_pods_of_a_deployment_that_is_then_paused():
    assert requested_gpus(in_two_stages(3, deployment("v1"), deployment("v2", gpus=4, paused=True))) == 8 * 3


@pytest.mark.parametrize("spare_gpus", [8, 4])
def test_the_fairness_view_replaces_the_pods_of_a_dump_and_its_export_blames_no_absent_scheduler(spare_gpus):
    """With 4 spare GPUs, the command's queue holds the same as the view's, but requests twice as much."""
    *dump, update = imported(f"{(ROLLOUT / 'dump.yaml').read_text()}---\n{(ROLLOUT / 'new-image.yaml').read_text()}")
    rows = [*dump, row("node", "spare", cpu=96, memory="1Ti", gpu=spare_gpus), update | {"stage": "2"}]
    assert requested_gpus(rows) == 8 * 3
    assert ask("export", rows, view="fairness")["note"].endswith("applies all stages and edits at once.")


@pytest.mark.parametrize(("service", "machines", "pods"), [(deployment, 4, 3), (stateful_set, 3, 3)])
def test_a_rollout_replaces_one_pod_at_a_time(service, machines, pods):
    rows = in_two_stages(machines, service("v1"), service("v2"))
    steps = leaving(rows)
    assert [len(left) for _, left in steps] == [1] * pods
    assert all("stops" in title for title, _ in steps)
    assert len(result(rows)) == pods


def test_each_pod_and_group_of_a_rollout_is_drawn():
    rows = in_two_stages(4, leader_worker_set("v1", 2), leader_worker_set("v2", 2))
    assert [len(left) for _, left in leaving(rows)] == [2, 2]
    assert all("type" in item for _, items in pictures(rows) for key, item in items.items() if key != "queue")
    assert len(result(rows)) == 4


def test_a_workload_that_is_scaled_in_a_later_stage_is_no_duplicate():
    rows = in_two_stages(3, deployment("v1", 2), deployment("v1", 3))
    assert (len(result(rows)), ask("cycle", rows)["warnings"]) == (3, [])
