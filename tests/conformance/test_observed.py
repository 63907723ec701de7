"""Cases whose answer was observed on a real Kueue, Volcano, autoscaler or controller. README.md has their format."""

import csv
import json
import re
import shlex
from collections import Counter, defaultdict
from pathlib import Path
from statistics import mean

import pytest
import yaml

from gangsched import Engine
from tests.conformance.answers import agrees, look_up
from tests.scheduler.cli.command import gangsched, gangsched_json

OBSERVED = Path(__file__).with_name("observed")
TEXTS = {file.parent: file.read_text(encoding="utf-8") for file in sorted(OBSERVED.glob("*/*/case.yaml"))}
TIMED = OBSERVED / "kueue/timed-contended-run"
LOADER = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
SECOND = 10**9
ROLES = ("jobset.sigs.k8s.io/replicatedjob-name", "training.kubeflow.org/replica-type")
INDEX = "batch.kubernetes.io/job-completion-index"
KEYS = {
    "steps": {"by"},
    "command": {"exit", "json", "contains", "bound", "differs_reason"},
    "why": set(),
}
"""The key that makes each sort of case, and the other keys that it may have."""

pytestmark = [
    pytest.mark.conformance,
    pytest.mark.filterwarnings("ignore::gangsched_framework.errors.GangschedWarning"),
]


def folders_with(key):
    return [folder for folder, text in TEXTS.items() if f"\n{key}:" in text]


def cases_with(key):
    return pytest.mark.parametrize("case", folders_with(key), ids=lambda f: f"{f.parent.name}/{f.name}", indirect=True)


@pytest.fixture
def case(request, monkeypatch):
    """The content of a case.yaml. Its folder is the current one."""
    monkeypatch.chdir(request.param)
    content = yaml.load(TEXTS[request.param], LOADER)
    (sort,) = KEYS.keys() & content.keys()
    assert content.keys() <= {"about", sort, *KEYS[sort]}, "a key that no test reads"
    return content


def test_every_case_is_played_and_says_how_its_answer_is_known():
    played = [folder for key in KEYS for folder in folders_with(key)]
    assert sorted([*played, TIMED]) == sorted(OBSERVED.glob("*/*"))
    origin = re.compile(r"([Oo]bserved( once)? on|timed on|dump of) (Kueue|Volcano|cluster-autoscaler|JobSet) ")
    assert [folder.name for folder, text in TEXTS.items() if not origin.search(" ".join(text.split()))] == []


# --- steps on an engine -----------------------------------------------------------------------------------------------


@cases_with("steps")
def test_the_bound_pods_after_each_step(case):
    engine = Engine()
    for number, step in enumerate(case["steps"]):
        play(step, engine)
        places = places_of_jobs(engine, step.get("by", case.get("by", "kubernetes.io/hostname")))
        bound = {job: Counter(nodes) for job, nodes in places.items() if step.get("only", job) == job}
        assert bound == step["bound"], f"step {number}"
        for job, nodes in step.get("ranks", {}).items():
            assert places[job] == nodes, f"step {number}"


def play(step, engine):
    if "loseNode" in step:  # as in a cluster, its pods go too; the step's `apply` makes the Job replace them
        engine.delete(f"node/{step['loseNode']}")
        for pod in list(engine.cluster.pods.values()):
            if pod.node_name == step["loseNode"]:
                engine.delete(f"pod/{pod.key}")
    if "apply" in step:
        engine.apply(*step["apply"])
    if "finish" in step:
        engine.finish(step["finish"])
    if "finishPod" in step:
        engine.finish("pod/" + min(engine.cluster.jobs[step["finishPod"]].pods, key=rank).key)
    if "delete" in step:
        engine.delete(step["delete"])
    engine.run_until(engine.now + step.get("wait", 5) * SECOND)


def rank(pod):
    return int(pod.labels.get(INDEX, 0))


