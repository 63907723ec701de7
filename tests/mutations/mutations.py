"""Small wrong changes of the source, each of which the tests must notice.

``old`` stands exactly once in ``file``; a mutation whose text is gone fails loudly and must be rewritten or dropped
with the rule it broke.
"""

from __future__ import annotations

from attrs import frozen

QUEUE = "queue/gangsched_queue"
FRAMEWORK = "framework/gangsched_framework"
PLUGINS = "plugins/gangsched_plugins"
PRODUCT = "scheduler/gangsched"
ENGINE = f"{PRODUCT}/engine"


@frozen
class Mutation:
    """Replace ``old`` by ``new`` in ``file``. ``what`` says what is then wrong."""

    what: str
    file: str
    old: str
    new: str


def _queue(file: str, what: str, old: str, new: str) -> Mutation:
    return Mutation(what, f"{QUEUE}/{file}.py", old, new)


def _framework(file: str, what: str, old: str, new: str) -> Mutation:
    return Mutation(what, f"{FRAMEWORK}/{file}.py", old, new)


def _engine(file: str, what: str, old: str, new: str) -> Mutation:
    return Mutation(what, f"{ENGINE}/{file}.py", old, new)


def _plugins(file: str, what: str, old: str, new: str) -> Mutation:
    return Mutation(what, f"{PLUGINS}/{file}.py", old, new)


def _product(file: str, what: str, old: str, new: str) -> Mutation:
    return Mutation(what, f"{PRODUCT}/{file}.py", old, new)


