"""When a RayJob succeeds, as in KubeRay 1.6.2."""

from __future__ import annotations

from gangsched.manifests.workloads.job.status import Ending
from gangsched.manifests.workloads.progress import Progress

_SUBMITTERS_SUCCESS = Ending("complete", "submitter's success", "Its submitter has succeeded.")


def verdict(progress: Progress) -> Ending | None:
    """Return the job's success if its submitter has succeeded, or else None.

    In a cluster, a Job of the RayJob's name creates the submitter, which so has a generated name.
    """
    head = f"{progress.name}-head"
    submitters = (name for name in progress.done.generated_from(f"{progress.name}-") if name != head)
    return _SUBMITTERS_SUCCESS if any(map(progress.done.has_succeeded, submitters)) else None
