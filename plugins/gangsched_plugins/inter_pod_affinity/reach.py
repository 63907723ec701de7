"""Finds the running pods that can make Filter refuse a waiting pod on another node than their own."""

from __future__ import annotations

from collections.abc import Callable, Hashable, Sequence

from gangsched_framework.objects import Pod
from gangsched_plugins.inter_pod_affinity.filtering import FilterState
from gangsched_plugins.inter_pod_affinity.terms import NO_LABELS, Term, TermCache, Terms, matches_all


class Reach:
    """Judges pods that come back while each of the ``waiting`` pods passes Filter on its node.

    Anti-affinity reaches other nodes only by a key whose domains have several nodes. One more match never breaks an
    affinity term, except for the first pod of a group, which passes only as long as no pod matches anywhere.
    """

    def __init__(self, waiting: Sequence[FilterState], is_shared: Callable[[str], bool], cache: TermCache) -> None:
        self._waiting = waiting
        self._is_shared = is_shared
        self._cache = cache
        # The members of a gang mostly have equal terms. Each is kept once, so a test does not grow with the gang.
        self._anti: dict[Hashable, Term] = {}
        self._unmatched_affinity: dict[Hashable, Terms] = {}
        for state in waiting:
            self._anti.update((term.meaning, term) for term in state.terms.required_anti if is_shared(term.key))
            if state.is_first_of_group():
                terms = state.terms.required_affinity
                self._unmatched_affinity[tuple(term.meaning for term in terms)] = terms

    def reaches_other_nodes(self, other: Pod) -> bool:
        if any(term.matches(other, NO_LABELS) for term in self._anti.values()):
            return True
        if any(matches_all(terms, other) for terms in self._unmatched_affinity.values()):
            return True
        if not other.spec.has_affinity:
            return False
        theirs = (term for term in self._cache.of(other).required_anti if self._is_shared(term.key))
        return any(term.matches(state.pod, state.namespace_labels) for term in theirs for state in self._waiting)
