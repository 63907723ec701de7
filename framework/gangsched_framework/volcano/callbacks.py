"""The callbacks that plugins register on a session, and how their answers combine across tiers.

The rules are those of Volcano's session_plugins.go. Where Volcano answers false, a callback here returns a Refusal, so
that the user can be told why. Orders are sort keys, smallest first; ``functools.cmp_to_key`` wraps a comparison.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Sequence
from typing import Any, Final, Literal

import numpy as np
from numpy.typing import ArrayLike, NDArray

from gangsched_framework.status import Rows, Status
from gangsched_framework.volcano.heap import Heap
from gangsched_framework.volcano.infos import JobInfo, NodeInfo, QueueInfo, SubJobInfo, TaskInfo
from gangsched_framework.volcano.reasons import Refusal
from gangsched_framework.volcano.tiers import PluginOption
from gangsched_framework.volcano.topology import Gradients, HyperNodeInfo

PERMIT: Final = "Permit"
"""A vote in favour. Unless a plugin of the same tier refuses, lower tiers are not asked."""
ABSTAIN: Final = "Abstain"
"""A vote that leaves the decision to the other plugins."""
Vote = Literal["Permit", "Abstain"] | Refusal
"""``PERMIT``, ``ABSTAIN`` or a ``Refusal``."""

Key = tuple[Any, ...]
VictimFilter = Callable[[TaskInfo, Sequence[TaskInfo]], Sequence[TaskInfo] | None]
QueueCheck = Callable[[QueueInfo, TaskInfo], Refusal | None]
Callback = tuple[str, int, Callable[..., Any]]
"""The plugin's name, its tier and the function."""
Wrapper = Callable[[str, Callable[..., Any]], Callable[..., Any]]


