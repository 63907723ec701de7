"""LimitRange: the defaults that the LimitRanger admission plugin gives a new pod, and the pods that it refuses."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from attrs import evolve

from gangsched.manifests.dumps.facts import Facts
from gangsched.manifests.objects.metadata import Metadata
from gangsched.manifests.reading.amounts import amounts_of
from gangsched.manifests.reading.context import Context
from gangsched.manifests.reading.fields import Raw, each, need, part
from gangsched.manifests.workloads.keys import key_of
from gangsched_framework.pod_requests import containers_need
from gangsched_framework.pod_spec import Container, PodSpec
from gangsched_framework.quantity import UNIT

KIND = "LimitRange"
_AMOUNTS = ("default", "defaultRequest", "max", "maxLimitRequestRatio", "min")


def read_limit_range(context: Context, manifest: Raw, meta: Metadata) -> None:
    """Make the LimitRange known to the pods that are read after it."""
    limits = part(manifest, "spec", lambda spec: each(spec, "limits", _item)) or ()
    Facts(context.facts).keep({"name": meta.name, "limits": limits}, key_of(KIND, meta.namespace, meta.name))


def _item(raw: Raw) -> Raw:
    """Read one item of ``spec.limits`` in nano-units, with the defaults of SetDefaults_LimitRangeItem."""
    item = {name: part(raw, name, lambda value: amounts_of(value, round_up=True)) or {} for name in _AMOUNTS}
    item["default"] = item["max"] | item["default"]
    item["defaultRequest"] = item["min"] | item["default"] | item["defaultRequest"]
    return {**item, "type": need(raw, "type", "Container, Pod or PersistentVolumeClaim")}


def with_default_resources(facts: Facts, namespace: str, spec: PodSpec) -> PodSpec:
    """Fill in the default requests and limits of the namespace's LimitRanges.

    Kubernetes does not define which of two LimitRanges wins. Here the first by name does.
    """
    requests: dict[str, int] = {}
    limits: dict[str, int] = {}
    for limit_range in facts.manifests(KIND, namespace):
        for item in limit_range["limits"]:
            if item["type"] == "Container":
                requests, limits = item["defaultRequest"] | requests, item["default"] | limits
    if not requests:
        return spec

    def filled(containers: tuple[Container, ...]) -> tuple[Container, ...]:
        return tuple(evolve(c, requests={**requests, **c.requests}, limits={**limits, **c.limits}) for c in containers)

    return evolve(spec, containers=filled(spec.containers), init_containers=filled(spec.init_containers))


def limit_violations(facts: Facts, namespace: str, spec: PodSpec) -> Iterator[str]:
    """The reasons why the API server would reject this pod. ``spec`` must already have its defaults."""
    for limit_range in facts.manifests(KIND, namespace):
        for item in limit_range["limits"]:
            for who, requests, limits in _subjects(item["type"], spec):
                for text in _violations(item, requests, limits):
                    yield f"{who} {text} of LimitRange {limit_range['name']}"


def _subjects(kind: str, spec: PodSpec) -> Iterator[tuple[str, Mapping[str, int], Mapping[str, int]]]:
    if kind == "Container":
        yield from ((f"container {c.name}", c.requests, c.limits) for c in (*spec.containers, *spec.init_containers))
    elif kind == "Pod" and spec.resources is None:
        main, init = (tuple(evolve(c, requests=c.limits) for c in cs) for cs in (spec.containers, spec.init_containers))
        yield "the pod", containers_need(spec), containers_need(PodSpec(main, init))


def _violations(item: Raw, requests: Mapping[str, int], limits: Mapping[str, int]) -> Iterator[str]:
    for name, least in item["min"].items():
        if requests.get(name, 0) < least:
            yield f"requests less {name} than the min"
    for name, most in item["max"].items():
        if name not in limits or max(limits[name], requests.get(name, 0)) > most:
            yield f"does not keep its {name} within the max"
    for name, ratio in item["maxLimitRequestRatio"].items():
        if not limits.get(name) or limits[name] * UNIT > ratio * requests.get(name, 0):
            yield f"does not keep its {name} within the maxLimitRequestRatio"
    for name in item["default"] if item["type"] == "Container" else ():
        if name in limits and requests.get(name, 0) > limits[name]:
            yield f"sets no limit and requests more {name} than the default limit"
