"""What a lost pod does to a SparkApplication, as in Spark operator 2.5.2 (updateDriverState and ShouldRetry)."""

from __future__ import annotations

from gangsched.manifests.reading.unchecked import dig, text_at
from gangsched.manifests.workloads.lost_pods import RETRIES, LostPod, Reaction, number_at


def on_lost_pod(loss: LostPod) -> Reaction:
    """The driver replaces a lost executor. A lost driver ends the run, and the executors that it owns."""
    if loss.pod.labels.get("spark-role") != "driver":
        return Reaction()
    policy = dig(loss.manifest, "spec", "restartPolicy")
    kind = text_at(policy, "type") or "Never"
    attempts = (number_at(loss.manifest, 0, "status", "executionAttempts") or 1) + loss.used[RETRIES]
    has_retry = kind == "Always" or (kind == "OnFailure" and attempts <= number_at(policy, 0, "onFailureRetries"))
    then = "submits it again" if has_retry else "allows no more runs"
    return Reaction(
        rule="onFailureRetries" if kind == "OnFailure" and not has_retry else f"restartPolicy: {kind}",
        text=f"The application fails with its driver, and its restartPolicy {then}.",
        restarts=loss.pods(),
        fails=not has_retry,
        uses=(RETRIES,),
    )
