"""Checks the annotations that stop an autoscaler from evicting a pod. They count only on the pod itself."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from gangsched.manifests.dumps.losses import DO_NOT_DISRUPT, DO_NOT_EVICT, SAFE_TO_EVICT
from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.unchecked import text_at
from gangsched.manifests.workloads.editing import templates_in
from gangsched_framework.objects import Pod


class Protection(NamedTuple):
    key: str
    value: str

    def __str__(self) -> str:
        return f'{self.key}: "{self.value}"'

    def written_on(self, holder: Raw, field: str = "annotations") -> str:
        return text_at(holder, "metadata", field, self.key)

    def protects(self, template: Raw) -> bool:
        return self.written_on(template) == self.value


PROTECTIONS = {
    "cluster-autoscaler": Protection(SAFE_TO_EVICT, "false"),
    "Karpenter": Protection(DO_NOT_DISRUPT, "true"),
}
_OF_OLD_KARPENTER = Protection(DO_NOT_EVICT, "true")
_RACE = "{} may have chosen the node before the pod arrived."


def misplaced_protections(manifest: Raw | None, pods: Sequence[Pod]) -> Iterator[str]:
    """Yield a sentence for each do-not-evict annotation of a workload that an autoscaler would ignore.

    cluster-autoscaler and Karpenter ignore such an annotation if it is not among the pod's own annotations, or if its
    value is spelt wrongly.
    """
    for autoscaler, (key, value) in PROTECTIONS.items():
        is_protected = all(pod.annotations.get(key) == value for pod in pods)  # a webhook may have copied it
        if not is_protected and (sentence := _misplaced(manifest or {}, autoscaler)):
            yield sentence


def _misplaced(manifest: Raw, autoscaler: str) -> str:
    protection, templates = PROTECTIONS[autoscaler], list(templates_in(manifest))
    bare = [each for each in templates if not protection.protects(each)]
    if not bare:
        return ""
    fix = f"{protection} belongs in the annotations of {'each' if len(templates) > 1 else 'the'} pod template."
    on_workload = (protection.written_on(manifest, field).lower() for field in ("annotations", "labels"))
    if protection.value in on_workload and manifest not in templates:
        return f"The {manifest.get('kind')} itself has the protection, where {autoscaler} does not look: {fix}"
    if any(protection.written_on(each, "labels").lower() == protection.value for each in bare):
        return f"Its pods have the protection from eviction as a label, which {autoscaler} does not read: {fix}"
    if wrong := next((text for each in bare if (text := protection.written_on(each)).lower() == protection.value), ""):
        return f'{autoscaler} does not honour the spelling "{wrong}": {fix}'
    return ""


def vain_protection(manifest: Raw | None, own: Raw | None, autoscaler: str) -> str:
    """Return text that explains why a do-not-evict annotation did not stop an autoscaler from evicting a pod.

    For example, the autoscaler may have chosen the node before the pod arrived. Return '' if the pod had no such
    annotation.

    ``own`` holds the pod's annotations. If the pod no longer exists, ``own`` is None and the pod templates in the
    workload's ``manifest`` are checked instead.
    """
    holders = list(templates_in(manifest)) if own is None else [{"metadata": {"annotations": own}}]
    protection, whose = PROTECTIONS[autoscaler], "Its pod template has" if own is None else "The pod had"
    race = _RACE.format(autoscaler)
    if holders and all(map(protection.protects, holders)):
        older = " Or the pod was older than that annotation." if own is None else ""
        return f"{whose} {protection} already. {race}{older}"
    if holders and autoscaler == "Karpenter" and all(map(_OF_OLD_KARPENTER.protects, holders)):
        return f"{whose} {_OF_OLD_KARPENTER}, but today's Karpenter honours only {protection}. An older {race}"
    return ""


def how_to_protect(manifest: Raw | None, autoscaler: str) -> str:
    """Return advice on the annotation that stops this autoscaler from evicting a workload's pods during scale-down."""
    protection, templates = PROTECTIONS[autoscaler], list(templates_in(manifest))
    if flaw := _misplaced(manifest or {}, autoscaler):
        return flaw
    advice = f"{autoscaler} keeps an underused node if a pod on it has the annotation {protection}."
    if any(map(protection.protects, templates)):
        return f"{advice} A pod template of the job has that, but this pod may not."
    if any(other.protects(each) for other in PROTECTIONS.values() for each in templates):
        return f"{advice} Its pod template has only the annotation of another autoscaler."
    return advice
