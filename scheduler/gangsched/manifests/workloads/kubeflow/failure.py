"""What a lost pod does to Kubeflow's jobs, as in training-operator 1.9.3 and mpi-operator 0.8.0."""

from __future__ import annotations

from collections.abc import Mapping

from gangsched.manifests.reading.unchecked import dig, text_at
from gangsched.manifests.workloads.job.failure import verdict_of_job
from gangsched.manifests.workloads.lost_pods import LostPod, Reaction

_ROLE = "training.kubeflow.org/replica-type"
_FIRST_RETRYABLE_EXIT = 128
_RESTART_BY_DEFAULT = ("PyTorchJob", "PaddleJob")
"""The kinds whose default restartPolicy is OnFailure. That of the others is Never."""
_SURVIVED_POLICIES = {"TFJob": (), "XGBoostJob": ("ExitCode",), "MXJob": ("ExitCode",)}
"""The restart policies under which a terminating pod never fails the job. For other kinds, that is all but Never."""


def on_lost_pod(loss: LostPod) -> Reaction:
    """The training-operator creates a missing pod again.

    But it counts a terminating pod as failed (UpdateJobReplicaStatuses), if it sees the pod before that is gone.
    """
    if loss.had_finished:
        return Reaction()
    kind, spec, role = text_at(loss.manifest, "kind"), dig(loss.manifest, "spec"), loss.pod.labels.get(_ROLE, "")
    policy = text_at(_replica_spec(spec, role), "restartPolicy")
    policy = policy or ("OnFailure" if kind in _RESTART_BY_DEFAULT else "Never")
    is_dynamic = role == "worker" and dig(spec, "enableDynamicWorker")
    if not loss.is_deleted and not is_dynamic and _is_fatal(policy, loss.exit_code):
        keeps_pods = text_at(spec, "runPolicy", "cleanPodPolicy") not in ("All", "Running")
        text = "The job fails with its pod." + (" Without a cleanPodPolicy, its other pods stay." if keeps_pods else "")
        return Reaction(rule=f"restartPolicy: {policy}", text=text, fails=True, keeps_pods=keeps_pods)
    caveat = ""
    if not is_dynamic and policy not in _SURVIVED_POLICIES.get(kind, ("OnFailure", "Always", "ExitCode")):
        caveat = (
            f"the victim is assumed to be replaced, but that is a race: with restartPolicy {policy},"
            " the job fails if the operator sees the pod terminate, which is likely"
        )
    elif dig(spec, "runPolicy", "backoffLimit") is not None:
        caveat = "the victim is assumed to be replaced, but the job may fail: runPolicy.backoffLimit is not read"
    return Reaction(rule=f"restartPolicy: {policy}", text="The operator creates the missing pod again.", caveat=caveat)


def _is_fatal(policy: str, exit_code: int | None) -> bool:
    """Whether a pod that stays in the phase Failed fails its job (ReconcilePods, IsRetryableExitCode)."""
    return policy == "Never" or (policy == "ExitCode" and exit_code is not None and exit_code < _FIRST_RETRYABLE_EXIT)


def _replica_spec(spec: object, role: str) -> object:
    fields = spec.items() if isinstance(spec, Mapping) else ()
    roles = next((each for name, each in fields if str(name).endswith("ReplicaSpecs")), None)
    replicas = roles.items() if isinstance(roles, Mapping) else ()
    return next((replica for name, replica in replicas if str(name).lower() == role), None)


def on_lost_pod_of_mpi_job(loss: LostPod) -> Reaction:
    """An MPIJob fails with its launcher. mpi-operator runs that as a Job, and the training-operator as a bare pod."""
    if loss.had_finished:
        return Reaction()
    labels = loss.pod.labels
    if "launcher" not in (labels.get(_ROLE), labels.get("training.kubeflow.org/job-role")):
        return Reaction(caveat="only the worker is replaced, but mpirun usually exits without it, and the job may fail")
    if text_at(loss.manifest, "apiVersion") == "kubeflow.org/v1":
        race = "that is a race: the job fails if the operator sees the pod fail"
        return Reaction(caveat=f"the launcher is assumed to be replaced, but {race}")
    run_policy = dig(loss.manifest, "spec", "runPolicy")
    status = dig(loss.manifest, "status", "replicaStatuses", "Launcher")
    verdict = verdict_of_job(loss, {"backoffLimit": dig(run_policy, "backoffLimit")}, status)
    keeps_workers = bool(verdict.reason) and text_at(run_policy, "cleanPodPolicy") not in ("All", "Running")
    return Reaction(
        rule="runPolicy.backoffLimit",
        text=verdict.text + (" Without a cleanPodPolicy, its workers stay." if keeps_workers else ""),
        fails=bool(verdict.reason),
        keeps_pods=keeps_workers,
        uses=verdict.uses,
    )