class Callbacks:
    """The base class of Session that stores the callbacks.

    ``option`` is the configuration of the plugin being opened.
    """

    option: PluginOption

    def __init__(self) -> None:
        self.callbacks: defaultdict[str, list[Callback]] = defaultdict(list)
        self.filter_plugins: list[Any] = []
        self.score_plugins: list[tuple[Any, int]] = []
        self.task_kinds: list[Callable[[TaskInfo], Hashable]] = []
        self._tier = 0
        self._wrap: Wrapper | None = None

    def begin_plugin(self, option: PluginOption, tier: int, wrap: Wrapper | None = None) -> None:
        """Assign the callbacks that are added next to this plugin.

        Only the engine calls this. ``wrap`` guards the callbacks of third-party plugins.
        """
        self.option, self._tier, self._wrap = option, tier, wrap

    def _add(self, family: str, switch: str, function: Callable[..., Any]) -> bool:
        if switch in self.option.disabled:
            return False
        if self._wrap is not None:
            function = self._wrap(family, function)
        self.callbacks[family].append((self.option.name, self._tier, function))
        return True

    # --- orders: the first plugin that tells two items apart decides, whatever its tier -----------------------------

    def add_queue_order(self, key: Callable[[QueueInfo], Any]) -> None:
        """Add a sort key for queues. Volcano: ``QueueOrderFn``.

        The queue with the smallest key is served first, and later plugins only break ties.
        """
        self._add("queue_order", "enableQueueOrder", key)

    def add_job_order(self, key: Callable[[JobInfo], Any]) -> None:
        """Add a sort key for the jobs of a queue. Volcano: ``JobOrderFn``.

        The job with the smallest key is served first, and later plugins only break ties.
        """
        self._add("job_order", "enableJobOrder", key)

    def add_task_order(self, key: Callable[[TaskInfo], Any]) -> None:
        """Add a sort key for the tasks of a job.

        The task with the smallest key is placed first, and later plugins only break ties.
        """
        self._add("task_order", "enableTaskOrder", key)

    def add_victim_queue_order(self, key: Callable[[QueueInfo, QueueInfo], Any]) -> None:
        """Order the queues for eviction by ``key(victim's queue, preemptor's queue)``.

        The smallest loses tasks first.
        """
        self._add("victim_queue_order", "", key)

    def queue_key(self, queue: QueueInfo) -> Key:
        keys = [key(queue) for _, _, key in self.callbacks["queue_order"]]
        return (*keys, queue.queue.creation_timestamp, queue.name)

    def job_key(self, job: JobInfo) -> Key:
        return (*self._job_keys(job), job.group.creation_timestamp, job.entry_rank, job.uid, job.key)

    def _job_keys(self, job: JobInfo) -> list[Any]:
        return [key(job) for _, _, key in self.callbacks["job_order"]]

    def task_key(self, task: TaskInfo) -> Key:
        return (*[key(task) for _, _, key in self.callbacks["task_order"]], task)

    def victim_queue(self, victims: Iterable[TaskInfo], preemptor: TaskInfo) -> Heap[TaskInfo]:
        """Return the victims in eviction order, the reverse of scheduling order (BuildVictimsPriorityQueue)."""

        def before(left: TaskInfo, right: TaskInfo) -> bool:
            if left.job.queue is not right.job.queue:
                for _, _, key in self.callbacks["victim_queue_order"]:
                    one, other = key(left.job.queue, preemptor.job.queue), key(right.job.queue, preemptor.job.queue)
                    if one != other:
                        return bool(one < other)
                return not self.queue_key(left.job.queue) < self.queue_key(right.job.queue)
            if left.job is not right.job:
                one, other = self._job_keys(left.job), self._job_keys(right.job)
                if one != other:
                    return bool(other < one)
            return not self.task_key(left) < self.task_key(right)

        return Heap(victims, before)

    # --- checks: every plugin of every tier must agree --------------------------------------------------------------

    def add_job_valid(self, check: Callable[[JobInfo], Refusal | None]) -> None:
        """Add a check of jobs. If it refuses a job, every action except enqueue ignores that job."""
        self._add("job_valid", "", check)

    def add_allocatable(self, check: QueueCheck) -> None:
        """Add a check of whether a queue may be allocated resources for a task."""
        self._add("allocatable", "enabledAllocatable", check)

    def add_preemptive(self, check: QueueCheck) -> None:
        """Add a check of whether a queue may reclaim resources for a task."""
        self._add("preemptive", "enablePreemptive", check)

    def add_overused(self, check: Callable[[QueueInfo], Refusal | None]) -> None:
        """Add a check of queues. If it refuses a queue, the actions allocate and reclaim skip that queue."""
        self._add("overused", "enabledOverused", check)

    def add_job_ready(self, check: Callable[[JobInfo], bool]) -> None:
        """Add a check of whether a job's allocated tasks may be bound."""
        self._add("job_ready", "enableJobReady", check)

    def refusal(
        self, family: Literal["job_valid", "allocatable", "preemptive", "overused"], *of: Any
    ) -> Refusal | None:
        """Run the callbacks of one kind, and return the first refusal, or None if none refuses."""
        for plugin, _, check in self.callbacks[family]:
            refusal = check(*of)
            if refusal is not None:
                return Refusal(refusal.reason, refusal.message, refusal.limit, plugin)
        return None

    def job_ready(self, job: JobInfo) -> bool:
        for _, _, check in self.callbacks["job_ready"]:  # noqa: SIM110 (asked after every task)
            if not check(job):
                return False
        return True

    # --- votes: the first tier with an opinion decides --------------------------------------------------------------

    def add_job_enqueueable(self, vote: Callable[[JobInfo], Vote]) -> None:
        """Add a vote on whether a job may be admitted. It is not called for a job without minResources."""
        self._add("job_enqueueable", "enableJobEnqueued", vote)

    def add_job_pipelined(self, vote: Callable[[JobInfo], Vote]) -> None:
        """Add a vote on whether a job that is not ready may keep the nodes that its tasks have found."""
        self._add("job_pipelined", "enableJobPipelined", vote)

    def add_job_starving(self, check: Callable[[JobInfo], bool]) -> None:
        """Add a check of whether a job is starving, which lets it evict other jobs to get more resources."""
        self._add("job_starving", "enableJobStarving", check)

    def rejection(
        self, family: Literal["job_enqueueable", "job_pipelined", "sub_job_pipelined"], job: JobInfo | SubJobInfo
    ) -> Refusal | None:
        """Ask the plugins for their votes, tier by tier, and return the refusal, or None.

        A refusal wins inside its tier. Once a tier permits, the lower tiers are not asked.
        """
        permitted_by = None
        for plugin, tier, cast in self.callbacks[family]:
            if permitted_by is not None and tier != permitted_by:
                break
            vote = cast(job)
            if isinstance(vote, Refusal):
                return Refusal(vote.reason, vote.message, vote.limit, plugin)
            if vote == PERMIT:
                permitted_by = tier
        return None

    def job_starving(self, job: JobInfo) -> bool:
        """Whether the job is starving, according to all plugins of the first tier that has this callback."""
        checks = self.callbacks["job_starving"]
        return bool(checks) and all(check(job) for _, tier, check in checks if tier == checks[0][1])

    # --- victims: the first tier whose plugins agree on a victim decides --------------------------------------------

    def add_preemptable(self, choose: VictimFilter) -> None:
        """Add a filter of preemption victims.

        ``choose(preemptor, candidates of one node)`` returns those that may be evicted, or None to abstain.
        """
        self._add("preemptable", "enablePreemptable", choose)

    def add_reclaimable(self, choose: VictimFilter) -> None:
        """Add a filter of the victims that reclaim may take from other queues. It works like ``add_preemptable``.

        Volcano: ``ReclaimableFn``.
        """
        self._add("reclaimable", "enableReclaimable", choose)

    def add_gang_evictable(self, choose: Callable[[JobInfo, Sequence[TaskInfo]], Sequence[TaskInfo] | None]) -> None:
        """Add a filter of the victims of gangpreempt and gangreclaim (Volcano's UnifiedEvictable).

        It works like ``add_preemptable``.

        ``choose`` receives the job and the candidates of one HyperNode.
        """
        self._add("gang_evictable", "", choose)

    def victims(
        self,
        family: Literal["preemptable", "reclaimable", "gang_evictable"],
        task: TaskInfo | JobInfo,
        candidates: Sequence[TaskInfo],
        answers: dict[str, Sequence[TaskInfo]] | None = None,
    ) -> Sequence[TaskInfo]:
        """Return the candidates that may be evicted for ``task``. ``answers`` receives what each plugin allowed.

        An empty answer ends only its own tier, so a lower tier can still name victims. As in Volcano, an empty
        intersection counts as "no answer yet": the next plugin of the tier starts afresh.
        """
        victims: Sequence[TaskInfo] = ()
        current = vetoed = -1
        for plugin, tier, choose in self.callbacks[family]:
            if victims and tier != current:
                break
            current = tier
            allowed = None if tier == vetoed else choose(task, candidates)
            if allowed is None:
                continue
            if answers is not None:
                answers[plugin] = allowed
            if not allowed:
                vetoed = tier
            victims = list(filter(set(allowed).__contains__, victims)) if victims else allowed
        return victims

    # --- nodes: the first refusal counts; scores of all tiers add up ------------------------------------------------

    def add_pre_predicate(self, check: Callable[[TaskInfo], Status | None]) -> None:
        """Add a check of a task that runs once, before the search for its node."""
        self._add("pre_predicate", "enablePredicate", check)

    def add_predicate(self, check: Callable[[TaskInfo, NodeInfo], Status | None], wraps: Sequence[Any] = ()) -> None:
        """Add a node filter. It returns ``unschedulable(…)`` if evictions may help, and ``unresolvable(…)`` if not.

        With ``wraps``, an in-tree plugin names the kube Filter plugins behind ``check``, so that their columns can be
        used.
        """
        if self._add("predicate", "enablePredicate", check):
            self.filter_plugins += wraps

    def add_node_order(self, score: Callable[[TaskInfo, NodeInfo], float]) -> None:
        """Add a function that scores a feasible node for a task.

        The node with the highest sum over all plugins wins.
        """
        self._add("node_order", "enableNodeOrder", score)

    def add_batch_node_order(
        self, scores: Callable[[TaskInfo, Sequence[NodeInfo]], Sequence[float]], wraps: Sequence[tuple[Any, int]] = ()
    ) -> None:
        """Add a function that scores all feasible nodes at once, and returns the scores in their order.

        ``wraps`` is as in ``add_predicate``, with weights.
        """
        if self._add("batch_node_order", "enableNodeOrder", scores):
            self.score_plugins += wraps

    def add_row_order(self, scores: Callable[[TaskInfo, Rows], NDArray[np.float64]]) -> None:
        """Add a scoring function like that of ``add_batch_node_order``, but on arrays.

        The nodes are given by their positions in ``Session.nodes``.
        """
        self._add("row_order", "enableNodeOrder", scores)

    def add_task_kind(self, kind: Callable[[TaskInfo], Hashable]) -> None:
        """Declare a cache key for the plugin's predicate and node order. This is meant for built-in plugins.

        ``kind(task)`` must cover all that they read besides the node and the pod's spec. Tasks with the same key share
        their results. None means that a node's result depends on other nodes.
        """
        self.task_kinds.append(kind)

    def add_best_node(self, choose: Callable[[TaskInfo, dict[NodeInfo, float]], NodeInfo | None]) -> None:
        """Add a function that chooses among the scored nodes.

        If it returns None, the next plugin chooses, and finally the highest score wins.
        """
        self._add("best_node", "enableBestNode", choose)

    def pre_predicate(self, task: TaskInfo) -> Status | None:
        return self._first_status("pre_predicate", task)

    def predicate(self, task: TaskInfo, node: NodeInfo) -> Status | None:
        return self._first_status("predicate", task, node)

    def _first_status(self, family: str, *of: Any) -> Status | None:
        for plugin, _, check in self.callbacks[family]:
            status: Status | None = check(*of)
            if status is not None and not status.ok:
                return status.with_plugin(plugin)
        return None

    def node_scores(self, task: TaskInfo, nodes: Sequence[NodeInfo]) -> dict[str, list[float]]:
        """Return each plugin's scores of ``nodes``."""
        found = [(plugin, [score(task, node) for node in nodes]) for plugin, _, score in self.callbacks["node_order"]]
        found += [(plugin, scores(task, nodes)) for plugin, _, scores in self.callbacks["batch_node_order"]]
        for plugin, _, scores in self.callbacks["row_order"]:
            found.append((plugin, list(map(float, scores(task, np.array([node.row for node in nodes], np.intp))))))
        table = {plugin: [0.0] * len(nodes) for plugin, _ in found}
        for plugin, values in found:
            table[plugin] = [a + b for a, b in zip(table[plugin], values, strict=True)]
        return table

    def total_scores(self, task: TaskInfo, nodes: Sequence[NodeInfo]) -> dict[NodeInfo, float]:
        totals = dict.fromkeys(nodes, 0.0)
        for values in self.node_scores(task, nodes).values():
            for node, score in zip(nodes, values, strict=True):
                totals[node] += score
        return totals

    # --- subgroups and HyperNodes -----------------------------------------------------------------------------------

    def add_sub_job_order(self, key: Callable[[SubJobInfo], Any]) -> None:
        """Add a sort key for the subgroups of a job. The subgroup with the smallest key is placed first."""
        self._add("sub_job_order", "enabledSubJobOrder", key)

    def add_sub_job_ready(self, check: Callable[[SubJobInfo], bool]) -> None:
        """Add a check of whether a subgroup is ready, as ``add_job_ready`` does for a job."""
        self._add("sub_job_ready", "enabledSubJobReady", check)

    def add_sub_job_pipelined(self, vote: Callable[[SubJobInfo], Vote]) -> None:
        """Add a vote on whether a subgroup may keep its nodes, as ``add_job_pipelined`` does for a job."""
        self._add("sub_job_pipelined", "enabledSubJobPipelined", vote)

    def add_hypernode_gradients(self, find: Callable[[JobInfo | SubJobInfo, HyperNodeInfo], Gradients]) -> None:
        """Add a function ``find`` that lists the HyperNodes, inside the given one, in which an action may place a job
        or subgroup.

        Only the first plugin that registers one is asked.
        """
        self._add("hypernode_gradients", "enabledHyperNodeGradient", find)

    def add_hypernode_order(self, scores: Callable[[SubJobInfo, Sequence[HyperNodeInfo]], ArrayLike]) -> None:
        """Score the HyperNodes that a subgroup fits into. ``scores`` returns one score for each, in the given order."""
        self._add("hypernode_order", "enabledHyperNodeOrder", scores)

    def sub_job_key(self, sub_job: SubJobInfo) -> Key:
        return (*[key(sub_job) for _, _, key in self.callbacks["sub_job_order"]], sub_job.index, sub_job.name)

    def sub_job_ready(self, sub_job: SubJobInfo) -> bool:
        """Whether a subgroup is ready. Without a subgroup policy, the job's only subgroup is ready when the job is."""
        if not sub_job.job.group.sub_groups:
            return self.job_ready(sub_job.job)
        return all(check(sub_job) for _, _, check in self.callbacks["sub_job_ready"])

    def sub_job_pipelined(self, sub_job: SubJobInfo) -> bool:
        if not sub_job.job.group.sub_groups:
            return self.rejection("job_pipelined", sub_job.job) is None
        return self.rejection("sub_job_pipelined", sub_job) is None

    def gradients(self, of: JobInfo | SubJobInfo, within: HyperNodeInfo) -> Gradients:
        finders = self.callbacks["hypernode_gradients"]
        return finders[0][2](of, within) if finders else [[within]]

    def hypernode_scores(self, sub_job: SubJobInfo, hypernodes: Sequence[HyperNodeInfo]) -> NDArray[np.float64]:
        totals = np.zeros(len(hypernodes))
        for _, _, scores in self.callbacks["hypernode_order"]:
            totals += scores(sub_job, hypernodes)
        return totals

    # --- notifications ----------------------------------------------------------------------------------------------

    def add_job_enqueued(self, notify: Callable[[JobInfo], object]) -> None:
        """Add a function that is called when a job has been admitted."""
        self._add("job_enqueued", "enableJobEnqueued", notify)

    def add_event_handler(
        self, allocate: Callable[[TaskInfo], object], deallocate: Callable[[TaskInfo], object]
    ) -> None:
        """Call ``allocate`` when a task is allocated or pipelined, or its eviction is undone.

        ``deallocate`` is called for the opposite changes.
        """
        self._add("allocate", "", allocate)
        self._add("deallocate", "", deallocate)

    def notify(self, family: Literal["job_enqueued", "allocate", "deallocate"], about: JobInfo | TaskInfo) -> None:
        for _, _, handler in self.callbacks[family]:
            handler(about)
