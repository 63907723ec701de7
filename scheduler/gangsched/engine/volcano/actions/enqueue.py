"""enqueue: admits Pending jobs whose minResources the plugins accept. The other actions see only admitted jobs."""

from __future__ import annotations

from gangsched.engine.volcano.actions.common import by_queue, in_order
from gangsched.engine.volcano.search import Search
from gangsched_framework.volcano import Session
from gangsched_framework.volcano.infos import INQUEUE, PENDING


def enqueue(session: Session, search: Search) -> None:
    """Admission changes no share, so the queues are served one after the other."""
    pending = by_queue(search, lambda job: job.phase == PENDING)
    for queue in in_order(session, pending, session.queue_key):
        for job in in_order(session, pending[queue], session.job_key):
            refusal = None if job.min_resources is None else session.rejection("job_enqueueable", job)
            if refusal is not None:
                session.refuse(job, refusal)
                continue
            session.notify("job_enqueued", job)
            session.mark_changed(job)
            job.phase = INQUEUE
            if session.tracing:
                session.trace(f"job {job.uid} admitted")
