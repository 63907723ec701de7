"""The cycle of a PodGroup or a tree, as a straight line a host may walk stage by stage.

``pop → snapshot → reconcile → algorithm → complete → post-filter → submit → requeue``: ``Scheduler.pop`` makes the
cycle, ``decide`` ends after the algorithm, ``submit`` does the rest.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from attrs import define, evolve, field

from gangsched.engine.kube.child_order import arranged
from gangsched.engine.kube.complete import (
    Completed,
    End,
    Statuses,
    append_reasons,
    complete_groups,
    complete_pods,
)
from gangsched.engine.kube.extra_pods import want_room
from gangsched.engine.kube.placement_algorithm import GROUP_UNSCHEDULABLE
from gangsched.engine.kube.podgroup_algorithm import PodGroupAlgorithm
from gangsched.engine.kube.reconcile import TreeError, reconcile, validate
from gangsched.engine.kube.tools import Tools
from gangsched.engine.model.report import CycleReport, GroupVerdict, PodVerdict
from gangsched.engine.model.results import NOMINATION_CLEARED, Failure, GroupResult, Refusal
from gangsched.engine.placing.commit import Preemptor
from gangsched.engine.placing.seam import Simulation
from gangsched.engine.placing.transaction import START, Transaction
from gangsched_framework.cycle_state import PodGroupCycleState
from gangsched_framework.framework import Framework
from gangsched_framework.infos import PodGroupInfo, PoppedPodGroupInfo, QueuedPodInfo
from gangsched_framework.interface import PodGroupPostFilterResult, RootAttempt
from gangsched_framework.objects import EntityKey, Pod
from gangsched_framework.placement import Assignment
from gangsched_framework.status import SUCCESS, Code, Status, error, unschedulable

_UNSCHEDULABLE = Code.UNSCHEDULABLE  # looked up once: see gangsched_framework.status
PostFiltered = tuple[Completed, PodGroupPostFilterResult | None]


@define(eq=False)
class _Ending:
    """All that submit acts on. ``root`` and ``raw`` are as in ``CycleReport``, ``counted`` as in ``Committer.bind``."""

    root: Status
    raw: Mapping[EntityKey, Code]
    groups: Completed
    pods: Sequence[End]
    preemption: PodGroupPostFilterResult | None = None
    counted: bool = False


@define(eq=False)
class GroupCycle:
    """The cycle of a standalone PodGroup or of a whole tree."""

    tools: Tools
    entity: PoppedPodGroupInfo
    number: int
    time: int
    _tree: PodGroupInfo | None = None
    _leaves: Mapping[EntityKey, Sequence[QueuedPodInfo]] = {}
    _failure: Status | None = None
    _validated: bool = False
    _result: GroupResult | None = None
    _transaction: Transaction | None = None
    _refusal: Refusal | None = None
    _rehearsal: bool = False
    _framework: Framework = field(init=False)
    _state: PodGroupCycleState = field(init=False)

    # --- decide -----------------------------------------------------------------------------------------------------

    @property
    def holds(self) -> bool:
        """Whether it was evaluated, so that until its submit the node table must stay as it saw it."""
        return self._result is not None

    def decide(self) -> bool:
        """Snapshot, reconcile, validate, skip, algorithm. False when the cycle ends before the algorithm."""
        tools, entity, world = self.tools, self.entity, self.tools.world
        tools.snapshot.refresh()
        pods = [info.pod for infos in entity.leaves.values() for info in infos]
        try:
            tree = self._tree = reconcile(entity.tree, world.forest)
            self._validated = True
            scheduler_name = validate(tree, pods, world.forest, tools.frameworks, tools.policy_gate)
        except TreeError as problem:
            self._failure = error(str(problem))
            tools.trace.add("early", entity.key, str(problem))
            self._log("refused", reason=str(problem))
            return False
        self._leaves = entity.leaves
        not_tried = world.not_tried(pods)
        if not_tried:
            self._skip(not_tried)
        leaves = self._leaves
        if not any(leaves.values()):
            return False
        if tree.children:
            self._tree = arranged(tree, leaves, tools.groups.child_order, world.table)
        algorithm = tools.trees[scheduler_name]
        self._transaction = transaction = algorithm.transaction
        self._framework = transaction.framework
        if tools.log.on:
            self._log("reconciled", leaves=len(leaves))
        self._refusal = tools.accelerator.known_failure(self._framework, self._tree, leaves)
        if self._refusal is not None:
            return True
        result = self._result = self._run(algorithm)
        if tools.log.on:
            self._log("decided", root=result.status.code.value)
        if tools.trace.on:
            tools.trace.add("root", entity.key, _text(result.status))
        return True

    def rehearse(self) -> None:
        """Take every step of an attempt up to the submit, for whoever traces it; nothing of it stays."""
        self._rehearsal = True
        if not self.decide() or self._transaction is None or self._result is None or self._tree is None:
            return
        room = self._room_for_extra_pods(self._result, self._transaction)
        self._transaction.revert(START)
        if room is None:
            self._post_filter(self._result.status, complete_groups(self._tree, self._result.by_key()))

    def _log(self, event: str, **values: object) -> None:
        self.tools.log.stage(event, self.number, self.entity.key, **values)

    def _skip(self, pods: Sequence[Pod]) -> None:
        """Go on without these."""
        if not self._rehearsal:
            for pod in pods:
                self.tools.submitter.skip(pod)
        gone = {pod.uid for pod in pods}
        leaves = self.entity.leaves.items()
        self._leaves = {leaf: [info for info in infos if info.pod.uid not in gone] for leaf, infos in leaves}

    def _run(self, algorithm: PodGroupAlgorithm) -> GroupResult:
        assert self._tree is not None
        self._state = PodGroupCycleState()
        return algorithm.run_root(self._tree, self._leaves, self._state)

    def _rerun(self, more_than: int = -1) -> RootAttempt:
        """The scheduling function of the post-filter: the same algorithm on the snapshot as it stands.

        It fails, too, unless it places more pods than ``more_than``.
        """
        assert self._transaction is not None
        transaction, mark = evolve(self._transaction, prepare=True), self.tools.snapshot.mark()
        result = self._run(PodGroupAlgorithm(transaction, self.tools.groups))
        transaction.revert(mark)
        if result.ok and len(result.placed()) <= more_than:
            return RootAttempt(unschedulable("no further pod would find a node"), (), ())
        found = result.found()
        assignments = tuple(Assignment(p.info.pod, p.node) for p in found)
        return RootAttempt(result.status, assignments, tuple(p.state for p in found))

    # --- submit -----------------------------------------------------------------------------------------------------

    def submit(self) -> CycleReport:
        """Complete, post-filter, submit, requeue."""
        if self._refusal is not None:
            return self._submit(self._recall(self._refusal))
        if self._result is None:
            return self._end_early()
        return self._submit(self._complete(self._result))

    def _end_early(self) -> CycleReport:
        """A broken tree fails every pod, nothing left to try ends in Success."""
        failure = self._failure
        if failure is None:
            self.tools.queue.add_attempted(self.entity, SUCCESS)
            return self._report(None, {}, {}, {})
        end, fail = Failure(failure, NOMINATION_CLEARED), self.tools.submitter.fail
        pods = {info.pod.key: fail(info, end) for info in self.entity.members()}
        if self._tree is not None and self._validated:
            for group in self._tree.walk():
                self.tools.committer.write_group(group.group, failure)
        self.tools.queue.add_attempted(self.entity, failure)
        return self._report(failure, {}, {}, pods, early=True)

    def _complete(self, result: GroupResult) -> _Ending:
        """Run PostFilter if the root failed, close the transaction, and give every group and pod its final status."""
        tools, tree, transaction = self.tools, self._tree, self._transaction
        assert tree is not None
        assert transaction is not None
        room = self._room_for_extra_pods(result, transaction)
        root_status = result.status
        if not root_status.ok:
            transaction.revert(START)
        evaluated = result.by_key()
        groups, found = room or self._post_filter(root_status, complete_groups(tree, evaluated))
        counted = transaction.close(tools.world)
        ends = complete_pods(tree, evaluated, self._leaves, groups)
        if tools.log.on:
            self._log("completed", groups=len(groups.after), pods=len(ends))
        raw = {key: each.status.code for key, each in evaluated.items()}
        if root_status.rejected and found is None:
            keys = [info.key for info in tree.walk()]
            statuses, codes = tuple(groups.after[key] for key in keys), tuple(raw.get(key) for key in keys)
            failures = tuple(end[1] for end in ends if isinstance(end, tuple))
            refusal = Refusal(root_status, statuses, codes, failures)
            tools.accelerator.failed(self._framework, tree, self._leaves, refusal)
        return _Ending(root_status, raw, groups, ends, found, counted)

    def _recall(self, refusal: Refusal) -> _Ending:
        """Apply a known failure, which lists groups and pods by position, to this tree."""
        tree = self._tree
        assert tree is not None
        queued = [info for leaf in tree.leaves() for info in self._leaves.get(leaf.key, ())]
        groups = {info.key: status for info, status in zip(tree.walk(), refusal.groups, strict=True)}
        raw = {key: code for key, code in zip(groups, refusal.raw, strict=True) if code is not None}
        return _Ending(refusal.root, raw, Completed(groups, groups), [*zip(queued, refusal.pods, strict=True)])

    def _submit(self, ending: _Ending) -> CycleReport:
        """Bind or fail the pods, evict the victims, write the group conditions and requeue the tree."""
        tools, tree, root = self.tools, self._tree, ending.root
        assert tree is not None
        pods = tools.submitter.submit(self._framework, ending.pods, ending.counted)
        if ending.preemption is not None:
            by = Preemptor(tree.key, tree.group.uid, self._framework.profile.scheduler_name)
            tools.committer.evict(ending.preemption.victims, by, "cluster")
        verdicts: dict[EntityKey, GroupVerdict] = {}
        final, waiting = ending.groups.after, ending.groups.nominations is not None
        for info in tree.walk():
            status = final[info.key]
            tools.committer.write_group(info.group, status)
            verdicts[info.key] = GroupVerdict(status, waiting)
        if tools.log.on:
            self._log("submitted", pods=len(pods))
        tools.queue.add_attempted(self.entity, root)
        if tools.log.on:
            self._log("requeued", root=root.code.value)
        if not root.ok:
            tools.accelerator.requeued(self._framework, self.entity.key)
        return self._report(root, ending.raw, verdicts, pods)

    def _room_for_extra_pods(self, result: GroupResult, transaction: Transaction) -> PostFiltered | None:
        """The post-filter's answer when it makes room for what a satisfied gang could not place; else None.

        Nothing is bound in a cycle that preempts, so the root is refused then, as if none had found a node.
        """
        tools, tree = self.tools, self._tree
        assert tree is not None
        if tools.groups.extra_pod_preemption == "nonePlaced" or not want_room(result, self._leaves, tools.world.forest):
            return None
        steps, placed = tools.snapshot.steps_since(START), len(result.placed())
        transaction.revert(START)
        success, result.status = result.status, unschedulable(GROUP_UNSCHEDULABLE)
        answer = self._post_filter(result.status, complete_groups(tree, result.by_key()), more_than=placed)
        if answer[0].nominations is not None:
            return answer
        result.status = transaction.reapply(Simulation(result, steps)) or success
        return None

    def _post_filter(self, root: Status, before: Statuses, more_than: int = -1) -> PostFiltered:
        """Only when the root is exactly Unschedulable. ``more_than``: see ``_rerun``."""
        if root.code is not _UNSCHEDULABLE:
            return Completed(before, before), None
        framework = self._framework
        entity = self.entity
        if self._leaves is not entity.leaves:  # who is skipped holds no place for the tree any more
            entity = evolve(entity, leaves={leaf: list(infos) for leaf, infos in self._leaves.items() if infos})
        result, status = framework.run_pod_group_post_filter(self._state, entity, lambda: self._rerun(more_than))
        message = status.message if status is not None else ""
        self.tools.trace.add("post-filter", self.entity.key, message)
        self._log("post_filtered", reason=message)
        if status is not None and status.code is Code.ERROR:
            return Completed(before, dict.fromkeys(before, status)), None
        nominations = result.nominations if result is not None and (status is None or status.ok) else None
        return Completed(before, append_reasons(before, message), nominations), result

    def _report(
        self,
        root: Status | None,
        raw: Mapping[EntityKey, Code],
        groups: Mapping[EntityKey, GroupVerdict],
        pods: Mapping[str, PodVerdict],
        *,
        early: bool = False,
    ) -> CycleReport:
        entity, decisions, trace = self.entity, self.tools.outbox.take(), self.tools.trace.take()
        number, time, key, attempt = self.number, self.time, entity.key, entity.attempts
        return CycleReport(number, time, key, attempt, early, root, raw, groups, pods, decisions, trace)


def _text(status: Status) -> str:
    return f"{status.code.value} {status.message}".strip()
