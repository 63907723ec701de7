"""For tables of small cases: groups to ask about, and the list of waiting jobs, which has no search."""

from gangsched import Engine
from gangsched.manifests.dumps.snapshots import snapshot_item
from tests.scheduler.why.manifests import VOLCANO, loaded, obj, pod

GROUPS = "scheduling.k8s.io/v1beta1"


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


def at(clock):
    """A time on the day of ``snapshot``."""
    return f"2026-03-01T{clock}Z"


def snapshot(*objects, unread=()):
    """The objects as ``gangsched dump`` writes them at noon, with the resources that it could not list."""
    kinds = [each.kind for each in Engine().decoder.context.kinds]
    return [snapshot_item(at("12:00:00"), kinds, objects, unread), *objects]
