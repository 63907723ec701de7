"""Takes the marks of an earlier admission off a history's objects, so that the replay admits them anew."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping

from attrs import evolve

from gangsched.host.jobs.owners import belongs_to_node
from gangsched.manifests.dumps.facts import has_server_uid
from gangsched.manifests.kueue.store import is_of_kueue
from gangsched.manifests.reading.marks import KUEUE_QUEUE
from gangsched.traces.events import TraceEvent
from gangsched_framework.objects import Pod, PodSpec

ADMITTED_FROM = "kueue.x-k8s.io/local-queue-name"
"""The label in which Kueue names the LocalQueue of a pod that it has admitted."""

_GATES = ("kueue.x-k8s.io/admission", "kueue.x-k8s.io/topology")
_WRITTEN_ON_ADMISSION = (
    ADMITTED_FROM,
    *("kueue.x-k8s.io/cluster-queue-name", "kueue.x-k8s.io/podset", "kueue.x-k8s.io/workload"),
)


def submitted_uid(pod: Pod) -> str:
    """A uid in place of the server's, which would take the pod past admission. A pod on a node keeps its own."""
    if pod.node_name or belongs_to_node(pod) or not has_server_uid(pod):
        return pod.uid
    return f"{pod.uid}|submitted"  # a suffix, because Volcano breaks ties by uid


def with_new_pod(event: TraceEvent) -> TraceEvent:
    if isinstance(pod := event.obj, Pod) and has_server_uid(pod):
        return evolve(event, obj=evolve(pod, uid=submitted_uid(pod)))
    return event


def without_kueues_decisions(events: Iterable[TraceEvent]) -> Iterator[TraceEvent]:
    """The events without Kueue's gates, what it added when it lifted them, and the status of its objects."""
    gated_specs: dict[str, PodSpec] = {}  # by uid: the spec that a pod had before Kueue gave it flavors
    for event in events:
        pod, manifest = event.obj, event.manifest
        if manifest is not None and "status" in manifest.content and is_of_kueue(manifest.content):
            content = {name: value for name, value in manifest.content.items() if name != "status"}
            event = evolve(event, manifest=evolve(manifest, content=content))
        elif isinstance(pod, Pod):
            if any(gate in _GATES for gate in pod.scheduling_gates):
                gated_specs.setdefault(pod.uid, pod.spec)
            if ADMITTED_FROM in pod.labels:  # a Job's pods have no other label that names its queue
                pod = evolve(pod, labels={KUEUE_QUEUE: pod.labels[ADMITTED_FROM], **pod.labels})
            if pod.uid in gated_specs:
                pod = _before_admission(pod, gated_specs[pod.uid])
            event = event if pod is event.obj else evolve(event, obj=pod)
        yield event


def _before_admission(pod: Pod, spec: PodSpec) -> Pod:
    return evolve(
        pod,
        spec=spec,
        scheduling_gates=tuple(gate for gate in pod.scheduling_gates if gate not in _GATES),
        labels=_not_by_kueue(pod.labels),
        annotations=_not_by_kueue(pod.annotations),
    )


def _not_by_kueue(texts: Mapping[str, str]) -> dict[str, str]:
    return {key: text for key, text in texts.items() if key not in _WRITTEN_ON_ADMISSION}
