"""Keeps the room of a pod that has left its silent node here, although it would stay there in a cluster."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from itertools import chain

from attrs import evolve

from gangsched.host.jobs.owners import belongs_to_node
from gangsched.host.lifecycle import Lifecycle
from gangsched.host.node_taints import tolerates_silent_node
from gangsched.manifests.reading.names import PLACEHOLDER_NAMESPACE
from gangsched_framework.objects import Condition, EntityKey, Pod, PodSpec
from gangsched_framework.policies import QUEUE_NAME


def is_placeholder(pod: Pod) -> bool:
    return pod.namespace == PLACEHOLDER_NAMESPACE and pod.uid.endswith(f"#{PLACEHOLDER_NAMESPACE}")


class Placeholders:
    """A placeholder is a terminating pod with the requests of the old one, whose replacement needs its name.

    Most pods do not tolerate a silent node, so its room matters to nobody. We list the placeholders only when a
    tolerant pod waits, and so spare all other programs a pod that they have never created. ``evictors`` gets each
    listed one.
    """

    def __init__(self, lifecycle: Lifecycle, evictors: dict[str, EntityKey]) -> None:
        self._lifecycle = lifecycle
        self._core = lifecycle.jobs.core
        self._evictors = evictors
        self.unlisted: dict[str, Pod] = {}

    def add(self, old: Pod) -> None:
        """Take the room of ``old``, which is about to leave its silent node."""
        if is_placeholder(old) or (placeholder := self._placeholder_for(old)) is None:
            return
        is_watching = bool(self.unlisted)  # then no pod that waits tolerates the node, or they would be listed
        self.unlisted[placeholder.key] = placeholder
        if not is_watching:
            self.note_pods(chain(self._core.world.pods.values(), self._lifecycle.admission.held.values()))

    def note_pods(self, pods: Iterable[Pod]) -> None:
        """List the placeholders if one of these pods could take their room."""
        if self.unlisted and any(map(_may_take_room, pods)):
            listed, self.unlisted = self.unlisted, {}
            for key, placeholder in listed.items():
                self._evictors[key] = EntityKey(f"node/{placeholder.node_name}")
                self._core.add(placeholder)

    def remove(self, is_gone: Callable[[Pod], bool]) -> None:
        self.unlisted = {key: pod for key, pod in self.unlisted.items() if not is_gone(pod)}
        for pod in [self._core.world.pods[key] for key in self._evictors]:
            if is_placeholder(pod) and is_gone(pod):
                self._core.delete(pod)

    def _placeholder_for(self, old: Pod) -> Pod | None:
        """Return None if ``old`` has one already, as a victim does whose job restarts in its grace period."""
        name, uid = f"{old.namespace}.{old.name}", f"{old.uid}#{old.node_name}#{PLACEHOLDER_NAMESPACE}"
        while namesake := self.unlisted.get(key := f"{PLACEHOLDER_NAMESPACE}/{name}") or self._core.pod(key):
            if namesake.uid == uid:
                return None
            name += ".next"
        lifecycle, spec = self._lifecycle, old.spec
        placeholder = Pod(
            namespace=PLACEHOLDER_NAMESPACE,
            name=name,
            uid=uid,
            spec=PodSpec(
                containers=spec.containers,
                init_containers=spec.init_containers,
                overhead=spec.overhead,
                resources=spec.resources,
            ),
            annotations={QUEUE_NAME: lifecycle.jobs.scheduler_queue_of(old)},
            creation_timestamp=old.creation_timestamp,
            deletion_timestamp=self._core.now,
            scheduler_name=old.scheduler_name,
            priority=lifecycle.jobs.priority_of(old),
            node_name=old.node_name,
            status=evolve(old.status, nominated_node_name=""),
        )
        if old.key in lifecycle.victims and lifecycle.victims.effects.was_preempted(old):
            # The preemptor evicts no other pod while one with this condition is on its nominated node.
            return placeholder.with_condition(Condition("DisruptionTarget", "True", "PreemptionByScheduler"))
        return placeholder


def _may_take_room(pod: Pod) -> bool:
    return not (pod.node_name or pod.terminal or belongs_to_node(pod)) and tolerates_silent_node(pod)
