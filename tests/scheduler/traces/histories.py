"""One history of Jobs under Kueue, written in each form that a replay reads."""

import json
from collections import defaultdict
from typing import NamedTuple

from gangsched.live.recording.record import Recorder
from tests.scheduler.live.scripted import changed, deleted
from tests.scheduler.traces.lists.test_workload_list import as_list, at, condition, pod_set, workload

FORMS = ("workloads", "dump", "dump without jobs", "recording")
QUEUE = "kueue.x-k8s.io/queue-name"


class Job(NamedTuple):
    """Each run is its start and its end. Kueue evicted all but the last, which may have neither."""

    name: str
    queue: str
    came: int
    pods: int
    runs: list
    priority: int = 0
    kind: str = "batch/v1/Job"
    between: str = ""
    """The kind of its pods' owner, if the job creates a new one for each run."""

    @property
    def owners(self):
        return _owners(self.kind, self.name)

    @property
    def spec(self):
        container = {"name": "main", "image": "work", "resources": {"limits": {"nvidia.com/gpu": "8"}}}
        of_class = {"priorityClassName": "high", "priority": self.priority} if self.priority else {}
        return {"containers": [container], "restartPolicy": "Never", **of_class}


def _owners(kind, name):
    version, _, kind = kind.rpartition("/")
    return [{"apiVersion": version, "kind": kind, "name": name, "uid": f"uid-{name}", "controller": True}]


def metadata(name, created, **more):
    named = {"name": name, "namespace": "default", "uid": f"uid-{name}", "resourceVersion": "1"}
    return named | {"creationTimestamp": at(created)} | more


def its_workload(job):
    *earlier, (started, ended) = job.runs
    more = [condition("Evicted", started, "False")] if earlier and started is not None else []
    if earlier and started is None:
        more = [condition("Evicted", earlier[-1][1]), condition("Admitted", earlier[-1][1], "False")]
    sets = [pod_set(job.pods) | {"template": {"spec": job.spec}}]
    manifest = workload(
        f"job-{job.name}", job.came, started, ended, *more, sets=sets, queueName=job.queue, priority=job.priority
    )
    manifest["metadata"] = metadata(f"job-{job.name}", job.came, ownerReferences=job.owners)
    if earlier:
        manifest["status"]["accumulatedPastExecutionTimeSeconds"] = sum(end - start for start, end in earlier)
    return manifest


def its_job(job):
    started, ended = job.runs[-1]
    spec = {
        "parallelism": job.pods,
        "completions": job.pods,
        "suspend": started is None,
        "template": {"spec": job.spec},
    }
    status = {} if ended is None else {"conditions": [{"type": "Complete", "status": "True"}]}
    meta = metadata(job.name, job.came, labels={QUEUE: job.queue})
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": meta, "spec": spec, "status": status}


def its_pods(job, started, ended=None):
    status = {"phase": "Running", "conditions": [condition("PodScheduled", started)]}
    if ended is not None:
        status |= {
            "phase": "Succeeded",
            "containerStatuses": [{"name": "main", "state": {"terminated": {"finishedAt": at(ended)}}}],
        }
    for index in range(job.pods):
        meta = metadata(f"{job.name}-{started}-{index}", started, ownerReferences=job.owners)
        if job.between:
            meta["ownerReferences"] = _owners(job.between, f"{job.name}-{started}")
            meta["annotations"] = {"kueue.x-k8s.io/workload": f"job-{job.name}"}
        yield {
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": meta,
            "spec": job.spec | {"nodeName": "real"},
            "status": status,
        }


HIGH = {
    "apiVersion": "scheduling.k8s.io/v1",
    "kind": "PriorityClass",
    "metadata": {"name": "high", "uid": "high", "resourceVersion": "1"},
    "value": 9,
}


def written(jobs, form, folder):
    path = folder / "history"
    if form == "recording":
        _record(jobs, path)
        return path
    items = [*map(its_workload, jobs)]
    if form != "workloads":
        items += [HIGH, *(pod for job in jobs if job.runs[-1][0] is not None for pod in its_pods(job, *job.runs[-1]))]
        items += [*map(its_job, jobs)] if form == "dump" else []
    path.write_text(json.dumps(as_list(items)))
    return path


def _record(jobs, path):
    story = defaultdict(list, {0: [changed(HIGH)]})
    for job in jobs:
        story[job.came].append(changed(its_workload(job) | {"status": {}}))
        for number, (started, ended) in enumerate(job.runs, start=1):
            for pod in its_pods(job, started) if started is not None else ():
                story[started] += [changed(pod | {"spec": job.spec, "status": {}}), changed(pod)]
                if number < len(job.runs):
                    story[ended].append(changed(pod | {"metadata": pod["metadata"] | {"deletionTimestamp": at(ended)}}))
                if ended is not None:
                    story[ended].append(deleted(pod))
        if (ended := job.runs[-1][1]) is not None:
            story[ended].append(changed(its_workload(job)))
    recorder = Recorder(path, "test", at(0), print)
    for second, changes in sorted(story.items()):
        for change in changes:
            recorder.write(change, second * 1000)
    recorder.close()
