"""Kubeflow Trainer's TrainJob."""

from __future__ import annotations

from collections.abc import Sequence

from gangsched.manifests.workloads.editing import Manifest, PodPatch
from gangsched.manifests.workloads.job_set import JobSet
from gangsched.manifests.workloads.kind import WorkloadKind
from gangsched.manifests.workloads.lost_pods import LostPod, Reaction
from gangsched.manifests.workloads.train_job.failure import on_lost_pod
from gangsched.manifests.workloads.train_job.pods import expand_train_job
from gangsched.manifests.workloads.workload import Workload
from gangsched_framework.objects import ClusterObject

_MANAGER = "gangsched.dev/tolerations"


class TrainJob(WorkloadKind):
    api, kind = "trainer.kubeflow.org/v1alpha1", "TrainJob"
    skips_other_versions = True
    needs_all_pods = True
    role_label = JobSet.role_label
    new_template = "is refused"
    kueue_quota = "per job"

    def expand(self, workload: Workload) -> list[ClusterObject]:
        return expand_train_job(workload)

    def on_lost_pod(self, loss: LostPod, /) -> Reaction:
        return on_lost_pod(loss)

    def edit_beside_templates(self, manifest: Manifest, patches: Sequence[PodPatch]) -> None:
        """Add tolerations as overrides of its runtime's template. Their field depends on the Trainer version."""
        spec = manifest["spec"]
        field = next(
            (name for name in ("podSpecOverrides", "podTemplateOverrides") if spec.get(name)), "runtimePatches"
        )
        lists = {pod.labels.get(self.role_label): patch.get("tolerations") for pod, patch in patches}
        new = {name: {"tolerations": tolerations} for name, tolerations in lists.items() if name and tolerations}
        entries: list[Manifest]
        if field == "runtimePatches":
            jobs = [{"name": name, "template": {"spec": {"template": {"spec": each}}}} for name, each in new.items()]
            entries = [{"manager": _MANAGER, "trainingRuntimeSpec": {"template": {"spec": {"replicatedJobs": jobs}}}}]
        else:
            flat = field == "podSpecOverrides"
            entries = [
                {"targetJobs": [{"name": name}], **(each if flat else {"spec": each})} for name, each in new.items()
            ]
        if new:
            spec[field] = [*(each for each in spec.get(field) or () if each.get("manager") != _MANAGER), *entries]
