"""Optional promises that a plugin makes about itself, mostly so that the engine can skip work.

To make one, set the attribute or define the method on your class; do not inherit from these protocols. A false promise
gives wrong placements without an error.

A subclass loses an inherited shortcut if it or a mixin overrides a method that the shortcut stands for. ``config view``
lists each loss. If the override changes no answer, repeat the shortcut in your class, and otherwise write your own.
These shortcuts stand for other methods, the first two in any class and the others in a built-in plugin:

- ``columns`` for ``pre_filter``, ``filter``, ``pre_score``, ``score`` and ``normalize_score``;
- ``score_pods`` for ``score_placement``;
- ``applies_to`` for the same methods as ``columns``, and for ``reserve``, ``permit`` and ``pre_bind``;
- ``binds_always`` for ``bind``;
- ``ignores_requests`` for ``columns``;
- the ``clears`` and ``rests_on`` of ``judges_pod_alone`` for ``pre_filter``;
- ``keeps_to_placement`` for ``generate_placements``, ``placement_feasible`` and ``score_placement``;
- ``pre_enqueue_scope`` for ``pre_enqueue``.

DefaultPreemption's failures are cached because it reads no clock. A subclass that overrides ``victims`` or
``why_not_eligible`` loses that, and cannot get it back.
"""

from __future__ import annotations

from collections.abc import Hashable, Mapping, Sequence
from typing import Protocol, runtime_checkable

from gangsched_framework.interface import Plugin, PreFilterPlugin
from gangsched_framework.objects import Pod
from gangsched_framework.pod_spec import PodSpec


@runtime_checkable
class DeclaresInertPoints(Plugin, Protocol):
    """Lists the extension points, such as ``preFilter``, where the plugin does nothing. It is not called there.

    CapacityScheduling does so for Reserve. If a subclass overrides a method of such a point, the engine calls it.
    """

    @property
    def inert(self) -> tuple[str, ...]: ...


@runtime_checkable
class StableKey(Plugin, Protocol):
    """A QueueSort plugin whose ``sort_key`` or ``job_key`` changes neither with time nor with a failed attempt.

    It reads neither ``timestamp`` nor the clock, so a replay can predict the position of a retry in the queue. The
    queue asks for such a key only when its job enters or changes. A fair sort's key may still change with the cluster,
    as a job's share does when a node is added.

    A subclass of a built-in sort does not inherit the declaration if it overrides the key.
    """

    @property
    def stable_key(self) -> bool: ...


@runtime_checkable
class ReadsPreparedState(Plugin, Protocol):
    """A plugin whose ``filter`` or ``score`` fails if the profile disables its PreFilter or PreScore.

    ``unprepared`` maps ``"filter"`` or ``"score"`` to the first words of upstream's error message, such as
    ``"error reading"``. The engine appends the name of the missing state.
    """

    @property
    def unprepared(self) -> Mapping[str, str]: ...


@runtime_checkable
class PreparesState(Plugin, Protocol):
    """A PostFilter plugin that calls ``Framework.prepare`` before it reads the cycle state.

    The engine skips PreFilter when it filters all nodes at once. With this promise it need not run PreFilter before
    PostFilter either.
    """

    @property
    def prepares_state(self) -> bool: ...


@runtime_checkable
class JudgesPodAlone(PreFilterPlugin, Protocol):
    """A PreFilter plugin that reads only the pod and the usage of queues, such as a quota check.

    It reads no nodes, writes no cycle state and has no Filter. The engine calls it first and can still use columns.

    ``clears`` and ``rests_on`` are optional. With the first, the engine may skip ``pre_filter``, and with the second it
    caches failures.
    """

    @property
    def judges_pod_alone(self) -> bool: ...
    def clears(self, pod: Pod) -> bool:
        """Whether the plugin will accept every waiting pod of this pod's tree, however many of them are assumed.

        False is always safe: the engine then calls ``pre_filter`` for each pod.
        """
        ...

    def rests_on(self, pods: Sequence[Pod]) -> Hashable:
        """Return a cache key for the plugin's answers to these pods, taken at the start of their cycle.

        If two cycles have equal keys and equal pod specs, the plugin must return the same statuses and messages in
        both, whichever pods find a node.
        """
        ...


@runtime_checkable
class KeepsToPlacement(Plugin, Protocol):
    """A PlacementGenerate, PlacementFeasible or PlacementScore plugin whose answers can be reused for similar groups.

    - An answer depends only on the group, the progress and the nodes of the placement.
    - From the group it reads only ``required``, the topology constraint, the shape of the tree, the number of scheduled
      pods and the requests of waiting pods. It reads no names, labels or annotations, and not the clock.
    - A scorer implements ``PodsPlacementScorePlugin``, whose ``score_pods(group, placement, pods)`` gives the same
      score without the pods' nodes. It normalises from the scores alone.
    - A PlacementFeasible plugin ignores the pods on nodes. Placing one more child never changes whether it stops the
      group.

    The engine then caches the results, and skips retries.
    """

    @property
    def keeps_to_placement(self) -> bool: ...