def places_of_jobs(engine, label):
    """Job, or job/role -> this label of the node of each bound pod, in the order of the pods' indexes."""
    bound = [(pod, view.node) for view in engine.cluster.nodes.values() for pod in view.pods]
    places = defaultdict(list)
    for pod, node in sorted(bound, key=lambda pair: rank(pair[0])):
        roles = [pod.labels[key] for key in ROLES if key in pod.labels]
        places["/".join([pod.name.split("-")[0], *roles])].append(node.labels[label])
    return places


# --- commands ---------------------------------------------------------------------------------------------------------


@cases_with("command")
def test_the_answer_of_a_command(case):
    result = gangsched(*shlex.split(case["command"]))
    assert agrees(result.exit_code, case.get("exit", 0)), result.stderr
    answer = json.loads(result.stdout)
    differing = [path for path, want in case.get("json", {}).items() if not agrees(look_up(answer, path), want)]
    assert bool(differing) == ("differs_reason" in case), differing
    for words in case.get("contains", []):
        assert words.lower() in result.stdout.lower()
    for job, count in case.get("bound", {}).items():
        assert (
            sum(key.startswith(f"default/{job}-") and bool(pod["node"]) for key, pod in answer["pods"].items()) == count
        )


@cases_with("why")
def test_why_a_job_waits(case):
    want = case["why"]
    answer = gangsched_json("why", want["job"], "-f", "in.yaml")
    assert answer["state"] == want.get("state", "waiting")
    assert answer["cause"] in want["cause"] if "cause" in want else answer["cause"] not in want["notCauses"]
    own_words = json.dumps([answer["summary"], answer["details"]])  # the messages that it quotes do not count
    for pattern in want.get("names", []):
        assert re.search(pattern, own_words, re.IGNORECASE)
    remedies = answer["remedies"]
    if "remedy" in want:
        freeing = [remedy["text"] for remedy in remedies if remedy["kind"] in ("wait-for-jobs", "delete-jobs")]
        assert re.search(want["remedy"], "\n".join(freeing))
    offered = {step["kind"] for remedy in remedies for step in [remedy, *(remedy.get("steps") or [])]}
    assert not offered.intersection(want.get("notRemedies", []))


# --- a timed run ------------------------------------------------------------------------------------------------------


def test_each_queue_waits_about_as_long_as_on_a_real_kueue():
    rows = list(csv.DictReader((TIMED / "jobs.csv").read_text(encoding="utf-8").splitlines()))
    starts = last_starts(rows)
    assert len(starts) == len(rows)
    for queue in "xyz":
        own = [row for row in rows if row["queue"] == queue]
        real = mean(float(row["start"]) - int(row["submit"]) for row in own)
        ours = mean(starts[row["name"]] - int(row["submit"]) for row in own)
        assert real / 2 <= ours <= real * 2, queue


def last_starts(rows):
    """Play the jobs second by second. Returns when the run that each job completed began."""
    latency = 2  # what the real controllers lost for each Job
    engine, running, completed = Engine(), {}, {}
    engine.apply(TIMED / "cluster.yaml")

    def running_since(now):
        engine.run_ready()
        names = [key.rpartition("/")[2] for key, job in engine.cluster.jobs.items() if job.state == "running"]
        return {name: running.get(name, now) for name in names}

    for now in range(400):
        for row in rows:
            name = row["name"]
            if name in running and now >= running[name] + int(row["duration"]) + latency:
                completed[name] = running[name]
                engine.finish(f"job/lab/{name}")
                running = running_since(now)
            if now == int(row["submit"]):
                engine.apply(job_of(row))
        running = running_since(now)
        engine.run_until(engine.now + SECOND)
    return completed


def job_of(row):
    labels = {"kueue.x-k8s.io/queue-name": row["queue"], "kueue.x-k8s.io/priority-class": row["priority_class"]}
    container = {"name": "main", "image": "train", "resources": {"limits": {"nvidia.com/gpu": row["gpus_per_pod"]}}}
    template, pods = {"spec": {"restartPolicy": "Never", "containers": [container]}}, int(row["pods"])
    spec = {"suspend": True, "parallelism": pods, "completions": pods, "template": template}
    metadata = {"name": row["name"], "namespace": "lab", "labels": labels}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": spec}
