"""Write training-and-inference.jsonl.gz: ten days in which three training teams share a cluster with inference.

The training jobs are real. They are those of three virtual clusters in philly-10-days.csv.gz that ran for less than a
day, with their arrival times, GPUs and run times. Each is one PodGroup.

The inference jobs, the nodes and the queues' weights are made up. Each day's inference jobs arrive within one hour.
Each is a tree that needs one of its two or three replicas, and runs faster with more. A replica needs both its gangs,
in one rack:

    infer-7                      CompositePodGroup, minGroupCount 1
      infer-7-0                  CompositePodGroup, minGroupCount 2
        infer-7-0-prefill        PodGroup, 1 pod of 2 GPUs
        infer-7-0-decode         PodGroup, 2 pods of 1 GPU
      infer-7-1                  a second replica

Usage: python examples/training_and_inference.py [OUTPUT]
"""

import csv
import gzip
import json
import random
import sys
from pathlib import Path

HERE = Path(__file__).parent
HOUR, DAY = 3600, 86_400
DAYS = 10
NODES, NODES_IN_RACK, GPUS_OF_NODE = 4, 2, 8
VIRTUAL_CLUSTERS = ("103959", "b436b2", "e13805")
WEIGHTS = {"inference": 2, **{f"philly-{name}": 1 for name in VIRTUAL_CLUSTERS}}
INFERENCE_JOBS_A_DAY = 8
ROLES = {"prefill": (1, 2), "decode": (2, 1)}
"""The pods of each gang in a replica, and the GPUs of each pod."""


def manifest(api, kind, name, **parts):
    return {"apiVersion": api, "kind": kind, "metadata": {"name": name}, **parts}


def cluster():
    for number in range(NODES):
        node = manifest(
            "v1", "Node", f"gpu-{number}", status={"allocatable": {"nvidia.com/gpu": GPUS_OF_NODE, "pods": 110}}
        )
        node["metadata"]["labels"] = {"rack": f"rack-{number // NODES_IN_RACK}"}
        yield node
    for name, weight in WEIGHTS.items():
        yield manifest("scheduling.volcano.sh/v1beta1", "Queue", name, spec={"weight": weight})


def composite(name, minimum, **spec):
    spec["schedulingPolicy"] = {"gang": {"minGroupCount": minimum}}
    return manifest("scheduling.k8s.io/v1beta1", "CompositePodGroup", name, spec=spec)


def gang(name, pods, gpus, **spec):
    """Return a PodGroup and its pods."""
    spec["schedulingPolicy"] = {"gang": {"minCount": pods}}
    container = {"name": "main", "image": "example", "resources": {"limits": {"nvidia.com/gpu": gpus}}}
    pod_spec = {"schedulingGroup": {"podGroupName": name}, "containers": [container]}
    members = [manifest("v1", "Pod", f"{name}-{number}", spec=pod_spec) for number in range(pods)]
    return [manifest("scheduling.k8s.io/v1beta1", "PodGroup", name, spec=spec), *members]


def inference_tree(name, replicas):
    def template(role):
        return {"workloadRef": {"workloadName": name, "templateName": role}}

    in_one_rack = {"schedulingConstraints": {"topology": [{"key": "rack"}]}}
    objects = [composite(name, 1, **template("root"))]
    for number in range(replicas):
        replica = f"{name}-{number}"
        objects.append(
            composite(replica, len(ROLES), parentCompositePodGroupName=name, **template("replica"), **in_one_rack)
        )
        for role, (pods, gpus) in ROLES.items():
            objects += gang(f"{replica}-{role}", pods, gpus, parentCompositePodGroupName=replica, **template(role))
    return objects


def submitted(objects, time, queue, seconds):
    """Return the events that add a job. Its first object is its root, which names the queue and the duration."""
    annotations = {"scheduling.volcano.sh/queue-name": queue, "gangsched.dev/duration": f"{seconds}s"}
    objects[0]["metadata"]["annotations"] = annotations
    return [{"t": time, "add": each} for each in objects]


def real_training():
    with gzip.open(HERE / "philly-10-days.csv.gz", "rt") as file:
        rows = list(csv.DictReader(file))
    for number, row in enumerate(rows):
        seconds, gpus = int(row["duration_s"]), int(row["num_gpus"])
        if row["vc"] in VIRTUAL_CLUSTERS and seconds < DAY:
            pods = max(1, gpus // GPUS_OF_NODE)
            objects = gang(f"train-{number}", pods, gpus // pods)
            yield from submitted(objects, int(row["submit_s"]), f"philly-{row['vc']}", seconds)


def made_up_inference():
    draw = random.Random(1).random  # only random() gives the same numbers in every version of Python
    arrivals = sorted(day * DAY + int((9 + draw()) * HOUR) for day in range(DAYS) for _ in range(INFERENCE_JOBS_A_DAY))
    for number, time in enumerate(arrivals):
        replicas, seconds = 2 + int(draw() * 2), int((1 + draw()) * HOUR)
        yield from submitted(inference_tree(f"infer-{number}", replicas), time, "inference", seconds)


def trace():
    yield {"gangsched_trace": 1, "name": "real training jobs of Philly, and made-up inference trees"}
    yield from ({"t": 0, "add": each} for each in cluster())
    yield from sorted([*real_training(), *made_up_inference()], key=lambda event: event["t"])


if __name__ == "__main__":
    output = Path(sys.argv[1]) if len(sys.argv) > 1 else HERE / "training-and-inference.jsonl.gz"
    text = "".join(json.dumps(line) + "\n" for line in trace())
    output.write_bytes(gzip.compress(text.encode(), mtime=0))
