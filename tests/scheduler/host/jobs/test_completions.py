"""A Job creates its later completions from a sample of its pods, with the result of expanding it whole."""

import json
import random
from unittest.mock import patch

import pytest
from attrs import evolve

from gangsched import Engine, replay_trace
from gangsched.host.jobs.completions import Completions
from gangsched.manifests.workloads.workload import Workload
from tests.budget import seeds
from tests.kueue_manifests import node, template

MIN_MEMBER = {"scheduling.volcano.sh/group-min-member": "1"}


def job_spec(parallelism, completions, mode="NonIndexed", seconds=100, **pod):
    plain = template(1, seconds)
    pods = {**plain, "spec": {**plain["spec"], **pod}}
    return {"parallelism": parallelism, "completions": completions, "completionMode": mode, "template": pods}


def job(spec, **metadata):
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "j", **metadata}, "spec": spec}


def job_set(*specs, **fields):
    jobs = [{"name": f"r{number}", "template": {"spec": spec}} for number, spec in enumerate(specs)]
    spec = {"replicatedJobs": jobs, "failurePolicy": {"maxRestarts": 9}, **fields}
    return {"apiVersion": "jobset.x-k8s.io/v1alpha2", "kind": "JobSet", "metadata": {"name": "j"}, "spec": spec}


def gang(**policy):
    return {"scheduling": {"schedulingPolicy": {"gang": policy}}}


SHAPES = {
    "job": lambda *sizes: job(job_spec(*sizes)),
    "gang": lambda *sizes: job(job_spec(*sizes) | gang(minCount=1)),
    "volcano": lambda *sizes: job(job_spec(*sizes, schedulerName="volcano"), annotations=MIN_MEMBER),
    "failing indexes": lambda parallelism, completions, _: job(
        job_spec(parallelism, completions, "Indexed") | {"backoffLimitPerIndex": 0}
    ),
    "job set": lambda *sizes: job_set(job_spec(*sizes), job_spec(2, 2, sizes[2], 170), job_spec(1, 3, seconds=70)),
    "job set as a gang": lambda *sizes: job_set(job_spec(*sizes), job_spec(1, 3, seconds=70), **gang()),
}


def replay(folder, events, gpus, **options):
    lines = [{"gangsched_trace": 1}, *({"t": time, verb: body} for time, verb, body in events)]
    (folder / "t.jsonl").write_text("".join(json.dumps(line) + "\n" for line in lines))
    return replay_trace(folder / "t.jsonl", [node("a", gpus), node("b", 1)], quiet=True, **options)


@pytest.mark.quick(only=["volcano-0", "job set as a gang-0"])
@pytest.mark.parametrize("seed", seeds(3, 40))
@pytest.mark.parametrize("shape", SHAPES)
def test_samples_give_the_pods_of_a_whole_expansion(shape, seed, tmp_path, monkeypatch):
    draw = random.Random(f"{shape} {seed}")
    parallelism, completions, mode = draw.randint(2, 6), draw.randint(7, 20), draw.choice(("Indexed", "NonIndexed"))
    events = [(0, "add", SHAPES[shape](parallelism, completions, mode))]
    if "job set" not in shape and draw.random() < 0.5:
        events.append((draw.randint(101, 300), "update", SHAPES[shape](draw.randint(1, 6), completions, mode)))
    down, deletion = draw.randint(1, 400), draw.randint(1, 6)
    options = {"policy": draw.choice((None, "kueue")), "failures": [{"node": "b", "down": down, "up": down + 50}]}
    gpus = draw.choice((2, 8))

    def pods():
        instants = iter(range(10**6))

        def delete_a_pod(player):
            if next(instants) == deletion and (keys := sorted(player.engine.core.world.pods)):
                player.engine.delete(player.engine.core.pod(keys[0]))

        return replay(tmp_path, events, gpus, on_instant=delete_a_pod, **options).pods

    sampled = pods()
    monkeypatch.setattr(Completions, "takes_samples", False)
    assert sampled == pods()


@pytest.mark.quick(only=["job-Indexed"])
@pytest.mark.parametrize("mode", ["Indexed", "NonIndexed"])
@pytest.mark.parametrize("shape", ["job", "gang", "volcano", "job set"])
def test_the_work_of_expanding_is_linear_in_the_completions(shape, mode, tmp_path):
    with patch.object(Workload, "_pod", autospec=True, side_effect=Workload._pod) as made:
        found = replay(tmp_path, [(0, "add", SHAPES[shape](60, 120, mode))], 1)
    assert found.summary["pods"]["finished"] == 120 + 5 * (shape == "job set")
    assert made.call_count < 5 * 120


def test_a_fork_does_not_see_the_later_pods_of_its_origin():
    engine = Engine()
    engine.apply(node(), job(job_spec(2, 6)))
    engine.finish("default/j-00000")
    fork = engine.fork()
    engine.finish("default/j-00001")
    assert [pod.name for pod in fork.api_server.workloads.applied["Job/default/j"].pods] == ["j-00001", "j-00002"]
    fork.finish("default/j-00002")
    assert sorted(fork.cluster.pods) == ["default/j-00001", "default/j-00003"]


@pytest.mark.parametrize(("completions", "left"), [(3, ["j-00002", "j-00003"]), (2, [])])
def test_a_checkpoint_that_does_not_list_the_jobs_with_later_pods_goes_on(completions, left):
    engine = Engine()
    engine.apply(node(), job(job_spec(2, completions)))
    applied = engine.api_server.workloads.applied
    applied["Job/default/j"] = evolve(applied["Job/default/j"], jobs_with_later_pods=None)
    engine.delete("pod/j-00001")
    engine.finish("default/j-00000")
    assert [pod.name for pod in engine.cluster.pods.values()] == left
