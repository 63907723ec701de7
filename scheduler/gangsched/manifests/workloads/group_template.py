"""The PodGroup that a controller of Kubernetes creates from a template of a Workload.

Since Kubernetes 1.38, two annotations name the Workload and the template. In 1.37, only the Job controller uses
templates, and it finds the Workload by its ``controllerRef``.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from attrs import evolve

from gangsched.documents.errors import Step, printable
from gangsched.manifests.objects.groups import spec_from_v1alpha2, with_meaning_of
from gangsched.manifests.objects.workload_api import KnownWorkloads, Template
from gangsched.manifests.reading.context import GROUPS
from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.releases import V1ALPHA2
from gangsched.manifests.workloads.scheduling import priority_of
from gangsched.manifests.workloads.workload import Workload
from gangsched_framework.errors import InputError, path_text
from gangsched_framework.objects import PREEMPT_LOWER_PRIORITY, ClusterObject, Pod, PodGroup

WORKLOAD_NAME = "scheduling.k8s.io/workload-name"
TEMPLATE_NAME = "scheduling.k8s.io/group-template-name"
PARENT_GROUP = "scheduling.k8s.io/parent-compositepodgroup"


def with_template_group(
    workload: Workload, pods: Sequence[Pod], name: str, annotations: Mapping[str, str], path: tuple[Step, ...]
) -> list[ClusterObject] | None:
    """The Job's PodGroup, followed by its pods. None if no Workload applies to the Job ``name``.

    A template replaces the Job's own ``spec.scheduling``.
    """
    if not pods or pods[0].group_name:
        return None
    own = {"parentCompositePodGroupName": annotations.get(PARENT_GROUP)}
    if WORKLOAD_NAME in annotations:
        return _grouped(workload, pods, name, _named_template(workload, annotations), own, path)
    owner = workload.meta.owner if workload.identity == ("Job", name) else workload.identity
    delegator = owner if TEMPLATE_NAME in annotations else None
    templates = KnownWorkloads(workload.context).templates_for(workload.meta.namespace, *delegator or ("Job", name))
    if not _searches_by_controller(workload, templates):
        if TEMPLATE_NAME not in annotations:
            _warn_of_unused(workload, templates)
            return None
        template = _named_template(workload, annotations)  # one annotation alone blocks the Job
    elif delegator is not None:
        template = _chosen(workload, templates, annotations, f"the Workloads of {'/'.join(delegator)} have")
    elif (template := _only_template(workload, templates, annotations)) is None:
        return None
    return _grouped(workload, pods, name, template, own, path)


def _searches_by_controller(workload: Workload, templates: list[Template]) -> bool:
    """Whether the Job controller reads ``controllerRef``. Only 1.36 serves ``v1alpha2``, whatever release is chosen."""
    is_older = any(each.version is V1ALPHA2 for each in templates)
    return is_older or workload.context.release.finds_workload_by_controller


def _warn_of_unused(workload: Workload, templates: list[Template]) -> None:
    if templates:
        text = (
            f"Workload {printable(templates[0].workload)} names this Job in controllerRef, which Kubernetes 1.38 "
            f"ignores; to use its template, give the Job the annotations {WORKLOAD_NAME} and {TEMPLATE_NAME}"
        )
        workload.context.warn_per_object("unused Workload", text)


def with_replicas_group(workload: Workload, pods: Sequence[Pod], name: str) -> list[ClusterObject] | None:
    """The same for the ReplicaSet ``name``. Its group has the priority of its pods (createPodGroup)."""
    annotations = workload.meta.annotations
    if not pods or pods[0].group_name or not (WORKLOAD_NAME in annotations or TEMPLATE_NAME in annotations):
        return None
    own = {**priority_of(workload.spec.get("template")), "preemptionPolicy": None}
    return _grouped(workload, pods, name, _named_template(workload, annotations), own, ("spec",))


def warn_of_delegation(workload: Workload) -> None:
    """For an operator's kind, whose way of using another's Workload is not modelled."""
    for key in (WORKLOAD_NAME, TEMPLATE_NAME):
        if key in workload.meta.annotations:
            workload.unmodelled(key)


def _named_template(workload: Workload, annotations: Mapping[str, str]) -> Template | None:
    if not (name := annotations.get(WORKLOAD_NAME)):
        _warn_of_waiting(workload, f"{WORKLOAD_NAME}: the annotation is missing")
    elif (templates := KnownWorkloads(workload.context).templates_of(workload.meta.namespace, name)) is None:
        _warn_of_waiting(workload, f"{WORKLOAD_NAME}: the input has no Workload {printable(name)} in its namespace")
    else:
        return _chosen(workload, templates, annotations, f"Workload {printable(name)} has")
    return None


def _chosen(
    workload: Workload, templates: list[Template], annotations: Mapping[str, str], holder_has: str
) -> Template | None:
    wanted = annotations.get(TEMPLATE_NAME, "")
    named = [each for each in templates if each.name == wanted]
    if len(named) == 1:
        return named[0]
    problem = (
        f'{holder_has} {len(named)} templates "{printable(wanted)}", not one' if wanted else "the annotation is missing"
    )
    _warn_of_waiting(workload, f"{TEMPLATE_NAME}: {problem}")
    return None


def _warn_of_waiting(workload: Workload, problem: str) -> None:
    workload.context.warn_per_object(problem.partition(":")[0], f"{problem}, so the pods wait for their PodGroup")


def _only_template(workload: Workload, templates: list[Template], annotations: Mapping[str, str]) -> Template | None:
    """The template of a Job that names no Workload, from those whose ``controllerRef`` names the Job."""
    if len(templates) > 1:
        text = (
            f"the Job's Workloads have {len(templates)} templates; the Job controller ignores them unless there is "
            "exactly one"
        )
        workload.context.warn_per_object("ambiguous Workload", text)
    elif not templates and TEMPLATE_NAME in annotations:
        workload.context.warn_per_object(
            TEMPLATE_NAME, f"{TEMPLATE_NAME}: this annotation selects no template without {WORKLOAD_NAME}"
        )
    return templates[0] if len(templates) == 1 else None


def _grouped(
    workload: Workload, pods: Sequence[Pod], name: str, template: Template | None, own: Raw, path: tuple[Step, ...]
) -> list[ClusterObject]:
    """Without a template, the pods name a group that does not exist. ``own`` replaces fields of the template."""
    if not workload.context.groups:
        workload.context.warn_off(GROUPS, "its Workload")
        return [*pods]
    members = [evolve(pod, group_name=name) for pod in pods]
    return [*members] if template is None else [_group(workload, name, template, own, path), *members]


def _group(workload: Workload, name: str, template: Template, own: Raw, path: tuple[Step, ...]) -> PodGroup:
    link = {"workloadRef": {"workloadName": template.workload, "templateName": template.name}}
    try:
        spec = spec_from_v1alpha2(template.spec) if template.version is V1ALPHA2 else template.spec
        if spec.get("preemptionPolicy") == PREEMPT_LOWER_PRIORITY:  # a server fills in this default
            spec = {**spec, "preemptionPolicy": None}
        return with_meaning_of(template.version, workload.group(name, {**spec, **link, **own}), spec)
    except InputError as error:  # the bad field is in the Workload, not in the manifest being read
        error.message = (
            f"Workload/{template.workload}, template {template.name}: {path_text(error.path)}: {error.message}"
        )
        error.path = path
        raise
