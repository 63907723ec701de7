"""A pod on a lost node is missing from its job, and its GPUs are held."""

import pytest

from gangsched import Engine, Recorder, compare, replay_trace
from gangsched._version import __version__
from gangsched_framework.durations import DURATION, SECOND
from tests.scheduler.host.time.trees import composite, gang


def node(name, ready="True"):
    status = {"allocatable": {"nvidia.com/gpu": 8, "pods": 110}, "conditions": [{"type": "Ready", "status": ready}]}
    return {"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}, "status": status}


def training_job(**spec):
    container = {"name": "pytorch", "image": "train", "resources": {"limits": {"nvidia.com/gpu": 8}}}
    roles = {"Worker": {"replicas": 2, "template": {"spec": {"containers": [container]}}}}
    metadata = {"name": "train", "annotations": {DURATION: "1h"}}
    spec = {"pytorchReplicaSpecs": roles, **spec}
    return [{"apiVersion": "kubeflow.org/v1", "kind": "PyTorchJob", "metadata": metadata, "spec": spec}]


def with_pause(job, **options):
    """The second of two nodes is not Ready for 240 seconds."""
    events = [{"t": 0, "add": [node("n0"), node("n1"), *job]}]
    events += [{"t": 600, "update": node("n1", "False")}, {"t": 840, "update": node("n1")}]
    return replay_trace([{"gangsched_trace": 1}, *events], quiet=True, **options)


@pytest.mark.quick(every=1)
@pytest.mark.parametrize(
    ("job", "late", "held_gpus"),
    [
        pytest.param(gang("g", "1h", 2), 240, 16, id="a gang"),
        pytest.param(gang("g", "1h", 2, minimum=1), 120, 8, id="an elastic gang"),
        pytest.param(
            [composite("t", 2), *gang("a", "1h", parent="t"), *gang("b", "1h", parent="t")], 240, 8, id="a child"
        ),
        pytest.param(training_job(), 240, 16, id="without a gang"),
        pytest.param(training_job(elasticPolicy={"minReplicas": 1}), 120, 8, id="elastic without a gang"),
    ],
)
def test_a_pause_is_delay_and_no_useful_time(job, late, held_gpus):
    replay = with_pause(job)
    (row,) = replay.whole_jobs
    assert (row["finished"], row["queued"], row["below_full_size"]) == (3600 + late, 0, 240)
    assert row["delay"] == row["delay_below_full_size"] == late
    assert [replay.summary["gpu_seconds"][part] for part in ("useful", "held")] == [16 * 3600, held_gpus * 240]


def test_a_checkpoint_carries_a_pause(tmp_path):
    engine = Engine()
    Recorder(engine)
    engine.apply(node("n0"), node("n1"), gang("g", "1h", 2))
    engine.run_until("10m", lambda: engine.apply(node("n1", "False")))
    engine.run_until("12m")
    engine.save(tmp_path / "saved.json")
    loaded = Engine.load(tmp_path / "saved.json")
    loaded.run_until("13m", lambda: loaded.apply(gang("g", "1h", 2)[0]))
    loaded.run_until("14m", lambda: loaded.apply(node("n1")))
    loaded.run_until("20m")
    job = loaded.api_server.job_records.of_pod(loaded.cluster.pods["default/g-0"])
    assert job.weighted_time_below_full_size(loaded.now) == 240 * SECOND


@pytest.mark.parametrize(
    "job",
    [gang("g", "1h", 2), [composite("t", 2, "1h"), *gang("a", parent="t"), *gang("b", parent="t")]],
    ids=["a gang", "a tree"],
)
def test_a_run_folder_that_has_missed_a_pause_is_flagged(job, tmp_path):
    with_pause(job, out=tmp_path)
    assert not compare(runs={"a": tmp_path, "b": tmp_path}).runs[0].warnings
    for file, today, before in (("summary.json", "or pause for a lost node", ""), ("run.json", __version__, "2.2.0")):
        (tmp_path / file).write_text((tmp_path / file).read_text().replace(today, before))
    assert any(
        "a pause on a lost node" in text for text in compare(runs={"a": tmp_path, "b": tmp_path}).runs[0].warnings
    )
