"""When a SparkApplication succeeds, as in the Spark operator 2.5.2.

An application with ``restartPolicy: Always`` is not submitted again here after a success.
"""

from __future__ import annotations

from gangsched.manifests.reading.unchecked import text_at
from gangsched.manifests.workloads.job.status import Ending
from gangsched.manifests.workloads.progress import Progress

_DRIVERS_SUCCESS = Ending("complete", "driver's success", "Its driver has succeeded.")


def verdict(progress: Progress) -> Ending | None:
    """Return the application's success if its driver has succeeded, or else None.

    Under the policy Always, the operator submits the application again, so it does not end.
    """
    if not progress.done.has_success:
        return None
    application = progress.manifest()
    if text_at(application, "spec", "restartPolicy", "type") == "Always":
        return None
    driver = text_at(application, "spec", "driver", "podName") or f"{progress.name}-driver"
    return _DRIVERS_SUCCESS if progress.done.has_succeeded(driver) else None
