"""``PreEnqueue`` with a cache. It gives the same results without running the plugins for every member of a tree.

``scopes`` says which results may be reused, and ``CachedTree`` stores them. A tree is *uniform* if all its members must
get the same result, and then one check is enough. In any other tree, the members that must get the same result form a
*cohort*. That tree needs one check for each cohort, and one for each member that is new, changed or uncacheable.
"""

from __future__ import annotations

from collections.abc import Iterable

from gangsched_framework.infos import QueuedPodInfo
from gangsched_framework.objects import EntityKey, Pod
from gangsched_framework.runtime.run_queueing import run_pre_enqueue
from gangsched_framework.state.hierarchy import Forest
from gangsched_framework.status import Status
from gangsched_queue.accel.cached_tree import CachedTree
from gangsched_queue.accel.member_cache import Cohort, CohortKey, MemberCache
from gangsched_queue.accel.scopes import MemberKind, ScopedPlugins
from gangsched_queue.entities import QueuedPodGroupInfo
from gangsched_queue.pre_enqueue import PreEnqueue
from gangsched_queue.wakeup.registrations import Frameworks, QueueFramework

_NO_PLUGINS = ScopedPlugins()

_Results = dict[tuple[str, int], Status | None]
"""The results of the plugins with the scope ``tree`` during this run, by profile and leaf depth."""

_Rejected = tuple[QueuedPodInfo, Status]


