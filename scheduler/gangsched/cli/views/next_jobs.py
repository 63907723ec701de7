"""The order in which the scheduler would try the waiting jobs if resources were freed now, for ``top jobs``."""

from __future__ import annotations

from gangsched.api import Engine


def next_jobs(engine: Engine) -> dict[str, int]:
    """Each job's place, from 1, by today's shares. Jobs that are gated or lack members have none."""
    core = engine.fork().core
    keys = []
    if core.volcano is not None:  # a session runs before the kube cycles
        with core.volcano.dry_run() as session:
            for queue in sorted((queue for queue in session.queues.values() if queue.waiting), key=session.queue_key):
                jobs = sorted(queue.waiting.values(), key=session.job_key)
                keys += [job.key for job in jobs if job.pending_tasks() and not session.refusal("job_valid", job)]
    core.activate([pod for pod in core.world.pods.values() if not pod.node_name])
    keys += [entity.key for entity in core.queue_state().active]
    return {key: place for place, key in enumerate(keys, 1)}