@runtime_checkable
class BindsAlways(Plugin, Protocol):
    """A Bind plugin that accepts every pod and has no side effect, so the engine need not call it."""

    @property
    def binds_always(self) -> bool: ...


@runtime_checkable
class IgnoresRequests(Plugin, Protocol):
    """A plugin whose columns do not depend on the pod's resource requests."""

    @property
    def ignores_requests(self) -> bool: ...


@runtime_checkable
class MayBePowerless(Plugin, Protocol):
    """A PodGroupPostFilter plugin that can tell in advance that it cannot help.

    ``powerless`` returns True if no tree of that priority can be helped on any node, for example because no running pod
    has a lower one. The post-filter's answer must then depend only on the tree's pods. In every case the plugin reads
    only a tree's priority, its preemption policies and the fields that ``KeepsToPlacement`` lists.
    """

    def powerless(self, priority: int) -> bool: ...


@runtime_checkable
class DeclaresLocality(Plugin, Protocol):
    """Says which pods can change the plugin's Filter or Score result for a node.

    - ``node``: only the pods on that node. The plugin may still read other Node objects, such as their images.
    - ``domain``: the pods in the node's topology domain.
    - ``global``, the default: any pod.
    """

    @property
    def locality(self) -> str: ...


@runtime_checkable
class AppliesToSomePods(Plugin, Protocol):
    """A plugin that has work only for some pods, such as those with volume claims.

    ``applies_to`` must depend on the spec alone. False promises that the plugin refuses nothing, scores all nodes the
    same and keeps nothing for such a pod, from PreFilter to PreBind, and that it cannot help the pod at PostFilter.
    The engine may then leave the plugin out. It may also still call it.
    """

    def applies_to(self, spec: PodSpec) -> bool: ...


@runtime_checkable
class SignsPods(DeclaresLocality, Protocol):
    """A Filter or Score plugin without columns whose answers may be cached. Its ``locality`` must be ``node``.

    ``sign_pod`` returns a hashable value that holds all the plugin reads of the pod, directly or through its cycle
    state. Besides that, an answer may depend on the NodeInfo it is given, and on nothing else that changes.
    ``testing.check_declarations`` tests this promise.
    """

    def sign_pod(self, pod: Pod) -> Hashable: ...


@runtime_checkable
class Stateless(Plugin, Protocol):
    """A plugin whose ``filter`` and ``score`` depend only on the pod, and on that node with its pods.

    They do not depend on the pod's name or UID, on earlier calls, on the clock or on other nodes. They may read
    ``Handle.job`` and the objects of the plugin's ``custom_kinds``. A ``normalize_score`` depends only on its
    arguments. The engine then caches the answers, and a replay skips more retries. Only ``stateless = True`` counts,
    and only if ``locality`` is absent or ``node``. ``testing.check_declarations`` tests this promise.

    ``pre_filter``, ``pre_score`` and ``normalize_score`` still run for every pod. A ``filter`` or ``score`` that writes
    to the cycle state is not cached.

    If the plugin has no ``pre_filter`` or ``pre_score``, the engine also skips racks that cannot win, and children that
    a turn does not reach. It does the same for a plugin with columns. With ``--causes``, a replay still retries a job
    that your Filter might reject.
    """

    @property
    def stateless(self) -> bool: ...


@runtime_checkable
class ReservesAlways(Plugin, Protocol):
    """A Reserve plugin that only keeps records and never fails, so it need not run in the placements that lose.

    The registry infers this for a ``reserve`` method that can only return None.
    """

    @property
    def reserves_always(self) -> bool: ...


@runtime_checkable
class GatesOnlyClaims(Plugin, Protocol):
    """A PreEnqueue plugin that accepts every pod without claims. The queue may skip it for those pods."""

    @property
    def gates_only_claims(self) -> bool: ...


@runtime_checkable
class DeclaresEvictions(Plugin, Protocol):
    """A post-filter that never evicts sets ``evicts = False``. The default is True.

    A job in a full fair-share queue is tried for preemption only if some post-filter of the profile evicts.
    """

    @property
    def evicts(self) -> bool: ...


@runtime_checkable
class SharesGpus(Plugin, Protocol):
    """A Filter plugin that places fractions of a GPU. Without one, a replay rounds such requests up to whole GPUs.

    Unlike the declarations that only save work, this one changes the result.
    """

    @property
    def shares_gpus(self) -> bool: ...


@runtime_checkable
class BackfillsShortestFirst(Plugin, Protocol):
    """A backfill plugin for which the queue tries the jobs behind the first by estimated run time, shortest first."""

    @property
    def shortest_first(self) -> bool: ...


@runtime_checkable
class MonotonicBackfillLimit(Plugin, Protocol):
    """A backfill plugin that never gives a smaller job a lower limit, so one call can rule out many larger jobs."""

    @property
    def monotonic_limit(self) -> bool: ...
