"""overcommit: admits jobs until their minResources pass the cluster's size times a factor."""

from __future__ import annotations

from collections.abc import Mapping
from functools import lru_cache
from itertools import zip_longest
from typing import Any, ClassVar

from gangsched_framework.accounting.vectors import Vector, plus
from gangsched_framework.volcano import PERMIT, JobInfo, Session, Vote
from gangsched_plugins.volcano.base import InTreePlugin
from gangsched_plugins.volcano.limits import Ceiling, reservation

_FACTOR = "overcommit-factor"


class Overcommit(InTreePlugin):
    name = "overcommit"
    refusal_category = "quota"
    defaults: ClassVar[Mapping[str, Any]] = {_FACTOR: 1.2}

    def on_session_open(self, session: Session) -> None:
        self._session = session
        self._ceiling: Ceiling | None = None
        self._taken: Vector = session.used
        session.add_job_enqueueable(self._enqueueable)
        session.add_job_enqueued(self._enqueued)

    def _enqueueable(self, job: JobInfo) -> Vote:
        if self._ceiling is None:  # computed on first use, as most sessions admit no job
            session = self._session
            factor = self.args[_FACTOR] if self.args[_FACTOR] >= 1 else self.defaults[_FACTOR]
            self._ceiling = _ceiling_of(self.name, session.resources, session.total, factor)
            admitted = [queue.admitted for queue in session.queues.values()]
            self._taken = tuple(map(sum, zip_longest(self._taken, *admitted, fillvalue=0)))
        return self._ceiling.refusal(self._taken, job.min_resources or ()) or PERMIT

    def _enqueued(self, job: JobInfo) -> None:
        if job.min_resources is not None:
            self._taken = plus(self._taken, reservation(job))


@lru_cache(16, typed=True)
def _ceiling_of(name: str, resources: tuple[str, ...], total: Vector, factor: float) -> Ceiling:
    return Ceiling(name, "", resources, tuple(each * factor for each in total))
