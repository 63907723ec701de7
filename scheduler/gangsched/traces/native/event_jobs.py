"""Sorts the events of a trace into jobs, before any of them is played."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from itertools import accumulate

from gangsched.documents.errors import invalid
from gangsched.host.jobs.owners import belongs_to_node
from gangsched.manifests.dumps.observations import KUEUE_POD_GROUP
from gangsched.manifests.kueue.store import is_of_kueue
from gangsched.manifests.workloads.daemon_set import NODE_OWNERS
from gangsched.manifests.workloads.deployment import Deployment
from gangsched.manifests.workloads.registry import WorkloadKinds
from gangsched.traces.annotations import at
from gangsched.traces.complaints import Complaints
from gangsched.traces.events import Identity, TraceEvent
from gangsched.traces.history.owners import is_service, is_service_owner
from gangsched.traces.lists.varied_list import NAMES_A_GROUP, texts_in
from gangsched.traces.native.deletions import group_above
from gangsched_framework.objects import Pod

_GROUPS = ("PodGroup", "CompositePodGroup")


def jobs_in(events: Sequence[TraceEvent], kinds: WorkloadKinds, complaints: Complaints) -> list[list[int]]:
    """Return the positions of each job's events, with the jobs in order of arrival.

    A job is a workload, a tree, a gang or a single pod, with every event about one of its objects. Left out is what
    belongs to the cluster: DaemonSets, jobs with a pod that is added on a node, and the services of time 0.

    Raises InputError if a pod or group may belong to either of two groups of one name.
    """
    if (unclear := _unclear_member(events)) is not None:
        member, group = unclear
        problem = invalid(
            f"this job cannot move, because it may belong to either of two jobs with the name {group}; add each group "
            "before its members, delete the earlier group first, or give each job its own names"
        )
        raise complaints.at(member.line, at(member.identity, problem))
    links = _Links(events, kinds)
    return [job for job in links.jobs() if not any(_is_of_cluster(events[position], kinds) for position in job)]


def is_workload(event: TraceEvent) -> bool:
    manifest = event.manifest
    return manifest is not None and not manifest.is_class and not is_of_kueue(manifest.content)


def _is_of_cluster(event: TraceEvent, kinds: WorkloadKinds) -> bool:
    if event.verb != "add":
        return False
    if isinstance(pod := event.obj, Pod):
        return bool(pod.node_name) or belongs_to_node(pod) or (event.time == 0 and is_service(pod))
    kind = event.identity.kind
    return kind in NODE_OWNERS or (event.time == 0 and (kind == Deployment.kind or is_service_owner(kinds, kind)))


def _unclear_member(events: Sequence[TraceEvent]) -> tuple[TraceEvent, Identity] | None:
    """Find a member that comes shortly before its group is added again, and return it with the group's name.

    The earlier group has ended by itself, at a time that only a replay shows, so either group may be meant.
    """
    added_at: dict[Identity, int] = {}  # of the objects that the trace has not deleted
    members: defaultdict[Identity, list[tuple[TraceEvent, bool]]] = defaultdict(list)  # and whether each is added again
    for event in events:
        identity, now = event.identity, event.time
        if event.verb == "delete":
            for name in (identity, *(event.dependents or ())):
                added_at.pop(name, None)
                members.pop(name, None)
        if event.verb != "add":
            continue
        before = added_at.get(identity, now)
        added_at[identity] = now
        if before < now and identity in members:
            earlier = [each for each in members[identity] if each[0].time < now]
            members[identity] = members[identity][len(earlier) :]  # those of this instant mean the new group
            if (member := _first_of_next_job(earlier, before, now)) is not None:
                return member, identity
        for group in _references(event):
            if group.kind in _GROUPS:
                members[group].append((event, before < now))
    return None


def _first_of_next_job(members: Sequence[tuple[TraceEvent, bool]], added: int, added_again: int) -> TraceEvent | None:
    """Return a member that reuses the name of another, or that comes just before the next group while another does not.

    A late member may as well scale the earlier job. So it must be in the last tenth of the time between the groups, or
    in the second half if the earlier job too began with a member.
    """
    if not members:
        return None
    first = members[0][0].time
    near = added_again - (added_again - added) // (2 if first < added else 10)
    names: set[Identity] = set()
    for member, is_added_again in members:
        if first <= near < member.time or (is_added_again and member.identity in names):
            return member
        names.add(member.identity)
    return None


class _Links:
    """Links each event with the first one about the same object, and with those of its group and its owner.

    The links form disjoint sets of positions. A name that is added again begins another object.
    """

    def __init__(self, events: Sequence[TraceEvent], kinds: WorkloadKinds) -> None:
        self._events, self._kinds = events, kinds
        self._leaders: dict[int, int] = {}
        self._first_mention: dict[Identity, int] = {}
        self._latest: dict[Identity, int] = {}
        self._workloads: dict[tuple[str, str], int] = {}
        self._groups_added_again: list[tuple[int, int]] = []
        self._group_additions = {
            (event.time, event.identity): position
            for position, event in enumerate(events)
            if event.verb == "add" and event.identity.kind in _GROUPS
        }
        self._early_members: list[tuple[int, int]] = []
        for position, event in enumerate(events):
            if is_workload(event) or event.identity.kind in ("Pod", *_GROUPS):
                self._link(position, event)
        for member, group in self._early_members:
            self._join(member, group)

    def jobs(self) -> list[list[int]]:
        # A group that is added again, and gets no pods of its own, serves those of its predecessor.
        with_pods = {self._leader(each) for each in self._leaders if self._events[each].identity.kind not in _GROUPS}
        for earlier, later in self._groups_added_again:
            if self._leader(later) not in with_pods:
                self._join(earlier, later)
        jobs: defaultdict[int, list[int]] = defaultdict(list)
        for position in self._leaders:
            jobs[self._leader(position)].append(position)
        return list(jobs.values())

    def _link(self, position: int, event: TraceEvent) -> None:
        identity, earlier = event.identity, self._latest.get(event.identity)
        self._leaders[position] = position
        if event.verb == "add" and earlier is not None:
            self._add_again(earlier, position)
        elif event.verb != "add" and identity not in self._first_mention:
            self._join(self._workload_of(identity, position), position)
        if is_workload(event):
            self._workloads[identity.namespace, identity.name] = position
        self._join(self._first_mention.setdefault(identity, position), position)
        for name in _references(event):
            # A new member means the group that follows in the same instant, and not an earlier one of that name.
            if event.verb == "add" and (group := self._group_additions.get((event.time, name), 0)) > position:
                self._early_members.append((position, group))
            else:
                self._join(self._first_mention.setdefault(name, position), position)
        for name in (identity, *(event.dependents or ())):
            self._latest[name] = position
            if event.verb == "delete":
                self._first_mention.pop(name, None)

    def _add_again(self, earlier: int, position: int) -> None:
        before, event = self._events[earlier], self._events[position]
        if event.identity.kind in _GROUPS:
            self._groups_added_again.append((earlier, position))
        resumes = before.manifest is not None and self._kinds.is_suspended(before.manifest.content)
        if before.verb != "delete" and before.time < event.time and not resumes:
            self._first_mention.pop(event.identity, None)

    def _workload_of(self, identity: Identity, default: int) -> int:
        """Find the workload that made an object which the trace has not added. The object's name begins with its."""
        stems = accumulate(identity.name.split("-"), lambda stem, part: f"{stem}-{part}")
        makers = [self._workloads[key] for stem in stems if (key := (identity.namespace, stem)) in self._workloads]
        return makers[-1] if makers else default

    def _leader(self, position: int) -> int:
        leaders = self._leaders
        while leaders[position] != position:
            leaders[position] = leaders[leaders[position]]
            position = leaders[position]
        return position

    def _join(self, one: int, other: int) -> None:
        first, last = sorted((self._leader(one), self._leader(other)))
        self._leaders[last] = first


def _references(event: TraceEvent) -> Iterator[Identity]:
    """Yield the groups and the owner that the event's object names."""
    obj, namespace = event.obj, event.identity.namespace
    if (group := group_above(obj)) is not None:
        yield group
    if isinstance(obj, Pod) and obj.owner is not None:
        yield Identity(obj.owner[0], namespace, obj.owner[1])
    if isinstance(obj, Pod) and KUEUE_POD_GROUP in obj.labels:
        yield Identity("Workload", namespace, obj.labels[KUEUE_POD_GROUP])
    if event.manifest is not None:
        texts = texts_in(event.manifest.content)
        yield from (Identity("PodGroup", namespace, text) for key, text in texts if NAMES_A_GROUP.search(key))
