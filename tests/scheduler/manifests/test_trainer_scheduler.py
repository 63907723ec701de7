"""Trainer creates a PodGroup for Volcano, but leaves the pods' schedulerName alone."""

import pytest

from tests.scheduler.why.manifests import loaded, node, obj, template

TRAINER = "trainer.kubeflow.org/v1alpha1"
WARNING = (
    "TrainJob/tune: gangsched gives its pods to Volcano, but Trainer sets no schedulerName, so a cluster's default "
    "scheduler would start them one by one; set schedulerName: volcano in each pod template of its runtime"
)


def train_job(policy, **pod_spec):
    job = {"name": "node", "template": {"spec": {"parallelism": 2, "template": template(1, **pod_spec)}}}
    runtime = {"podGroupPolicy": {policy: {}}, "template": {"spec": {"replicatedJobs": [job]}}}
    return [
        obj(TRAINER, "ClusterTrainingRuntime", "site", spec=runtime),
        obj(TRAINER, "TrainJob", "tune", spec={"runtimeRef": {"name": "site"}}),
    ]


@pytest.mark.parametrize(
    ("manifests", "scheduler", "warnings"),
    [
        (train_job("volcano"), "volcano", 1),
        (train_job("volcano", schedulerName="volcano"), "volcano", 0),
        (train_job("coscheduling"), "default-scheduler", 0),
    ],
)
def test_a_runtime_for_volcano_must_name_it_as_the_scheduler(manifests, scheduler, warnings):
    engine = loaded(node("n"), *manifests)
    engine.run()
    assert [engine.core.pod(key).scheduler_name for key in engine.bindings] == [scheduler] * 2
    assert sum(text.endswith(WARNING) for text in engine.warnings) == warnings