class CachedPreEnqueue(PreEnqueue):
    """Reuses the results of plugins that declare a ``pre_enqueue_scope``."""

    tree_class = CachedTree

    def __init__(self, frameworks: Frameworks, forest: Forest) -> None:
        super().__init__(frameworks, forest)
        self._scoped = {name: ScopedPlugins(framework.pre_enqueue_plugins) for name, framework in frameworks.items()}
        self._kinds: dict[tuple[str, int], MemberKind] = {}

    def add_profile(self, name: str, framework: QueueFramework) -> None:
        super().add_profile(name, framework)
        self._scoped[name] = ScopedPlugins(framework.pre_enqueue_plugins)

    def _run_for_pod(self, info: QueuedPodInfo) -> Status | None:
        """Check a pod that has no group. If it has no claims, skip the plugins that only look at claims."""
        pod = info.pod
        plugins = self._scoped.get(pod.scheduler_name, _NO_PLUGINS)
        status = run_pre_enqueue(
            plugins.all if pod.spec.has_claims else plugins.without_claims, pod, info.gating_plugin
        )
        if status is not None:
            info.unschedulable_plugins |= {status.plugin}
        return status

    def _run_for_tree(self, tree: QueuedPodGroupInfo) -> Status | None:
        assert isinstance(tree, CachedTree)
        if tree.uniform is not None:
            return self._run_uniform(tree, tree.uniform)
        return self._run_per_member(tree) if tree.has_cache else self._run_first_time(tree)

    # --- uniform trees ------------------------------------------------------------------------------------------------

    def add_member(self, tree: QueuedPodGroupInfo, leaf: EntityKey, info: QueuedPodInfo) -> bool:
        """If the new pod matches the members of a uniform tree, its result applies to all, and only it is checked."""
        assert isinstance(tree, CachedTree)
        pod = info.pod
        kind = self._common_kind(tree, leaf, pod)
        if kind is None or (pod.spec.has_claims and _has_resource_claims(pod)):
            return super().add_member(tree, leaf, info)
        plugins = kind.plugins
        status = run_pre_enqueue(plugins.all if pod.spec.has_claims else plugins.without_claims, pod)
        plugin = status.plugin if status is not None else ""
        same_gate = plugin == tree.gating_plugin
        # If the gating plugin changes, every member must record the new one as a rejector. That takes the full run.
        stays_uniform = (not plugin or same_gate) if tree.size else plugin in plugins.shared_results
        if not stays_uniform:
            return super().add_member(tree, leaf, info)
        tree.uniform = kind
        tree.gating_plugin = plugin
        tree.refusal = status
        if plugin:
            info.unschedulable_plugins = plugins.rejector_sets[plugin]
            if self.on_gated is not None and status is not None and not same_gate:
                self.on_gated(tree.key, status)
        tree.insert_uniform(leaf, info)
        return not (plugin and same_gate)

    def _common_kind(self, tree: CachedTree, leaf: EntityKey, pod: Pod) -> MemberKind | None:
        """The kind that a new pod shares with all members; None if they differ or their results cannot be cached."""
        if not tree.size:
            own = self._kind(pod.scheduler_name, self._depth(tree, leaf))
            return own if own.plugins.cacheable else None
        kind = tree.uniform
        if kind is None or kind.profile != pod.scheduler_name:
            return None
        return kind if leaf in tree.by_leaf or kind.depth == self._depth(tree, leaf) else None

    def _run_uniform(self, tree: CachedTree, kind: MemberKind) -> Status | None:
        """Check one member of a uniform tree, and use its result for all."""
        status = run_pre_enqueue(kind.plugins.all, tree.any_member().pod, tree.gating_plugin)
        if status is None or status.plugin == tree.gating_plugin:
            return status
        return self._run_per_member(tree)  # another plugin gates the tree now, so each member needs a new rejector

    def _run_first_time(self, tree: CachedTree) -> Status | None:
        """Check every member of a tree without a cache, and mark the tree as uniform if it is."""
        common: MemberKind | None = None
        status = None
        for leaf, members in tree.by_leaf.items():
            depth = self._depth(tree, leaf)
            for info in members.values():
                pod = info.pod
                kind = self._kind(pod.scheduler_name, depth)
                if info.gating_plugin or (common is not None and common is not kind):
                    return self._run_per_member(tree)
                if not kind.plugins.cacheable or (pod.spec.has_claims and _has_resource_claims(pod)):
                    return self._run_per_member(tree)
                status = run_pre_enqueue(kind.plugins.all, pod)
                if (status.plugin if status is not None else "") not in kind.plugins.shared_results:
                    return self._run_per_member(tree)
                if status is not None:
                    tree.reject(info, status.plugin)
                common = kind
        tree.uniform = common
        return status

    def _kind(self, profile: str, depth: int) -> MemberKind:
        """One object for each kind, so that kinds compare by identity."""
        kind = self._kinds.get((profile, depth))
        if kind is None:
            kind = self._kinds[profile, depth] = MemberKind(self._scoped.get(profile, _NO_PLUGINS), profile, depth)
        return kind

    def _depth(self, tree: CachedTree, leaf: EntityKey) -> int:
        return 1 if leaf == tree.key else self._forest.depth(leaf)

    # --- trees whose members differ -----------------------------------------------------------------------------------

    def _run_per_member(self, tree: CachedTree) -> Status | None:
        cache = tree.member_cache()
        results: _Results = {}
        unchecked, cache.unchecked = cache.unchecked, {}
        rejected = self._check_members(tree, (*unchecked.values(), *cache.uncached.values()), results)
        # Check the cohorts, unless there is only one and a member's check above has just updated it.
        if len(cache.cohorts) != 1 or not results:
            self._check_cohorts(tree, results)
        if cache.unchecked:  # the members of the cohorts that were dissolved above
            unchecked, cache.unchecked = cache.unchecked, {}
            rejected += self._check_members(tree, unchecked.values(), results)
        return self._last_rejection(cache, rejected)

    def _check_members(self, tree: CachedTree, infos: Iterable[QueuedPodInfo], results: _Results) -> list[_Rejected]:
        """Run the plugins for each of these members, and cache its result. Returns the rejected uncacheable ones."""
        cache = tree.member_cache()
        rejected = []
        for info in infos:
            pod = info.pod
            first = info.gating_plugin
            plugins = self._scoped.get(pod.scheduler_name, _NO_PLUGINS)
            status = run_pre_enqueue(plugins.all, pod, first)
            plugin = info.gating_plugin = status.plugin if status is not None else ""
            if status is not None:
                tree.reject(info, plugin)

            # Resource claims or a plugin without a scope keep a pod out of the cache, unless a tree plugin rejects it.
            # That plugin runs first next time, so no other is asked for as long as it rejects.
            has_claims = _has_resource_claims(pod)
            if (has_claims or not plugins.cacheable) and plugin not in plugins.tree_plugins:
                cache.uncached[pod.key] = info
                if status is not None:
                    rejected.append((info, status))
            elif status is not None and plugin in plugins.pod_plugins:
                cache.rejected_alone.add(info, self._tree_order)
                cache.own_status[pod.key] = status
            else:
                assert pod.group_key is not None
                depth = self._depth(tree, pod.group_key)
                results[pod.scheduler_name, depth] = status
                cache.uncached.pop(pod.key, None)
                passed_pod_plugins = not has_claims and plugins.is_shared(first, plugin)
                key = CohortKey(pod.scheduler_name, depth, plugin, passed_pod_plugins)
                cohort = cache.cohorts.get(key) or self._new_cohort(tree, key)
                cohort.status = status
                cohort.enter(info, plugins.tree_plugins, self._tree_order)
        return rejected

    def _new_cohort(self, tree: CachedTree, key: CohortKey) -> Cohort:
        """Create the cohort for a checked member. If the member passed, all cohorts of its kind pass too, and merge."""
        cohorts = tree.member_cache().cohorts
        if not key.plugin:
            for other in list(cohorts):
                if other.profile == key.profile and other.depth == key.depth:
                    self._change_result(tree, other, None)
        if key not in cohorts:
            cohorts[key] = Cohort(plugin=key.plugin)
        return cohorts[key]

    def _check_cohorts(self, tree: CachedTree, results: _Results) -> None:
        """Check one member of each cohort, unless ``results`` already confirms the cohort's cached result."""
        cohorts = tree.member_cache().cohorts
        for key in list(cohorts):
            cohort = cohorts.get(key)
            if cohort is None:  # merged into another one
                continue
            kind = key.profile, key.depth
            if kind in results and _plugin_of(results[kind]) == cohort.plugin:
                status = results[kind]
            else:
                member = next(iter(cohort.members.values()))
                plugins = self._scoped.get(key.profile, _NO_PLUGINS)
                status = run_pre_enqueue(plugins.with_scope, member.pod, cohort.plugin)
            if _plugin_of(status) == cohort.plugin:
                cohort.status = status
            else:
                self._change_result(tree, key, status)

    def _change_result(self, tree: CachedTree, key: CohortKey, status: Status | None) -> None:
        """Give a cohort a new result, and merge it with the cohort that already has that result."""
        cache = tree.member_cache()
        cohort = cache.cohorts.pop(key)
        if not key.passed_pod_plugins:  # a pod plugin may reject some of them, so each needs its own check
            cache.unchecked.update(cohort.members)
            return
        plugin = cohort.plugin = _plugin_of(status)
        for info in cohort.not_rejected_by.pop(plugin, {}).values():
            tree.reject(info, plugin)
        new_key = CohortKey(key.profile, key.depth, plugin, True)
        other = cache.cohorts.get(new_key)
        if other is not None:
            smaller, cohort = sorted((cohort, other), key=lambda each: len(each.members))
            tree_plugins = self._scoped.get(key.profile, _NO_PLUGINS).tree_plugins
            for info in smaller.members.values():
                cohort.enter(info, tree_plugins, self._tree_order)
        cohort.status = status
        cache.cohorts[new_key] = cohort

    def _last_rejection(self, cache: MemberCache, rejected: list[_Rejected]) -> Status | None:
        """The status of the last rejected member in tree order. ``rejected`` lists the uncached ones."""
        if len(cache.cohorts) == 1 and not rejected and not cache.own_status:  # the order does not matter
            return next(iter(cache.cohorts.values())).status
        cohorts = cache.cohorts.values()
        rejected += [(each.last(self._tree_order), each.status) for each in cohorts if each.status is not None]
        if cache.own_status:
            last = cache.rejected_alone.last(self._tree_order)
            rejected.append((last, cache.own_status[last.pod.key]))
        if not rejected:
            return None
        _, status = max(rejected, key=lambda each: self._tree_order(each[0]))
        return status


def _plugin_of(status: Status | None) -> str:
    return status.plugin if status is not None else ""


def _has_resource_claims(pod: Pod) -> bool:
    """True if the pod uses ResourceClaims. Its result can change without a pod update, when a claim is created."""
    return bool(pod.spec.resource_claims or pod.spec.resource_claim_templates)
