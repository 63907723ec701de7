"""Warns when a job gets nodes without regard to what its Queue or its PodGroup asks for."""

from __future__ import annotations

from collections.abc import Iterator

from gangsched.live.client.resources import Key
from gangsched.live.scheduling.cache import Cache
from gangsched.live.scheduling.setup import Setup
from gangsched.notes import as_warning
from gangsched.why.input_notes import unheeded_groups, unheeded_queues
from gangsched_framework.objects import DEFAULT_QUEUE, QUEUE_NAME, Pod, Queue


class Unheeded:
    """Warns of ignored rules, but only once for each queue and set of rules, since most jobs would repeat it."""

    def __init__(self, setup: Setup, cache: Cache) -> None:
        self._setup, self._cache = setup, cache
        self._checked: dict[tuple[object, ...], object] = {}

    def check(self, pod: Pod) -> None:
        """Warn about the ignored rules of a pod that is being bound or is evicting others."""
        cache = self._cache
        group = cache.gangs.groups.get(pod.group_key) if pod.group_key else None
        if not (name := (group or pod).annotations.get(QUEUE_NAME)):
            return
        queues = self._with_ancestors(name)
        wishes = group and (bool(group.min_resources), bool(group.network_topology or group.sub_groups))
        rules = [(each.state, each.capability, each.guarantee, each.deserved, each.affinity) for each in queues]
        if self._checked.get((name, wishes)) == rules:
            return
        self._checked[name, wishes] = rules
        limited = [each for each in queues[:1] if each.state != "Open" or any(rules[0][1:4])]
        objects = [*limited, pod, *([group] if group else [])]
        state = f" (the queue is {limited[0].state})" if limited and limited[0].state != "Open" else ""
        for warning in (*unheeded_queues(cache.engine, objects), *unheeded_groups(cache.engine, objects)):
            self._setup.tell(as_warning(f"{warning}{state if warning.startswith('Queue/') else ''}"))
        for warning in self._of_queue(name, queues):
            self._setup.tell(as_warning(f"Queue/{name}: {warning}"))

    def _with_ancestors(self, name: str) -> list[Queue]:
        queues: list[Queue] = []
        while (queue := self._cache.objects.get(Key("Queue", name))) is not None and queue not in queues:
            queues.append(queue)
            name = queue.parent
        return queues

    def _of_queue(self, name: str, queues: list[Queue]) -> Iterator[str]:
        if not queues and name != DEFAULT_QUEUE:
            yield ("the queue is absent or unreadable, and its jobs are scheduled without its limits")
        if queues and (affinity := queues[0].affinity) and (affinity.required or affinity.forbidden):
            yield ("spec.affinity: the field is not honoured, because gangsched schedule runs no Volcano sessions")
        hierarchical = self._setup.config.profiles[0].args.get("Capacity", {}).get("hierarchical")
        for parent in queues[1:]:
            if parent.state != "Open":
                yield (
                    f"its parent {parent.name} is {parent.state},"
                    " but gangsched schedule does not honour a parent's state"
                )
            if parent.capability and parent.name != "root" and not hierarchical:  # Volcano gives root the whole cluster
                yield (
                    f"the capability of its parent {parent.name} is not honoured; to enforce it,"
                    " enable the plugin Capacity with hierarchical: true"
                )
