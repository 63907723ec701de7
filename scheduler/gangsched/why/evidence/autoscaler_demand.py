"""A waiting job as an autoscaler sees it: single pods, and its own newest event on each."""

from __future__ import annotations

from functools import cached_property
from typing import NamedTuple

from gangsched.manifests.dumps.facts import has_server_uid
from gangsched.manifests.workloads.keys import keys_of
from gangsched.why.state.cluster import Cluster, was_refused
from gangsched.why.state.jobs import Goal
from gangsched.why.state.nodes import shapes_of
from gangsched.why.state.taints import is_passing
from gangsched_framework.durations import SECOND
from gangsched_framework.errors import InputError
from gangsched_framework.objects import Node, Pod
from gangsched_framework.volcano.job_status import SCHEDULABLE

PROVISION_TIME = 15 * 60 * SECOND
"""Both autoscalers give up on a node after this time, by default."""


class Event(NamedTuple):
    time: int
    reason: str
    message: str


class Demand:
    """What a job lacks in the cluster as it was read."""

    def __init__(self, given: Cluster, goal: Goal) -> None:
        self.given, self.goal = given, goal
        self.visible = list(filter(was_refused, goal.pending))

    def is_recent(self, time: int) -> bool:
        return (self.given.dump_time or 0) - time <= PROVISION_TIME

    def is_overdue(self, created: str) -> bool:
        """Whether a node that was ordered at this RFC 3339 time should be ready by now."""
        try:
            return not self.is_recent(self.given.engine.decoder.context.engine_time(created))
        except InputError:
            return False

    @cached_property
    def events(self) -> list[Event]:
        """The newest autoscaler event of each pending pod, the newest first."""
        facts, found = self.given.facts, []
        for pod in filter(has_server_uid, self.goal.pending):
            time, text = facts.timed_scaling(keys_of(pod)[0], pod.uid)
            if text:
                reason, _, message = text.partition(": ")
                found.append(Event(time, reason, message))
        return sorted(found, reverse=True)

    @cached_property
    def needed(self) -> list[Pod]:
        group, jobs = self.goal.group, self.given.jobs
        return (jobs.needed(group) if group and jobs.forest.group(group) else []) or self.goal.pending

    @property
    def spare(self) -> int:
        """How many pending pods the job can start without."""
        return len(self.goal.pending) - len(self.needed)

    @cached_property
    def left(self) -> list[Pod]:
        """The needed pods that have no room on the nodes that exist."""
        return self.given.nodes.pack(shapes_of(self.needed), rules=True, apart=False)

    @cached_property
    def is_partly_hidden(self) -> bool:
        """Whether Volcano has marked the pods that fit as Schedulable, which an autoscaler does not look at."""
        conditions = (pod.condition("PodScheduled") for pod in self.goal.pending)
        return any(each is not None and each.reason == SCHEDULABLE for each in conditions)

    @property
    def seems_to_fit(self) -> bool:
        """Whether the visible pods have room when they are placed one by one."""
        return not self.given.nodes.pack(shapes_of(self.visible), rules=True, apart=False)

    @cached_property
    def usable(self) -> list[tuple[Node, int]]:
        """The nodes that would take a pod that lacks room, once they are ready and empty, and how many such pods."""
        nodes, pod = self.given.nodes, (self.left or self.needed)[0]
        slots = nodes.slots(pod, empty=True)
        for rule, mask in nodes.exclusions(pod).items():
            if not (rule.kind == "cordon" or (rule.kind == "taint" and all(map(is_passing, rule.taints)))):
                slots = slots * ~mask
        return [(info.node, int(count)) for info, count in zip(nodes.infos, slots, strict=True) if count]

    def is_held_by(self, new_nodes: int) -> bool:
        """Whether so many new nodes hold the pods that lack room. Without a node to compare with, each holds one."""
        return new_nodes * max((count for _, count in self.usable), default=1) >= len(self.left)
