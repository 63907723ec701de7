"""Decides when the queue asks a user's sort again for the keys of the waiting jobs.

It asks before each pop. It keeps the keys in only three cases:

- The plugin declares ``stable_key``.
- ``KeyCode`` proves that the keys read only the job, the time and some plain values, and those are unchanged.
- During one call or replay, no other code of the user's runs, and the plugin cannot reach the cluster.

In the last two cases, a key that reads the clock lasts for one instant. In the last case, a key that changes state
itself, as by counting its calls, gives no reason to ask about the other jobs.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager
from math import inf

from gangsched_framework.handle import Clock
from gangsched_framework.runtime.key_watch import KeyWatch
from gangsched_queue.key_code import KeyCode, Proof, may_read_cluster

type _Moment = tuple[int, int]
"""A version of what the keys read, and the time if they read that too. Within one moment, a job has one key."""

MANY_RENEWALS = 100_000
"""After so many keys that were all the same again, the user hears of ``stable_key``."""
_STEPS_PER_JOB = 100
"""So many steps of ``may_read_cluster`` cost about as much as asking a few times for one key."""


class KeyRenewal:
    """Serves all stores of one queue. ``method`` is ``sort_key``, or ``job_key`` under a fair order.

    Attributes:
        is_alone: True during a call in which the keys are the only code of the user's that runs.
        on_slow: Gets the advice to declare ``stable_key``. By default, that becomes a warning.
    """

    def __init__(self, watch: KeyWatch, clock: Clock, method: str) -> None:
        self.watch = watch
        self.is_alone = False
        self.on_slow: Callable[[str], object] = watch.warn
        self._clock = clock
        self._method = method
        self._version = 0
        """Rises whenever something that the keys read may have changed, apart from the time."""
        self._proofs: list[Proof] = []
        """The values that each plugin reads in this version. It is empty unless all are known."""
        self._is_provable = True
        self._first: _Moment | None = None
        """When the first key was made. Until a store renews its keys, they are at least that new."""
        self._whole_at: dict[int, _Moment] = {}
        """When each store last renewed all its keys, by its id."""
        self._part_at: _Moment | None = None
        """When a store last renewed only some."""
        self._is_renewing = False
        self._vain_renewals: int | None = 0
        """None once a key has changed, or the advice is given."""
        self._calls = 0
        self._live: Collection[object] = ()
        self._reads_cluster: bool | None = None
        """The answer of ``may_read_cluster`` for this call, once it is needed."""
        if watch.undeclared:
            watch.before_key = self._before_key

    @contextmanager
    def left_alone(self, live: Collection[object]) -> Iterator[None]:
        """Mark a call in which no other code of the user's runs. ``live`` is as for ``may_read_cluster``."""
        self._follow_values()
        self._calls += 1
        self._live = live
        self._reads_cluster = None  # since the last call, the program may have given the plugin its engine
        self.is_alone = True
        try:
            yield
        finally:
            self.is_alone = False

    def doubt_keys(self) -> None:
        """Note that the queue has restored a key. Nobody knows which values that was made from."""
        self._first = (-1, 0)

    def is_due(self, store: object, jobs: int) -> bool:
        """Whether this store, which holds so many jobs, must ask for their keys again before it chooses one."""
        if jobs < 2 or not self.watch.undeclared:
            return False
        if not self.is_alone or self._may_change_in_call(jobs):
            self._follow_values()
        return self._moment() != self._whole_at.get(id(store), self._first)

    def has_renewed_some(self) -> bool:
        """Whether a store has renewed some of its keys in this moment. If it renews all, the next pops need none."""
        return self._part_at == self._moment()

    def renew(self, rekey: Callable[[], bool], jobs: int, *, whole_store: object | None) -> bool:
        """Call ``rekey``, which asks about so many jobs and tells whether a key has changed. Return that answer.

        Pass the store as ``whole_store`` if those are all its jobs.
        """
        self._is_renewing = True
        try:
            has_changed = rekey()
        finally:
            self._is_renewing = False
        if whole_store is None:
            self._part_at = self._moment()
        else:
            self._whole_at[id(whole_store)] = self._moment()
        if has_changed:
            self._vain_renewals = None
        else:
            self.count_vain(jobs)
        return has_changed

    def _moment(self) -> _Moment:
        return self._version, self._clock.time if self.watch.timed else 0

    def _before_key(self) -> None:
        if self._is_renewing:
            return
        # A value may change and then change back, so each new key needs its own look at the values.
        if not self.is_alone:
            self._follow_values()
        elif not self._proofs_hold():
            self._proofs = []
        if self._first is None:
            self._first = self._version, 0

    def _proofs_hold(self) -> bool:
        return bool(self._proofs) and all(proof.holds() for proof in self._proofs)

    def _follow_values(self) -> None:
        """Begin a new version, unless the keys are proven to read the same values as before."""
        if self._proofs_hold():
            return
        self._version += 1
        if self._proofs and all(proof.follow() for proof in self._proofs):
            return
        if self._is_provable:
            codes = [KeyCode(plugin, [self._method], trusts_our_sorts=True) for plugin in self.watch.undeclared]
            proofs = [proof for code in codes if (proof := code.proof()) is not None]
            self._is_provable = len(proofs) == len(codes)  # do not pay for another try at each pop
            self._proofs = proofs if self._is_provable else []

    def _may_change_in_call(self, jobs: int) -> bool:
        """Whether a key may change although no other code of the user's runs."""
        if self._proofs_hold():
            return False
        if self._reads_cluster is None:
            # The first call may be a whole replay. Later ones may be many and short, so the search must be cheap.
            most_steps = inf if self._calls == 1 else _STEPS_PER_JOB * max(jobs, 20)
            self._reads_cluster = any(
                may_read_cluster(plugin, live=self._live, most_steps=most_steps) for plugin in self.watch.undeclared
            )
        self._proofs = []
        return self._reads_cluster

    def count_vain(self, jobs: int) -> None:
        """Count work on so many jobs that ``stable_key`` would have saved. Advise it once, if that adds up."""
        if self._vain_renewals is None:
            return
        self._vain_renewals += jobs
        if self._vain_renewals >= MANY_RENEWALS:
            self._vain_renewals = None
            names = ", ".join(plugin.name for plugin in self.watch.undeclared)
            self.on_slow(
                f"the keys of {names} are checked again before each attempt, which is slow, and none has changed so "
                "far; if a waiting job's key never changes, add stable_key = True to the class"
            )
