"""Tells an engine what a replay's options say about victims, and keeps a record of them."""

from __future__ import annotations

from typing import Literal

from attrs import define, field, frozen

from gangsched.api import Engine
from gangsched.engine.model.decisions import Evict
from gangsched.replay.gpu_time import GpuMeter, Loss
from gangsched.replay.ledger import Ledger, PodRecord
from gangsched_framework.gpus import WHOLE_GPU
from gangsched_framework.objects import Pod
from gangsched_framework.state.hierarchy import Forest, HierarchyError

Fate = Literal["restart", "resume", "lost"]
"""``restart``: a new pod of the name runs from the beginning. ``resume``: it runs only for the time that was left.
``lost``: the pod never comes back."""


def default_fate(engine: Engine) -> Fate:
    """Victims restart, unless the policy assumes that they keep their progress."""
    return "resume" if engine.lifecycle.clock.resumes else "restart"


@frozen(eq=False)
class Victim:
    """An evicted pod. ``time`` of the decision in engine nanoseconds; ``priority`` is the one that made it a victim:
    that of its group where it has one."""

    record: PodRecord
    priority: int
    time: int
    loss: Loss = field(factory=Loss)

    @property
    def lost(self) -> int:
        """GPU-nanoseconds of progress thrown away and of restart cost. A job's last victim bears it for all pods."""
        return self.loss.amount // WHOLE_GPU


@define(eq=False)
class Evictions:
    """The evictions of one replay.

    ``grace`` in nanoseconds: so long a victim keeps running, marked as being deleted. ``count`` is the number of cycles
    that evicted somebody. A pod that resumes spends ``restart_cost`` nanoseconds before it makes progress again.
    """

    engine: Engine
    ledger: Ledger
    fate: Fate = "restart"
    grace: int = 0
    count: int = 0
    victims: list[Victim] = field(factory=list)
    restart_cost: int = field(default=0, kw_only=True)
    meter: GpuMeter = field(init=False)

    def __attrs_post_init__(self) -> None:
        lifecycle = self.engine.lifecycle
        # A trace seldom names its pods' controllers, so the fate holds for every victim.
        lifecycle.victims.returning = "none" if self.fate == "lost" else "all"
        lifecycle.clock.resumes = self.fate == "resume"
        lifecycle.clock.restart_cost = self.restart_cost
        self.meter = GpuMeter(self.engine, self.ledger)
        self.engine.host.evict = self._evict

    def _evict(self, evict: Evict) -> None:
        core, lifecycle = self.engine.core, self.engine.lifecycle
        pod = core.pod(evict.pod)
        assert pod is not None  # decided in this very instant
        victim = Victim(self.ledger.pods[pod.key], _priority(pod, core.world.forest), core.now)
        self.victims.append(victim)
        self.meter.blame(pod.key, victim.loss)
        if self.grace:
            lifecycle.terminate(pod, self.grace)
        else:
            self.engine.host.delete_victim(evict)


def _priority(pod: Pod, forest: Forest) -> int:
    """That of the highest group above the pod that goes as a whole, else of its own group, else its own."""
    if pod.group_key is None:
        return pod.priority
    try:
        chain = forest.chain(pod.group_key)
    except HierarchyError:
        own = forest.group(pod.group_key)
        chain = [] if own is None else [own]
    whole = [group for group in chain if group.disruption_mode == "all"]
    deciding = whole[-1:] or chain[:1]
    return deciding[0].effective_priority if deciding else pod.priority
