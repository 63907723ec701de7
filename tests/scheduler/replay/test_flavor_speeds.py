"""A listed Workload's flavors say on which model it ran, so that a speed does not count twice."""

import json

import pytest

from gangsched import replay_trace
from gangsched_framework.gpus import GPU_MODEL
from tests import kueue_manifests as kueue
from tests.scheduler.traces.lists.test_workload_list import as_list, column, pod_set, warnings, workload

SPEEDS = {"H100": 2, "A100": 0.5}


def node(model, pool=None):
    manifest = kueue.node(model.lower(), 8, pool or model.lower())
    manifest["metadata"]["labels"][GPU_MODEL] = model
    return manifest


def ran_on(flavor, name="job", **more):
    manifest = workload(name, 0, 0, 100, **more)
    manifest["status"]["admission"] = {"podSetAssignments": [{"name": "main", "flavors": {kueue.GPU: flavor}}]}
    return manifest


@pytest.fixture
def replay(tmp_path):
    def play(*items, **options):
        (tmp_path / "list.json").write_text(json.dumps(as_list(list(items))))
        return replay_trace(tmp_path / "list.json", format="workloads", speed=SPEEDS, quiet=True, **options)

    return play


@pytest.mark.parametrize(("flavor", "moved_to", "seconds"), [("h100", "h100", 100), ("h100", "a100", 400)])
def test_a_duration_is_that_on_the_model_of_the_flavor(replay, flavor, moved_to, seconds):
    queues = [kueue.flavor(moved_to), *kueue.queue("x", {moved_to: 8})]
    run = replay(ran_on(flavor), kueue.flavor(flavor), node("A100"), node("H100"), policy="kueue", queues=queues)
    assert (column(run, "duration"), "speed 1" in warnings(run)) == ({"job": seconds}, False)


def test_the_flavors_of_the_queues_file_serve_a_list_that_has_none(replay):
    queues = [kueue.flavor("h100"), *kueue.queue("x", {"h100": 8})]
    run = replay(ran_on("h100"), node("A100"), node("H100"), policy="kueue", queues=queues)
    assert column(run, "duration") == {"job": 100}


def test_the_list_s_flavor_counts_if_a_change_gives_it_other_nodes(replay):
    queues = [kueue.kueue("ResourceFlavor", "h100", nodeLabels={"pool": "a100"}), *kueue.queue("x", {"h100": 8})]
    run = replay(ran_on("h100"), kueue.flavor("h100"), node("A100"), node("H100"), policy="kueue", queues=queues)
    assert column(run, "duration") == {"job": 400}


def test_a_flavor_over_several_models_causes_a_warning_unless_the_job_selects_one(replay):
    cluster = kueue.flavor("all"), node("A100", "all"), node("H100", "all")
    assert "so the replay takes each duration as the time at speed 1" in warnings(replay(ran_on("all"), *cluster))
    choosy = ran_on("all", sets=[pod_set(nodeSelector={GPU_MODEL: "H100"})])
    assert column(replay(choosy, *cluster), "duration") == {"job": 100}


def test_a_flavor_without_labels_says_nothing_about_the_nodes_of_a_study(replay):
    history = ran_on("default"), kueue.kueue("ResourceFlavor", "default")
    assert column(replay(*history, nodes="1x8gpu,model=H100"), "duration") == {"job": 50}
    assert column(replay(*history, node("H100")), "duration") == {"job": 100}


def test_the_estimate_of_a_waiting_job_has_the_speed_of_its_queue_s_other_jobs(replay):
    run = replay(ran_on("h100"), workload("waits", 50), kueue.flavor("h100"), node("H100"))
    assert column(run, "duration") == {"job": 100, "waits": 100}