MUTATIONS: tuple[Mutation, ...] = (
    # --- backoff ----------------------------------------------------------------------------------------------------
    _queue("stores/backoff", "the first penalty is doubled already", "doublings = count - 1", "doublings = count"),
    _queue("stores/backoff", "the maximum grows with the members, not their root", "math.sqrt(members)", "members"),
    _queue(
        "stores/backoff",
        "the end of a penalty is not aligned",
        "return end - end % SECOND if settings.pop_from_backoff else end",
        "return end",
    ),
    _queue(
        "stores/backoff", "a penalty is served at its expiration", "return expires < (now", "return expires <= (now"
    ),
    _queue(
        "stores/backoff",
        "rejections count before errors",
        "return params.consecutive_errors or params.unschedulable_count",
        "return params.unschedulable_count or params.consecutive_errors",
    ),
    _queue(
        "stores/backoff_queue",
        "groups may be popped early",
        "if isinstance(entity, QueuedPodInfo) and (",
        "if not isinstance(entity, QueuedPodInfo) or (",
    ),
    _queue(
        "stores/backoff_queue",
        "the expiration is computed anew at each look",
        "if entity.backoff_expiration is None:",
        "if True:",
    ),
    # --- one attempt ------------------------------------------------------------------------------------------------
    _queue(
        "scheduling_queue",
        "newcomers keep the old timestamp, leftovers get a new one",
        "if entity.size == new_members:",
        "if entity.size != new_members:",
    ),
    _queue(
        "scheduling_queue",
        "success leaves the errors counted",
        "entity.unschedulable_count = entity.consecutive_errors = 0",
        "entity.unschedulable_count = 0",
    ),
    _queue(
        "scheduling_queue",
        "a root in error counts as a rejection",
        "AFTER_BACKOFF, root_status.code is Code.ERROR)",
        "AFTER_BACKOFF, False)",
    ),
    _queue(
        "stores/backoff",
        "a rejection leaves the consecutive errors",
        "        entity.unschedulable_count += 1\n        entity.consecutive_errors = 0",
        "        entity.unschedulable_count += 1",
    ),
    _queue(
        "scheduling_queue",
        "a failed pod stays in flight",
        "        finally:\n            self.in_flight.done(uid)",
        "        finally:\n            pass",
    ),
    _queue(
        "waiting",
        "a failed pod keeps its timestamp",
        "entity.timestamp = self._clock.time",
        "pass",
    ),
    _queue(
        "scheduling_queue",
        "a failed member keeps its timestamp",
        "            raise _queued_already(info)\n        info.timestamp = self.clock.time\n",
        "            raise _queued_already(info)\n",
    ),
    _queue(
        "waiting",
        "a tree that is ready for the first time was so for all its members",
        "                        if info.initial_attempt_timestamp is None:\n",
        "                        if True:\n",
    ),
    _queue(
        "scheduling_queue",
        "a failed member stays in flight",
        "mark = self.in_flight.done(",
        "mark = self.in_flight.marks.get(",
    ),
    _queue(
        "scheduling_queue",
        "a failed pod keeps its old expiration",
        "info.backoff_expiration = None",
        "pass",
    ),
    _queue("stores/in_flight", "a member in flight is popped again", "if info.pod.uid not in marks]", "if True]"),
    _queue(
        "scheduling_queue",
        "attempts are lost with the cycle",
        "changed=bool(changed))\n",
        "changed=bool(changed))\n        entity.attempts = 0\n",
    ),
    _queue(
        "scheduling_queue",
        "events of the attempt are not replayed",
        "missed = self.in_flight.missed(uid)",
        'missed = self.in_flight.missed("")',
    ),
    _queue(
        "scheduling_queue",
        "leftovers of a success wait for an event",
        "self.waiting.requeue(entity, IMMEDIATELY)\n            return\n",
        "self.waiting.requeue(entity, SKIP)\n            return\n",
    ),
    # --- members and groups -----------------------------------------------------------------------------------------
    _queue(
        "scheduling_queue",
        "newcomers of a popped tree make a second entity",
        "if root == self.last_popped:\n            self.pending.add",
        'if root == "":\n            self.pending.add',
    ),
    _queue(
        "scheduling_queue",
        "a newcomer activates its tree",
        "self.waiting.requeue(entity, place.strategy, place)\n        return root",
        "self.waiting.requeue(entity, IMMEDIATELY, place)\n        return root",
    ),
    _queue(
        "scheduling_queue",
        "incomplete pods come back in any order",
        "        pods.sort(key=lambda each: (each[1].timestamp, each[1].pod.key))\n",
        "",
    ),
    _queue(
        "scheduling_queue",
        "a tree that lost a member is not asked again",
        "        if entity.size:\n            self.waiting.requeue(entity, place.strategy, place)",
        "        if entity.size:\n            pass",
    ),
    _queue(
        "scheduling_queue",
        "an empty tree stays queued",
        "            self.waiting.take(entity.key)\n\n    def activate",
        "            pass\n\n    def activate",
    ),
    _queue(
        "scheduling_queue",
        "an update in flight is not remembered",
        "                self.in_flight.record(event, old, new, only=uid)\n",
        "                pass\n",
    ),
    _queue(
        "scheduling_queue",
        "a new uid is taken for an update",
        "if old.uid != uid or old.group_name != new.group_name:",
        "if old.group_name != new.group_name:",
    ),
    _queue(
        "scheduling_queue",
        "incomplete pods are forgotten when their group comes",
        "in pods:\n            self._place_member(leaf, info)",
        "in pods:\n            pass",
    ),
    _queue(
        "scheduling_queue",
        "pods of a deleted group are lost",
        "                entity.remove(leaf, info.pod.key)\n                self.incomplete.add(leaf, info)",
        "                entity.remove(leaf, info.pod.key)",
    ),
    _queue(
        "scheduling_queue",
        "pending pods of a deleted group stay pending",
        "                for info in self.pending.take(leaf):\n                    self.incomplete.add(leaf, info)",
        "                pass",
    ),
    _queue(
        "scheduling_queue",
        "a changed root keeps its old object in the queue",
        "            entity.renew(group)\n",
        "            pass\n",
    ),
    _queue(
        "entities",
        "members with fewer attempts go first",
        "-info.attempts, info.timestamp",
        "info.attempts, info.timestamp",
    ),
    # --- events and gates -------------------------------------------------------------------------------------------
    _queue(
        "wakeup/wake",
        "events are not kept for pods in flight",
        "        in_flight.record(event, old, new)\n",
        "",
    ),
    _queue(
        "wakeup/wake",
        "a member's arrival is not kept for pods in flight",
        "        self.in_flight.record(MEMBER_ADD, None, pod)\n",
        "",
    ),
    _queue(
        "wakeup/wake",
        "a member's arrival wakes nobody",
        "            self._wake(concerned, Occurrence(MEMBER_ADD, None, pod), None)\n",
        "            pass\n",
    ),
    _queue(
        "waiting",
        "trees are not found after a move",
        "            self.trees[entity.key] = entity, place\n",
        "            self.trees.setdefault(entity.key, (entity, place))\n",
    ),
    _queue(
        "wakeup/wake",
        "a flushed entity is flushed every thirty seconds",
        "            entity.flush_timestamp = now\n",
        "",
    ),
    _queue(
        "settings",
        "the next flush may lie in the past",
        "overdue = max(parked_at + self.unschedulable_timeout, now)",
        "overdue = parked_at + self.unschedulable_timeout",
    ),
    _queue(
        "wakeup/wake",
        "all members must pass the pre-check",
        "not any(pre_check(info.pod)",
        "not all(pre_check(info.pod)",
    ),
    _queue(
        "wakeup/requeue",
        "a pending plugin leads to backoff",
        "                return IMMEDIATELY\n        elif",
        "                return AFTER_BACKOFF\n        elif",
    ),
    _queue(
        "wakeup/requeue",
        "one member is asked for a whole tree",
        "            if within_tree:\n                break",
        "            break",
    ),
    _queue(
        "wakeup/requeue",
        "a pod without rejectors waits for its hints",
        "        return AFTER_BACKOFF\n    if happened.event.wildcard:",
        "        pass\n    if happened.event.wildcard:",
    ),
    _queue(
        "stores/in_flight",
        "events are pruned one too early",
        "while events and events[0].position < oldest:",
        "while events and events[0].position <= oldest + 1:",
    ),
    _queue("stores/in_flight", "a pod hears the updates of others", 'if missed.only in ("", uid):', "if True:"),
    _queue(
        "stores/unschedulable_entities",
        "a stale index keeps entities that left",
        "        if entity is not None:\n            self._unindex(key)",
        "        if entity is not None:\n            self.waits_for.pop(key)",
    ),
    _queue(
        "stores/unschedulable_entities",
        "an entity that changed keeps its old index",
        "        if plugins != self.waits_for[key]:",
        "        if not self.waits_for[key]:",
    ),
    _queue(
        "pre_enqueue",
        "a gate that has opened is still shown",
        '            entity.gating_plugin = ""\n            return True',
        "            return True",
    ),
    # --- whom PreEnqueue need not be asked of -----------------------------------------------------------------------
    _queue(
        "scheduling_queue",
        "a member that changed in its attempt is not asked again",
        "unchanged = mark is not None and mark[1] is pod and",
        "unchanged = mark is not None and",
    ),
    _queue(
        "scheduling_queue",
        "a member of an earlier cycle is not asked when it comes back",
        "mark[1] is pod and mark[0] == self._popped_at",
        "mark[1] is pod",
    ),
    _queue(
        "accel/cached_tree",
        "members are alike though their leaf has moved in the tree",
        "forest.depth(leaf) != kind.depth",
        "False",
    ),
    _queue(
        "stores/pending_pods",
        "a pending member that changed is not asked again",
        "self._changed.setdefault(pod_key, True)",
        "pass",
    ),
    _queue("scheduling_queue", "whatever changes in a member, it is not asked again", "if status_only:", "if True:"),
    # --- the short way of a newcomer --------------------------------------------------------------------------------
    _queue(
        "accel/cached_pre_enqueue",
        "a newcomer that is held back like all others is not marked",
        "info.unschedulable_plugins = plugins.rejector_sets[plugin]",
        "pass",
    ),
    _queue(
        "accel/cached_pre_enqueue",
        "what held a tree back is still told when a newcomer met something new",
        "tree.refusal = status",
        "pass",
    ),
    _queue(
        "accel/cached_pre_enqueue",
        "a newcomer that another plugin holds back is held back like all others",
        "(not plugin or same_gate)",
        "(not plugin or tree.gating_plugin)",
    ),
    _queue(
        "accel/cached_pre_enqueue",
        "a newcomer of another profile is like all others",
        " or kind.profile != pod.scheduler_name",
        "",
    ),
    _queue(
        "accel/cached_pre_enqueue",
        "members of two leaves are alike however deep these are",
        "kind.depth == self._depth(tree, leaf)",
        "True",
    ),
    _queue(
        "accel/cached_pre_enqueue",
        "a tree that a third plugin shuts stays marked with the old one",
        "return self._run_per_member(tree)  # another plugin",
        "return status  # another plugin",
    ),
    _queue(
        "accel/cached_pre_enqueue",
        "a pod that a plugin for itself holds back speaks for all",
        'if (status.plugin if status is not None else "") not in kind.plugins.shared_results:',
        "if False:",
    ),
    _queue(
        "waiting",
        "a tree whose gate a newcomer opens stays parked",
        "add_member(entity, leaf, info):",
        "add_member(entity, leaf, info) and (entity.gating_plugin or place is not PARKED):",
    ),
    _queue(
        "accel/cached_pre_enqueue",
        "a tree that a newcomer shuts stays where it is",
        "return not (plugin and same_gate)",
        "return not plugin",
    ),
    _queue(
        "scheduling_queue",
        "a newcomer wakes its tree though the gate does not hear of arrivals",
        "entity.gating_plugin in self.registrations.arrival_gates",
        "True",
    ),
    _queue(
        "scheduling_queue",
        "an arrival is not told to the open trees of others",
        " or self.waiting.parked.ignore_hints",
        "",
    ),
    _queue(
        "scheduling_queue",
        "a tree that serves a penalty is woken like a new one",
        "gate_gets_event and not entity.attempts:",
        "gate_gets_event:",
    ),
    _queue(
        "accel/cached_tree",
        "a changed member of a tree whose members are alike is not asked again",
        "            cache.remove(info)\n            cache.unchecked[pod.key] = info\n",
        "",
    ),
    _queue(
        "accel/cached_tree",
        "a member that leaves a tree of alike ones forgets its gate",
        "            info.gating_plugin = self.gating_plugin\n",
        "            pass\n",
    ),
    _queue(
        "waiting",
        "a penalty is skipped",
        "if strategy is AFTER_BACKOFF and self.backoff.is_backing_off(entity, self._clock.time):",
        "if False:",
    ),
    _engine(
        "cluster/nominator",
        "a nomination in memory is lost with an update",
        "            kept = self.node_of.get(old.uid)\n",
        "            kept = None\n",
    ),
    _engine(
        "cluster/nominator",
        "assigned pods may be nominated",
        "if newest is None or newest.node_name:",
        "if newest is None:",
    ),
    _queue(
        "stores/pending_pods",
        "every pending pod counts as attempted",
        "self._changed[key] = attempted",
        "self._changed[key] = True",
    ),
    _queue(
        "stores/entity_heap",
        "ties go by time of entry",
        "else order, key, entity)",
        'else order, EntityKey(""), entity)',
    ),
    # --- the world --------------------------------------------------------------------------------------------------
    _engine(
        "cluster/world",
        "an assumed pod stays assumed after it was confirmed",
        "self._assumed.pop(key) if assumed",
        "self._assumed[key] if assumed",
    ),
    _engine(
        "cluster/world",
        "a pod that was seen elsewhere counts where it was assumed",
        "if self._assumed.get(key) != node_name or",
        "if key not in self._assumed or",
    ),
    _engine(
        "cluster/world",
        "a deleted pod keeps its place",
        "        if node_name:\n            self._leave(pod, node_name)",
        "        if False:\n            self._leave(pod, node_name)",
    ),
    _engine("cluster/world", "a failed binding still counts for its gang", "            self.forest.forget(pod)\n", ""),
    _engine(
        "cluster/world", "the cycle does not hold the world", "        self.held = []\n", "        self.held = None\n"
    ),
    _engine(
        "cluster/world",
        "a pod assigned by others is tried all the same",
        'return known is not None and (known.node_name != "" or (',
        "return known is not None and (False or (",
    ),
    _engine(
        "kube/event_handlers",
        "another parent is taken for a plain change",
        "(old.uid != new.uid or old.parent_name != new.parent_name)",
        "old.uid != new.uid",
    ),
    _engine(
        "kube/event_handlers",
        "a lost nomination wakes nobody",
        "        if nominated and nominated != new.status.nominated_node_name:",
        "        if False:",
    ),
    _engine(
        "kube/event_handlers",
        "the queue hears of a deletion after the cache",
        "        if self._responsible(pod):\n            self.queue.delete(pod)\n        self.world.delete_pod(pod)",
        "        self.world.delete_pod(pod)\n        if self._responsible(pod):\n            self.queue.delete(pod)",
    ),
    _engine(
        "kube/submit",
        "a failed binding wakes nobody",
        "lambda other: other.uid != pod.uid",
        "lambda other: False",
    ),
    # --- the algorithm ----------------------------------------------------------------------------------------------
    _engine(
        "kube/podgroup_algorithm",
        "a failed group keeps what it reserved",
        "result.status.message)\n                self.transaction.revert(mark)\n            result.any",
        "result.status.message)\n            result.any",
    ),
    _engine(
        "kube/podgroup_algorithm",
        "only the last child decides whether something was placed",
        "result.any_scheduled = result.any_scheduled or answer.any_scheduled",
        "result.any_scheduled = answer.any_scheduled",
    ),
    _engine(
        "kube/podgroup_algorithm",
        "a success that placed nothing stays a success",
        "if result.status.ok and not result.any_scheduled:",
        "if False:",
    ),
    _engine(
        "kube/podgroup_algorithm",
        "placed pods are not counted",
        "                scheduled += len(tried)\n",
        "",
    ),
    _engine(
        "kube/podgroup_algorithm",
        "a refused pod is counted as remaining",
        "            remaining -= len(tried)\n",
        "            remaining -= tried[-1].placed\n",
    ),
    _engine(
        "kube/podgroup_algorithm",
        "failed children count as scheduled",
        "            if answer.status.ok:\n                scheduled += 1",
        "            scheduled += 1\n            if answer.status.ok:",
    ),
    _engine(
        "kube/podgroup_algorithm",
        "an abort goes on to the next child",
        "if _stops(verdict) or (self._extent.stops_at_minimum and verdict.code is _SUCCESS):",
        "if self._extent.stops_at_minimum and verdict.code is _SUCCESS:",
    ),
    _engine(
        "kube/podgroup_algorithm",
        "a leaf is not checked before its first pod",
        "if _stops(verdict):\n            result.status = _rejected_before_first_pod",
        "if False:\n            result.status = _rejected_before_first_pod",
    ),
    _engine(
        "kube/podgroup_algorithm",
        "the results below an error are kept",
        "                return _broken_by(answer, group)\n",
        "                return GroupResult(group, _broken_by(answer, group).status, children=[answer])\n",
    ),
    _engine(
        "kube/placement_algorithm",
        "of equal placements the last wins",
        "max(range(len(feasible)),",
        "max(reversed(range(len(feasible))),",
    ),
    _engine(
        "kube/placement_algorithm", "what a simulation reserved stays", "        self.transaction.revert(mark)\n", ""
    ),
    _engine(
        "kube/podgroup_algorithm",
        "the parent's placement is not restored",
        "        if placement is not parent:\n            snapshot.enter(parent)\n        if result.status",
        "        if result.status",
    ),
    _engine(
        "kube/placement_algorithm",
        "an error in one placement is passed over",
        "if simulation.result.status.code is Code.ERROR:",
        "if False:",
    ),
    _engine("placing/transaction", "a revert unreserves the pod before the mark", "[0] > mark", "[0] >= mark"),
    _engine(
        "placing/transaction",
        "the winner's pods are not reserved again",
        "            snapshot.assume(pod, node)\n",
        "",
    ),
    _engine(
        "kube/reconcile",
        "the number of children is not compared",
        "if count != len(popped.children):",
        "if count < len(popped.children):",
    ),
    _engine(
        "kube/reconcile",
        "running pods are not validated",
        "            scheduled += forest.scheduled_to_compare(leaf.key, fields)",
        "            pass",
    ),
    _engine(
        "cluster/world",
        "pods being deleted are tried",
        "if pod.deletion_timestamp is not None or self.is_placed(pod):",
        "if self.is_placed(pod):",
    ),
    _engine(
        "kube/group_cycle",
        "a cycle without pods does not end in the queue",
        "self.context.queue.add_attempted(self.entity, SUCCESS)",
        "pass",
    ),
    _engine(
        "kube/group_cycle",
        "what a refused root reserved meets the post-filter",
        "attempt.transaction.revert(START)\n        results =",
        "pass\n        results =",
    ),
    _engine(
        "accel/accelerators",
        "a failure is cached although events arrived during its cycle",
        " or self._version != memo.world.version",
        "",
    ),
    _engine(
        "accel/retries/memo",
        "a remembered refusal outlives a change of the world",
        "            if kept.dependencies is None or not self.holds(kept.dependencies, key):\n",
        "            if kept.dependencies is not None and not self.holds(kept.dependencies, key):\n",
    ),
    _engine(
        "accel/retries/memo",
        "a refusal lasts while its nodes fare alike, whoever runs there",
        " if framework.refusal_lasts(priority) else None\n",
        "\n",
    ),
    _engine(
        "accel/retries/memo",
        "new nodes are not seen before the next cycle",
        "            self.world.table.settle()",
        "            #",
    ),
    _engine(
        "accel/retries/column_watch",
        "another reason of a refusal is none",
        "                return ~(at + self._filters * why)\n",
        "                return ~at\n",
    ),
    _engine(
        "accel/retries/memo",
        "running pods are left out of the key",
        "group.topology_key, scheduled, len",
        "group.topology_key, 0, len",
    ),
    # --- debated choices --------------------------------------------------------------------------------------------
    _engine(
        "kube/podgroup_algorithm",
        "the first pass fills a group beyond its minimum",
        "while remaining and not (self._extent.stops_at_minimum and verdict.code is _SUCCESS):",
        "while remaining:",
    ),
    _engine(
        "kube/podgroup_algorithm",
        "the second pass leaves the placement of the first",
        "snapshot.enter(result.placement or snapshot.placement)",
        "snapshot.enter(snapshot.placement)",
    ),
    _engine(
        "kube/child_order",
        "the smallest child comes last",
        "return (len(_pods(group, waiting)),)",
        "return (-len(_pods(group, waiting)),)",
    ),
    _engine(
        "kube/extra_pods", "a gang preempts before it has its minimum", " or not _satisfied(result.info, forest):", ":"
    ),
    # --- refused again ----------------------------------------------------------------------------------------------
    _engine("accel/retries/batches", "trees of merged batches count each other's retries", "+= shift", "+= 0"),
    _engine(
        "accel/retries/batches",
        "a retry at the target time is skipped",
        "rounds = (until - 1 - due)",
        "rounds = (until - due)",
    ),
    _engine("accel/retries/pod_batch", "pods of merged batches count each other's retries", "+= shift", "+= 0"),
    _engine(
        "accel/retries/equal_pods",
        "equal pods overtake the pod that has to be tried",
        "ahead = batch if end is None else",
        "ahead = batch if True else",
    ),
    _engine(
        "accel/retries/equal_pods",
        "a retry with other rejectors is skipped",
        " or not failure.has_outcome_of(batch.failure):",
        ":",
    ),
    # --- verdicts ---------------------------------------------------------------------------------------------------
    _engine(
        "kube/complete",
        "a child that fits stands although its parent falls",
        "return parent if raw.ok else raw",
        "return raw",
    ),
    _engine(
        "kube/complete",
        "a parent's error spares its children",
        "return raw if raw.code is Code.ERROR else parent",
        "return raw",
    ),
    _engine("kube/complete", "the post-filter's reason is shown once", "reason, count)", "reason, 1)"),
    _engine(
        "kube/complete",
        "a placed pod of a failed leaf keeps its nomination",
        "placed = Failure(status, NOMINATION_CLEARED)",
        "placed = Failure(status)",
    ),
    _engine(
        "kube/submit",
        "old rejectors stay",
        "info.unschedulable_plugins = described.unschedulable",
        "info.unschedulable_plugins |= described.unschedulable",
    ),
    _engine("kube/submit", "an assigned pod is requeued", "if current.node_name:", "if False:"),
    _engine("placing/commit", "a bound pod keeps its nomination", "world.nominator.delete(pod)", "pass"),
    _engine("placing/commit", "a condition goes to pods of another status", " or last[0] is not old", ""),
    _engine(
        "placing/commit",
        "leaving victims are evicted twice",
        "if current is None or current.deleting:",
        "if current is None:",
    ),
    _engine(
        "kube/submit",
        "a gate met on the way back is missing from the verdict",
        "if info.unschedulable_plugins is described.unschedulable:",
        "if True:",
    ),
    _engine("placing/commit", "a condition keeps the time of an equal failure", " or last[2] != now", ""),
    _engine(
        "placing/commit",
        "binding plugins see the placement that was tried",
        "        state.placement = None",
        "        pass",
    ),
    _engine("kube/binding_cycle", "nobody hears of a binding", "if self._has_post_bind:", "if False:"),
    _engine(
        "kube/binding_cycle",
        "a failed binding returns what a cycle under way has said",
        "context.outbox.take_after(before)",
        "context.outbox.take()",
    ),
    _engine(
        "kube/submit",
        "a replaced pod is treated as the failed one",
        "if current is not pod and current.uid != pod.uid:",
        "if False:",
    ),
    _engine(
        "model/conditions",
        "a true condition falls back",
        '    if old is not None and old.status == "True":\n        return None\n',
        "",
    ),
    _engine(
        "model/conditions",
        "the transition time moves with the message",
        "old.last_transition_time",
        "new.last_transition_time",
    ),
    # --- columns ----------------------------------------------------------------------------------------------------
    _engine(
        "accel/columns/signature_column",
        "a column is not repaired when one row was touched",
        "            self._repair(rows)\n",
        "            pass\n",
    ),
    _engine(
        "accel/columns/signature_column",
        "a row that was refused stays refused",
        "            if total >= 0:  #",
        "            if total >= 0 and buffer[row] >= 0:  #",
    ),
    _engine(
        "accel/columns/signature_column",
        "only the first stale row is repaired",
        "                self._repair(stale)",
        "                self._repair((next(iter(stale)),))",
    ),
    _engine(
        "accel/columns/signature_column",
        "what a refused pod was promised is not given back",
        "        self._put(row, old)\n",
        "        pass\n",
    ),
    _engine(
        "accel/columns/signature_column",
        "every refusing plugin is named for a node",
        "                left = left[passes[left]]",
        "                pass",
    ),
    _engine(
        "accel/columns/columns",
        "a column outlives a change of its nodes",
        "if self._classes is not self.table.classes:",
        "if self._classes is None:",
    ),
    _engine(
        "accel/plans/run",
        "a plan goes on although others came to the nodes",
        "changes == expected and",
        "changes is not None and expected > 0 and",
    ),
    _engine(
        "accel/columns/row_facts",
        "what was read of a row is not forgotten when it is touched",
        "                known[row] = None\n",
        "                pass\n",
    ),
    _engine(
        "accel/columns/signature_column",
        "what was read with the pods of a plan counted in stays",
        "            facts.known[row] = None\n",
        "            pass\n",
    ),
    _engine(
        "accel/columns/columns", "guards are not asked", "return column if column.usable() else None", "return column"
    ),
    _engine("accel/columns/signatures", "tolerations are left out of the signature", "        spec.tolerations,\n", ""),
    _engine("accel/columns/signatures", "host ports are left out of the signature", "        spec.host_ports,\n", ""),
    _engine(
        "placing/pod_algorithm",
        "of equal nodes the last is taken",
        "max(range(len(totals)), key=totals.__getitem__)",
        "max(reversed(range(len(totals))), key=totals.__getitem__)",
    ),
    _engine(
        "placing/pod_algorithm",
        "the own nomination is not tried first",
        "        if own is not None:\n            return own\n",
        "",
    ),
    # --- what is put off until somebody looks -----------------------------------------------------------------------
    _queue(
        "stores/entity_heap",
        "newcomers are overlooked",
        "        if unsorted:\n            if len(",
        "        if False:\n            if len(",
    ),
    _queue(
        "entities",
        "members are taken for sorted however they came",
        "sorted(members.values(), key=member_order)",
        "list(members.values())",
    ),
    _queue(
        "entities",
        "a tree that comes back serves its old penalty",
        "        self.backoff_expiration = None\n",
        "",
    ),
    _engine("accel/scan/scanner", "a scan does not rotate the search", "next_start + visited)", "next_start)"),
    _engine("accel/scan/answers", "cached answers miss an annotated pod", " + [move[1] for move in moves]", ""),
    _engine("accel/scan/answers", "a board trusts a plugin that reads pods", "readers.add(plugin)", "pass"),
    _engine(
        "accel/placements/board_search",
        "Reserve cannot fail on a board",
        "if may_fail and not all(",
        "if False and not all(",
    ),
    # --- Volcano sessions, retry on release, claims, fork -------------------------------------------------------------
    _engine(
        "volcano/actions/allocate",
        "a job below its minimum keeps its allocations",
        "statement.discard()",
        "statement.keep()",
    ),
    _framework(
        "volcano/infos",
        "a job is ready one task below its minimum",
        "best_effort >= self.min_available\n\n    @property\n    def role_minimums",
        "best_effort >= self.min_available - 1\n\n    @property\n    def role_minimums",
    ),
    _queue("wakeup/wake", "a release retries no job", "backlog.release()", "pass"),
    _queue(
        "on_release/backlog", "a release during the cycle is lost", "if not self._popped_since_release:", "if False:"
    ),
    _framework(
        "state/snapshot",
        "a rollback keeps the assumed claims",
        "self.store.forget(self._claim_steps.pop()[1])",
        "self._claim_steps.pop()",
    ),
    _engine("cluster/world", "a fork forgets which pods are assumed", 'self._assumed.update(state["assumed"])', "pass"),
    _engine("scheduler", "a fork restarts the search at the first node", 'state["next_start"]', "0"),
    # --- single rules of the queue, the framework and the engine ------------------------------------------------------
    _queue(
        "scheduling_queue",
        "a tree is as old as its first member by name",
        "(each[1].timestamp, each[1].pod.key)",
        "each[1].pod.key",
    ),
    _framework(
        "state/readiness",
        "a terminating Volcano member counts for the quorum",
        "len(self.pods) - len(self.terminating) +",
        "len(self.pods) +",
    ),
    _engine(
        "volcano/actions/reclaim",
        "reclaim ignores reclaimable: false",
        "and other.job.queue.queue.reclaimable",
        "and True",
    ),
    _engine(
        "accel/retries/skipper",
        "skipped retries are one attempt of a member",
        "member.attempts += count",
        "member.attempts += 1",
    ),
    # --- plugins ------------------------------------------------------------------------------------------------------
    _plugins("queue_sort/queue_drf", "QueueDRF ignores the weight", "held / (total * weight)", "held / total"),
    _plugins(
        "queue_sort/drf", "DRF prefers the largest share", "(self.book.share(job.key),)", "(-self.book.share(job.key),)"
    ),
    _plugins(
        "gang_scheduling",
        "a gang needs one pod more than its minimum",
        "remaining + scheduled < minimum",
        "remaining + scheduled <= minimum",
    ),
    _plugins("gang_scheduling", "a lower minimum wakes no gang", "new.minimum >= old.minimum", "True"),
    # --- host ---------------------------------------------------------------------------------------------------------
    _product(
        "host/admission", "a pod may not fill a quota", "+ value > quota.hard[name]", "+ value >= quota.hard[name]"
    ),
    _product(
        "manifests/workloads/job/status", "a job fails one eviction late", "failed > (limit", "failed - 1 > (limit"
    ),
    _product(
        "host/losses/victims", "a victim without a controller comes back", "and not has_controller(victim)", "and False"
    ),
    _product("host/time/clock", "work ends only after its time", "time <= self._core.now", "time < self._core.now"),
    _product(
        "host/daemon_sets", "a daemon may not fill its node", "amount <= free.get(name)", "amount < free.get(name)"
    ),
    # --- live ---------------------------------------------------------------------------------------------------------
    _product(
        "live/scheduling/guard", "a pod preempts once more than the limit", ">= MAX_PREEMPTIONS", "> MAX_PREEMPTIONS"
    ),
    _product(
        "live/scheduling/guard",
        "a pod that comes straight back is evicted",
        "self.returning | self.refused | self.stuck if self.refused or self.stuck else self.returning",
        "self.refused | self.stuck",
    ),
    _product(
        "live/scheduling/lease", "a Lease never lapses", "time.monotonic() < self._valid_until", "self._valid_until > 0"
    ),
    # --- why ----------------------------------------------------------------------------------------------------------
    _product("why/remedies/proof", "a remedy may start an eviction loop", " or self._starts_loop(fork)", ""),
    _product(
        "why/remedies/proof", "a smaller job may lose a role", "(not shrinks or self._every_role_runs(fork))", "True"
    ),
    _product("why/remedies/proof", "a remedy may harm the cluster", "not harms_cluster and ", ""),
    _product("why/happened/removers", "a cordon before the binding is a drain", "placed <= cordoned", "True"),
    # --- replay -------------------------------------------------------------------------------------------------------
    _product(
        "replay/job_level/backfill",
        "a job that ends at the reservation may not pass",
        "self._reservation.time < min(",
        "self._reservation.time <= min(",
    ),
    _product(
        "replay/playing/ledger",
        "a job starts with its first pod",
        "gang.placed is None and self.has_minimum(gang)",
        "gang.placed is None",
    ),
    _product(
        "replay/playing/ledger",
        "a job ends with its first pod",
        "gang.succeeded + gang.unneeded + done_by_others < gang.pods or ",
        "",
    ),
    _product("replay/playing/listener", "a pod that has ended arrives", "if not pod.terminal:", "if True:"),
    # --- Kueue --------------------------------------------------------------------------------------------------------
    _product(
        "host/kueue/preemption",
        "a priority at maxPriorityThreshold is spared",
        "<= spec.max_priority_threshold",
        "< spec.max_priority_threshold",
    ),
    _product(
        "host/kueue/preemption",
        "a borrower evicts its equals",
        "other.priority >= preemptor.workload.priority:\n        return False\n    return spec",
        "other.priority > preemptor.workload.priority:\n        return False\n    return spec",
    ),
    _product(
        "host/kueue/readiness",
        "backoffLimitCount allows one requeue too few",
        "timeouts > config.backoff_limit",
        "timeouts >= config.backoff_limit",
    ),
    _product(
        "host/kueue/quota", "a subtree lacks the quota that is not lent", "amount -= node.unused_kept(key)", "pass"
    ),
    _product(
        "host/kueue/flavors",
        "whenCanBorrow is ignored",
        " or (verdict.reach and not queue.spec.stops_at_borrowing)",
        "",
    ),
    _product("host/kueue/flavors", "whenCanPreempt is ignored", " or queue.spec.stops_at_preemption", ""),
    # --- pools --------------------------------------------------------------------------------------------------------
    _product(
        "host/pools/controller",
        "a pool shrinks soon after growth",
        "max(self._unneeded[name], self._grown_at or 0)",
        "self._unneeded[name]",
    ),
    _product("host/pools/controller", "several nodes are drained at once", "may_drain and not has_pods", "may_drain"),
    _product("host/pools/scale_down", "a budget forgets the planned evictions", "<= self._disruptions[key]", "<= 0"),
    # --- speeds and prices --------------------------------------------------------------------------------------------
    _product(
        "host/time/clock",
        "a pod with its own timer ignores its gang's speed",
        "gang = runs_with(pod, self._forest)",
        "gang = runs_with(pod, self._forest) if work.root else None",
    ),
    _plugins(
        "backfill/run_times",
        "backfill counts nodes that a job cannot get",
        " if _may_take(node, pod.spec))",
        ")",
    ),
    _plugins(
        "backfill/run_times",
        "backfill ends a gang's pod by its own node",
        "speed = min(speed, self._of_gangs[gang])",
        "pass",
    ),
    _product(
        "replay/results/cost",
        "the cost covers the tail of a replay",
        "if all_at_once or not records.arrived else",
        "if True else",
    ),
    _product(
        "experiments/judging/cheapest",
        "the first setting that meets the goals is named",
        "iter(self.by_cost(dearest))",
        "iter(dearest)",
    ),
    # --- workloads ----------------------------------------------------------------------------------------------------
    _product("host/api_server", "a drain evicts the pods of DaemonSets", " if not belongs_to_node(pod)]", "]"),
    _product(
        "host/jobs/suspensions",
        "a resumed pod keeps its age",
        "return evolve(wanted, uid=current.uid, creation_timestamp=created)",
        "return evolve(wanted, uid=current.uid, creation_timestamp=current.creation_timestamp)",
    ),
    _product("manifests/workloads/kind", "OnDelete rolls out", " and not on_delete", ""),
    # --- edge cases ---------------------------------------------------------------------------------------------------
    _plugins(
        "capacity_scheduling",
        "running pods do not count when a part of a gang reclaims",
        "placed[info.key] + self.handle.snapshot.scheduled(info.key)",
        "placed[info.key]",
    ),
    _plugins(
        "preemption_toleration",
        "one exempt pod does not protect its gang",
        "if all(self._exempt_until(",
        "if any(self._exempt_until(",
    ),
    _engine(
        "accel/retries/without_space",
        "retries are skipped despite a user's plugin of a known name",
        " and not self._registry.is_third_party(ref.name)",
        "",
    ),
    _engine(
        "accel/scan/pod_reads",
        "reading the cycle state reads no field of the pod",
        "self._reads.fields = _FIELDS",
        "pass",
    ),
    _engine(
        "cluster/waiting_pods", "an allowed pod cannot be interrupted", "if waiting.verdict is SUCCESS:", "if False:"
    ),
    _product("experiments/judging/pairing", "one stuck job excuses all of its name", "earlier[job.key] -= 1", "pass"),
    _product(
        "host/jobs/deadlines",
        "a terminating pod fails at its deadline",
        " or pod.deleting or pod.key in self._lifecycle.victims",
        "",
    ),
    _product(
        "host/time/driver",
        "work without duration outlasts run_until",
        "while engine.lifecycle.clock.next_due() == time:",
        "while False:",
    ),
    _product("host/losses/faults", "a terminating pod fails again", " and not pod.deleting]", "]"),
    _product(
        "host/jobs/job_records",
        "a job's second end replaces its first",
        "job is not None and not job.is_end_final",
        "job is not None",
    ),
    _product(
        "host/jobs/job_records",
        "a job that ends is said to lose its minimum",
        "not job.has_minimum and job.end is None:",
        "not job.has_minimum:",
    ),
    _product(
        "host/server/leftovers",
        "a sweep forgets an owner that has only finished pods",
        "chain(self._lifecycle.jobs.pods(), workloads.finished_pods.values())",
        "self._lifecycle.jobs.pods()",
    ),
    _product(
        "live/recording/file_filter",
        "a dump keeps a URL in a name field",
        '("://" in value or has_credentials(value))',
        "has_credentials(value)",
    ),
    _product(
        "queue_check/small_quotas",
        "a queue with a borrowingLimit of 0 may borrow",
        " and quota.borrowing_limit != 0",
        "",
    ),
    _product(
        "traces/native/deletions",
        "a name that a gang shares with one of its pods is not ambiguous",
        " and len(self._members[group]) == 1",
        "",
    ),
    _product("whatif/other_config", "with_config drops the retry option", "retry=own.retry,", "retry=None,"),
    _product(
        "whatif/other_config",
        "with_config drops the retry option of an old checkpoint",
        'old.retry if "retry" in is_option else None',
        "None",
    ),
    _product("why/answers/walk", "a Finished Workload holds quota", ' and "Finished" not in holds', ""),
    _product(
        "why/answers/walk",
        "a group's eviction mark applies to newer pods",
        "evicted.last_transition_time >= max(",
        "evicted.last_transition_time >= min(",
    ),
    _product(
        "why/remedies/remove_rules",
        "a remedy removes a rule on the platform",
        " and not any(line.key.endswith(PLATFORM) for line in labels)",
        "",
    ),
)
