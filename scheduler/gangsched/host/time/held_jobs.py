"""Asks users' gates about the jobs that they hold, when no event would.

A gate may read the clock, or anything that the program changes, without declaring it. The queue notices that only at
its periodic flush, which alone keeps no run going. The gate is asked again and not remembered, so that a fork or a
checkpoint gets the same answers without storing anything.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from operator import attrgetter

from gangsched.engine.scheduler import Scheduler
from gangsched_framework.interface import PreEnqueuePlugin
from gangsched_framework.objects import Pod
from gangsched_framework.runtime.guards import gate_watch_of
from gangsched_queue.waiting import PARKED
from gangsched_queue.wakeup.requeue import AFTER_BACKOFF


def release_opened(core: Scheduler) -> None:
    """Let the jobs pass whose gate has opened since it was asked.

    A gate with ``events_to_register`` has said what opens it. It is left out, or a program that runs after each
    submission would have it asked about its whole backlog each time.
    """
    waiting = core.queue.waiting
    names = {gate.name for _, gate in _holding_gates(core) if not hasattr(gate, "events_to_register")}
    if names:
        held = (entity for entity in waiting.parked if entity.gating_plugin in names)
        for entity in sorted(held, key=attrgetter("sequence")):
            waiting.requeue(entity, AFTER_BACKOFF, PARKED)


def may_flush_release_a_job(core: Scheduler) -> bool:
    """Whether a gate without ``refusal_expires`` now passes a job that it holds, or reads the clock to refuse it."""
    for profile, gate in _untimed_holding_gates(core):
        watch = gate_watch_of(gate)
        reads = watch.clock_reads
        for pod in _refused_pods(core, profile, gate):
            status = gate.pre_enqueue(pod)
            if status is None or status.ok or watch.clock_reads != reads:
                return True
    return False


def gates_that_read_clock(core: Scheduler) -> Iterator[str]:
    """Yield the name of each gate without ``refusal_expires`` that reads the clock for a job which it holds."""
    for profile, gate in _untimed_holding_gates(core):
        watch = gate_watch_of(gate)
        reads = watch.clock_reads
        if reads == watch.reads_at_last_check:  # so a backlog is not asked about after each submission
            continue
        for pod in _refused_pods(core, profile, gate):
            gate.pre_enqueue(pod)
            if watch.clock_reads != reads:
                yield gate.name
                break
        else:
            watch.reads_at_last_check = reads


def pods_held_by(core: Scheduler, gates: Collection[str]) -> set[str]:
    """Return the keys of the pods whose job waits at one of these gates."""
    held = (entity for entity in core.queue.waiting.parked if entity.gating_plugin in gates)
    return {pod.key for entity in held for pod in entity.pods}


def _holding_gates(core: Scheduler) -> Iterator[tuple[str, PreEnqueuePlugin]]:
    """Yield each gate whose answer may change and that a job waits for, after the name of its profile."""
    waiting = core.queue.waiting
    if not (changing := waiting.pre_enqueue.changing_gates):
        return
    for profile, framework in core.frameworks.items():
        for gate in framework.pre_enqueue_plugins:
            if gate.name in changing and waiting.parked.any_waits_for(gate.name):
                yield profile, gate


def _untimed_holding_gates(core: Scheduler) -> Iterator[tuple[str, PreEnqueuePlugin]]:
    timed = core.queue.waiting.pre_enqueue.timed_gates
    return ((profile, gate) for profile, gate in _holding_gates(core) if gate.name not in timed)


def _refused_pods(core: Scheduler, profile: str, gate: PreEnqueuePlugin) -> Iterator[Pod]:
    """Yield the pod that the gate has refused, for each job that it holds in this profile."""
    for entity in core.queue.waiting.parked:
        if entity.gating_plugin == gate.name:
            refused = (info.pod for info in entity.members() if info.gating_plugin == gate.name)
            pod = next(refused, None) or entity.pods[0]
            if pod.scheduler_name == profile:
                yield pod
