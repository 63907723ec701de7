"""Finds the pods whose specs are equal.

Specs compare by identity, which is enough for a cache. But whether equal specs are one object depends on how the pods
were made, so a decision must not rest on it.
"""

from __future__ import annotations

from collections.abc import Hashable, Mapping, Sequence

import attrs

from gangsched_framework.objects import Pod
from gangsched_framework.pod_spec import PodSpec


def with_shared_specs(pods: Sequence[Pod]) -> Sequence[Pod]:
    """Return the pods, or copies of them, so that specs with equal fields are one object.

    It keeps nothing between calls, so only the specs of one result may be compared.
    """
    specs = dict.fromkeys(pod.spec for pod in pods)
    if len(specs) == 1:
        return pods
    by_content: dict[Hashable, PodSpec] = {}
    shared = {spec: by_content.setdefault(_content(spec), spec) for spec in specs}
    return [pod if pod.spec is shared[pod.spec] else attrs.evolve(pod, spec=shared[pod.spec]) for pod in pods]


def _content(part: object) -> Hashable:
    """Return a hashable form of a spec, or of a part of one. The order of a mapping's keys does not count."""
    if isinstance(part, tuple | list):
        return tuple(map(_content, part))
    if isinstance(part, Mapping):
        return frozenset((key, _content(each)) for key, each in part.items())
    if isinstance(part, set):
        return frozenset(part)
    if attrs.has(kind := type(part)):
        return tuple(_content(getattr(part, each.name)) for each in attrs.fields(kind) if each.init)
    return part
