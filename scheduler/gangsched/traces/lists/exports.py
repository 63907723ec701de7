"""Merges several exports of a cluster into one history.

The exports list many objects again, and a later one lacks those that were deleted meanwhile.

An unfinished pod that a later export lacks gets an estimated duration, unless its job has replaced it. If all pods of
an owner have vanished and their job has finished, the replay takes their run from its Workload instead.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Mapping
from heapq import heappop, heappush
from typing import NamedTuple

from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.unchecked import text_at
from gangsched.manifests.workloads.keys import key_of_manifest
from gangsched.traces.lists.list_text import ListText

REPLACED_NODES = "[node is|nodes are] missing from the last export, so the replay leaves [it|them] out"


class Sighting(NamedTuple):
    """The first and the last export that list one pod, among several exports of a cluster taken at different times.

    ``first`` and ``last`` are the numbers of those two exports. The oldest export has the number 0.
    """

    first: int
    last: int
    time: int
    """That of its last export."""
    is_gone: bool
    """Whether a later export lacks it."""


class Joined(NamedTuple):
    """The result of merging several exports of a cluster, with each object once and in its latest state.

    ``sightings`` maps the Python ``id`` of each pod's manifest to the first and last export that list the pod.
    ``sightings`` is empty if there is only one export.
    """

    manifests: list[Raw]
    sightings: dict[int, Sighting]

    @classmethod
    def of(cls, text: ListText, last_change: Callable[[Raw], int]) -> Joined:
        """Read one or more exports of a cluster from ``text``, and merge them by keeping each object's newest version.

        An export is one list of objects, such as the output of one ``kubectl get``. The function ``last_change`` takes
        a pod's manifest, and must return the latest timestamp in it. Raises InputError for a bad export.
        """
        listed = [(manifest, text.export) for manifest in text.manifests()]
        if len({export for _, export in listed}) < 2 and not text.is_watch:
            return cls([manifest for manifest, _ in listed], {})
        latest: dict[Hashable, Raw] = {}
        for manifest, _ in listed:
            identity = _identity(manifest)
            if _version(latest.setdefault(identity, manifest)) <= _version(manifest):
                latest[identity] = manifest
        pods = [(manifest, export) for manifest, export in listed if manifest.get("kind") == "Pod"]
        sightings = {id(latest[pod]): seen for pod, seen in _sightings(pods, text.dates(), last_change).items()}
        replaced = text.replaced_nodes()
        return cls([each for each in latest.values() if _node_name(each) not in replaced], sightings)

    def replaced_pods(self, pods: Iterable[Raw], gone: Mapping[int, int], place: Callable[[Raw], Hashable]) -> set[int]:
        """Return the Python ``id`` of each pod that vanished between two exports and was replaced by a new pod.

        Such a pod's job was evicted or restarted, so replaying both pods would double the job's requests.

        ``gone`` maps the ``id`` of each vanished, unfinished pod to the time when it was last seen. ``place`` is a
        function that gives equal results for a pod and its replacement.
        """
        unreplaced: defaultdict[Hashable, list[tuple[int, int, int]]] = defaultdict(list)
        replaced = set()
        for order, pod in enumerate(sorted(pods, key=lambda pod: self.sightings[id(pod)].first)):
            seen, victims = self.sightings[id(pod)], unreplaced[place(pod)]
            if victims and victims[0][0] < seen.first:
                replaced.add(heappop(victims)[2])
            if id(pod) in gone:
                heappush(victims, (seen.last, order, id(pod)))
        return replaced


def _sightings(
    pods: Iterable[tuple[Raw, int]], dates: Mapping[int, int], last_change: Callable[[Raw], int]
) -> dict[Hashable, Sighting]:
    by_export: defaultdict[int, list[Raw]] = defaultdict(list)
    for pod, export in pods:
        by_export[export].append(pod)
    # Pods alone do not order the exports: the pod that changed last may be deleted before the next one.
    order = sorted(by_export, key=dates.__getitem__) if by_export.keys() <= dates.keys() else list(by_export)
    times = [max(dates.get(export, 0), *map(last_change, by_export[export])) for export in order]
    exports = Exports()
    firsts: dict[Hashable, tuple[int, str]] = {}
    lasts: dict[Hashable, int] = {}
    for place, export in enumerate(order):
        for pod in by_export[export]:
            identity, namespace = _identity(pod), text_at(pod, "metadata", "namespace")
            exports.add(place, identity, namespace, last_change=place)  # the order stands for the time
            firsts.setdefault(identity, (place, namespace))
            lasts[identity] = place
    exports.close({}, {})
    return {
        pod: Sighting(first, lasts[pod], times[lasts[pod]], exports.last_sight(pod, namespace)[1])
        for pod, (first, namespace) in firsts.items()
    }


def _identity(manifest: Raw) -> Hashable:
    """Return a key that identifies a Kubernetes object across several exports of a cluster.

    The key of a job or pod includes the uid, because users submit new jobs under old names. The key of a node or queue
    has no uid, so that a recreated node or queue replaces the old one of the same name.
    """
    is_work = text_at(manifest, "metadata", "namespace") and manifest.get("kind") != "LocalQueue"
    uid = text_at(manifest, "metadata", "uid") if is_work else ""
    return text_at(manifest, "apiVersion").partition("/")[0], key_of_manifest(manifest), uid


def _version(manifest: Raw) -> tuple[int, str]:
    """Return a key that sorts objects by their ``resourceVersion``, as a number."""
    text = text_at(manifest, "metadata", "resourceVersion")
    return len(text), text


def _node_name(manifest: Raw) -> str | None:
    return text_at(manifest, "metadata", "name") if manifest.get("kind") == "Node" else None


class Exports:
    """Works out until when each Kueue Workload existed, from the exports of the cluster that list the Workload.

    First call ``add`` for each Workload of each export, and then call ``close``. After that, ``last_sight`` gives the
    result for one Workload.
    """

    def __init__(self) -> None:
        self._times: defaultdict[int, int] = defaultdict(int)
        self._namespaces: defaultdict[int, set[str]] = defaultdict(set)
        self._exports_of: defaultdict[Hashable, tuple[int, ...]] = defaultdict(tuple)
        self._latest_of_namespace: dict[str, int] = {}
        self._latest_of_all = self._end = 0

    def add(self, export: int, workload: Hashable, namespace: str, last_change: int) -> None:
        self._times[export] = max(self._times[export], last_change)
        self._namespaces[export].add(namespace)
        self._exports_of[workload] += (export,)

    def close(self, dump_times: Mapping[int, int], heartbeats: Mapping[int, int]) -> int:
        """Work out when each export of the cluster was made, and return the time of the newest export.

        ``dump_times`` maps an export's number to the time at which ``gangsched dump`` wrote that export.
        ``heartbeats`` maps it to the time of the nodes' last heartbeat. An export's time is the latest of those two
        times and the last change of its objects.
        """
        for export, time in (*dump_times.items(), *heartbeats.items()):
            self._times[export] = max(self._times[export], time)
        for export, time in sorted(self._times.items(), key=lambda item: item[1]):
            self._end, namespaces = time, self._namespaces[export]
            if len(namespaces) == 1 and export not in dump_times:  # it may come from `kubectl get -n`
                self._latest_of_namespace[min(namespaces)] = time
            else:
                self._latest_of_all = time
        return self._end

    def last_sight(self, workload: Hashable, namespace: str) -> tuple[int, bool]:
        """Return a pair (time, is_gone) that says how long the Workload existed.

        ``time`` is the last time at which the Workload is known to have existed. ``is_gone`` is True if the Workload is
        missing from a later export of the cluster.
        """
        own = max(self._times[export] for export in self._exports_of[workload])
        is_gone = own < max(self._latest_of_all, self._latest_of_namespace.get(namespace, 0))
        return own if is_gone else self._end, is_gone
