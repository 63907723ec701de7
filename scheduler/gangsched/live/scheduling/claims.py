"""Binds and allocates the claims of a cycle's pods. No pod is bound until the server shows all claims as ready."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial

from attrs import define, field

from gangsched.engine.model.decisions import Bind
from gangsched.live.client.api import ApiError
from gangsched.live.client.clock import Clock
from gangsched.live.client.resources import CLAIM_KINDS, Key, Ref, Resource
from gangsched.live.scheduling import writes
from gangsched.live.scheduling.cache import Cache
from gangsched.live.scheduling.writer import Lane, Request, Writer
from gangsched_framework.claims.of_pod import resource_claims, volume_claims
from gangsched_framework.claims.volumes import PersistentVolume
from gangsched_framework.claims.writes import BindVolume, ClaimWrite
from gangsched_framework.objects import Node


class _Failed(Exception):
    """A pod's claims will not become ready. The message says why."""


@define(eq=False)
class _Batch:
    """The bindings of one cycle while they wait for their claims."""

    binds: dict[Ref, Bind]
    deadline: int
    done: Callable[[str | None], None]
    unanswered: int = 0
    written: list[Ref] = field(factory=list)
    failure: str | None = None
    deferred: list[Callable[[], None]] = field(factory=list)


@define(eq=False)
class ClaimBinder:
    """Writes claims and waits for them.

    ``timeout`` is in nanoseconds. ``stale`` returns the resources with a broken watch.
    """

    _cache: Cache
    _writer: Writer
    _clock: Clock
    _timeout: int
    _stale: Callable[[], Sequence[Resource]]
    _waiting: dict[Key, _Batch] = field(init=False, factory=dict)

    def bind(self, binds: dict[Ref, Bind], ended: Callable[[str | None], None]) -> None:
        """Write the claims of ``binds``, and wait for them.

        ``ended`` is called once, with None or the reason of failure.
        """
        cache = self._cache
        if self._writer.dry_run or not any(cache.objects[pod.key].spec.has_claims for pod in binds):
            ended(None)
            return
        if stale := [resource for resource in self._stale() if resource.kind in CLAIM_KINDS]:
            ended(f"the watch of {stale[0]} is broken")
            return
        batch = _Batch(binds, self._clock.now() + self._timeout, ended)
        by_target: dict[Ref, list[tuple[ClaimWrite, Ref]]] = {}
        for pod, bind in batch.binds.items():
            self._waiting[pod.key] = batch
            for write in bind.claims:
                kind, name = write.target
                by_target.setdefault(cache.refs[Key(kind.__name__, name)], []).append((write, pod))

        # One write at a time, or pods that share a claim would conflict.
        def send(target: Ref, request: Request) -> None:
            for write, pod in by_target[target]:
                batch.written.append(writes.write_claim(target, write, pod, request))

        def done(failure: ApiError | None) -> None:
            batch.unanswered -= 1
            batch.failure = batch.failure or (None if failure is None else str(failure))

        batch.unanswered = len(by_target)
        for target in by_target:
            self._writer.submit(Lane.CLAIM, partial(send, target), done)

    def defers(self, key: Key, deleted: bool, deliver: Callable[[], None]) -> bool:
        """Delay the deletion of a pod that waits for claims, and its later events, until ``poll`` ends its batch.

        Returns True if ``deliver`` was delayed.
        """
        batch = self._waiting.get(key)
        if batch is None or not (deleted or batch.deferred):
            return False
        batch.failure = batch.failure or f"pod {key.name} was deleted while its claims were being bound"
        batch.deferred.append(deliver)
        return True

    def poll(self, now: int) -> None:
        """End the batches that are ready or have failed.

        A failure frees the assumed devices and volumes. It must therefore wait until the watch has shown the writes
        that did succeed, or the engine would give the same device to another pod.
        """
        for batch in dict.fromkeys(self._waiting.values()):
            if batch.unanswered or not all(map(self._cache.has_shown, batch.written)):
                continue
            try:
                unbound = [name for pod, bind in batch.binds.items() for name in self._unbound(pod, bind)]
                if unbound and now >= batch.deadline:
                    raise _Failed(f"timed out waiting for persistentvolumeclaim {unbound[0]} to be bound")
                if unbound and batch.failure is None:
                    continue
            except _Failed as failed:
                batch.failure = batch.failure or str(failed)
            self._finish(batch)

    def _finish(self, batch: _Batch) -> None:
        for pod in batch.binds:
            self._waiting.pop(pod.key, None)
        batch.done(batch.failure)
        for deliver in batch.deferred:
            deliver()

    def _unbound(self, ref: Ref, bind: Bind) -> list[str]:
        """The pod's volume claims that are not bound yet. Raises ``_Failed`` if one of its claims cannot become ready.

        This reads the server's objects, so it does not depend on which plugins are enabled.
        """
        objects = self._cache.objects
        pod, node = objects.get(ref.key), objects.get(Key("Node", bind.node))
        if pod is None:
            raise _Failed(f"pod {ref.key.name} has ended")
        if node is None:
            raise _Failed(f"node {bind.node} was deleted")
        for name in resource_claims(pod):
            claim = objects.get(Key("ResourceClaim", name))
            if claim is None or claim.allocation is None or pod.uid not in claim.reserved_for:
                raise _Failed(f"resourceclaim {name} is not allocated and reserved for pod {pod.key}")
        chosen = {write.claim: write.volume for write in bind.claims if isinstance(write, BindVolume)}
        unbound = []
        for name in volume_claims(pod):
            claim = objects.get(Key("PersistentVolumeClaim", name))
            if claim is None or claim.deleting:
                raise _Failed(f"persistentvolumeclaim {name} was deleted")
            volume = objects.get(Key("PersistentVolume", claim.volume_name or chosen.get(name, "")))
            if claim.bound and volume is not None:
                if not _in_topology(volume, node):
                    raise _Failed(f"volume {volume.name} cannot be used on node {bind.node}")
            elif claim.volume_name or claim.selected_node == bind.node or (volume and volume.is_reserved_for(claim)):
                unbound.append(name)
            else:  # a provisioner removes the selected node to ask for another one
                raise _Failed(f"persistentvolumeclaim {name} got no volume for node {bind.node}")
        return unbound


def _in_topology(volume: PersistentVolume, node: Node) -> bool:
    """Whether the volume is usable on the node. This catches a provisioner that ignored the selected node.

    Only the operator In is checked, since provisioners write topology with it.
    """
    return volume.node_affinity is None or any(
        all(node.labels.get(line.key) in line.values for line in term.match_expressions if line.operator == "In")
        for term in volume.node_affinity
    )
