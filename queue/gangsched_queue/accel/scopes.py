"""What the PreEnqueue plugins of a profile declare, and which results the cache may therefore reuse.

A plugin declares its ``pre_enqueue_scope``:

- The result of a *pod plugin*, such as SchedulingGates, holds until the pod object changes.
- A *tree plugin*, such as GangScheduling, gives the same result for all members whose leaves are equally deep.

In this module a *result* is the name of the plugin that rejected the pod, or ``''`` if the pod passed.
"""

from __future__ import annotations

from collections.abc import Sequence

from attrs import frozen

from gangsched_framework.interface import PreEnqueuePlugin
from gangsched_framework.runtime.run_queueing import questions_of
from gangsched_queue.pre_enqueue import scope_of


class ScopedPlugins:
    """The PreEnqueue plugins of one profile, sorted into pod plugins and tree plugins."""

    def __init__(self, plugins: Sequence[PreEnqueuePlugin] = ()) -> None:
        scopes = {plugin.name: scope_of(plugin) for plugin in plugins}
        self._names = tuple(scopes)
        self.pod_plugins = frozenset(name for name, scope in scopes.items() if scope == "pod")
        self.tree_plugins = tuple(name for name, scope in scopes.items() if scope == "tree")
        self.cacheable = all(scope in ("pod", "tree") for scope in scopes.values())
        """False if some plugin declares no scope. Then only the rejections of tree plugins are cached."""
        self.all = questions_of(plugins)
        self.with_scope = questions_of([each for each in plugins if scopes[each.name] in ("pod", "tree")])
        """The plugins that may be asked about one member for all. Another plugin might count that extra call."""
        self.without_claims = questions_of([each for each in plugins if not getattr(each, "gates_only_claims", False)])
        """The plugins that can reject a pod that has no claims."""
        self.rejector_sets = {name: frozenset((name,)) for name in self.tree_plugins}
        """``{name}`` for each tree plugin. The members of a gang share these sets, to save memory."""
        self.shared_results = frozenset(
            result for result in ("", *self.tree_plugins) if self._ran_every_pod_plugin("", result)
        )
        """The results for which ``is_shared`` holds when the plugins run in profile order."""

    def is_shared(self, first: str, result: str) -> bool:
        """Whether one member's result also holds for the members that passed every pod plugin.

        That is so if the checked member also passed every pod plugin. ``first`` is the plugin that ran first, out of
        profile order.
        """
        if first and result:
            return self._ran_every_pod_plugin(first, result)
        return result in self.shared_results

    def _ran_every_pod_plugin(self, first: str, result: str) -> bool:
        """Whether a run that began with ``first`` and ended in ``result`` passed the pod through every pod plugin.

        A run stops at the first rejection, so the plugins from ``result`` on have not passed the pod.
        """
        order = sorted(self._names, key=lambda name: name != first)
        return self.cacheable and (not result or self.pod_plugins.isdisjoint(order[order.index(result) :]))


@frozen(eq=False)
class MemberKind:
    """A profile and a leaf depth. The tree plugins give one result for all of a tree's members of one kind."""

    plugins: ScopedPlugins
    profile: str
    depth: int
