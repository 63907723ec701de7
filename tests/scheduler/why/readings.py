"""For tables of small cases: cheap engines, groups to ask about, and the list of waiting jobs, which has no search."""

import json
from functools import cache

from gangsched import Engine
from gangsched.manifests import read_files
from gangsched.manifests.dumps.snapshots import snapshot_item
from gangsched.manifests.reading.sources import Source
from tests.scheduler.why.manifests import VOLCANO, as_list, obj, pod

GROUPS = "scheduling.k8s.io/v1beta1"


@cache
def _empty(config):
    return Engine(json.loads(config))


def empty(config=None):
    """A fork costs a third of a new engine."""
    return _empty(json.dumps(config)).fork()


def read(engine, *manifests):
    return read_files([], decoder=engine.decoder, first=[Source("in.json", as_list(manifests), is_json=True)])


def loaded(*manifests, config=None):
    engine = empty(config)
    with engine.api_server.applying() as batch:
        batch.add(read(engine, *manifests).objects)
    return engine


def lines(answer):
    return [answer.brief, *answer.details]


def only_answer(*manifests, **options):
    (answer,) = loaded(*manifests, **options).why()
    return answer


def diagnosis(*manifests, **options):
    """The cause, the summary and the details of the one job that waits."""
    return lines(only_answer(*manifests, **options))


def pod_group(name, minimum, parent=None, label=None):
    spec = {"schedulingPolicy": {"gang": {"minCount": minimum}}}
    return obj(GROUPS, "PodGroup", name, spec=spec | _place_in_tree(name, parent, label))


def composite(name, minimum, parent=None, label=None):
    spec = {"schedulingPolicy": {"gang": {"minGroupCount": minimum}}}
    return obj("scheduling.k8s.io/v1alpha3", "CompositePodGroup", name, spec=spec | _place_in_tree(name, parent, label))


def _place_in_tree(name, parent, label):
    spec = {"workloadRef": {"workloadName": "w", "templateName": name}}
    spec |= {"parentCompositePodGroupName": parent} if parent else {}
    return spec | ({"schedulingConstraints": {"topology": [{"key": label}]}} if label else {})


def members(group, *gpus, first=0, **spec):
    """One pod of the PodGroup for each number of GPUs."""
    spec = {"schedulingGroup": {"podGroupName": group}, **spec}
    return [pod(f"{group}-{at}", each, **spec) for at, each in enumerate(gpus, first)]


def gang(*gpus, minimum=None, name="g", parent=None, label=None, **spec):
    return [pod_group(name, minimum or len(gpus), parent, label), *members(name, *gpus, **spec)]


def volcano_group(name, minimum, phase=None, **spec):
    status = {"status": {"phase": phase}} if phase else {}
    return obj(VOLCANO, "PodGroup", name, spec={"minMember": minimum, **spec}, **status)


def volcano_pods(group, *gpus, first=0, labels=None, annotations=None, **spec):
    meta = {"labels": labels or {}, "annotations": {"scheduling.k8s.io/group-name": group, **(annotations or {})}}
    return [
        pod(f"{group}-{at}", each, meta=meta, schedulerName="volcano", **spec) for at, each in enumerate(gpus, first)
    ]


def profile(**fields):
    head = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
    return {**head, "profiles": [fields]}


def asking(manifest, amounts):
    """The pod with these requests in place of its own."""
    manifest["spec"]["containers"][0]["resources"] = {"requests": amounts, "limits": amounts}
    return manifest


def offering(manifest, amounts):
    """The node with these resources too."""
    manifest["status"]["allocatable"] |= amounts
    return manifest


def snapshot(*objects, unread=()):
    """The objects as ``gangsched dump`` writes them at noon, with the resources that it could not list."""
    kinds = [each.kind for each in _empty("null").decoder.context.kinds]
    return [snapshot_item("2026-03-01T12:00:00Z", kinds, objects, unread), *objects]
