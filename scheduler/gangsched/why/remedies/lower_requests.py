"""The remedy of asking for slightly less CPU, memory or storage."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping
from functools import cache, partial

import numpy as np
from attrs import evolve

from gangsched.why.documents import LOWER_REQUESTS, quantity
from gangsched.why.model import Change, Remedy
from gangsched.why.remedies.edits import MOST_PERCENT_CUT
from gangsched.why.remedies.proof import Prover
from gangsched.why.remedies.sizes import first_true
from gangsched.why.state.cluster import Cluster, Finding
from gangsched.why.state.nodes import Nodes, requests_of, shapes_of, total_of
from gangsched.why.wording import per_unit
from gangsched_framework.objects import Pod, PodSpec
from gangsched_framework.quantity import UNIT
from gangsched_framework.resources import CPU, EPHEMERAL_STORAGE, MEMORY

_STEPS = {CPU: (100, 10, 1), MEMORY: (2**30, 2**26, 2**20), EPHEMERAL_STORAGE: (2**30, 2**26, 2**20)}
"""The resources that may be lowered -> the round amounts for a new request, largest first. Devices never are."""
_PERCENT_IF_BUSY = 10
"""The most that is taken off the request of a pod that would fit an empty node."""


def lower_requests(cluster: Cluster, finding: Finding, prover: Prover) -> Iterator[Remedy | None]:
    """Lower the requests of the pods that do not fit, as little as the free room asks for. Their limits stay.

    If another role has a larger container of the same name, that is lowered too, unless it would lose more than 25 %.

    It lowers CPU, memory or ephemeral storage by up to 10 %, or 25 % if the pod fits no empty node, and never devices.
    """
    if not finding.left or not cluster.nodes.infos:
        return
    pod = finding.left[0]
    alike = _like(pod, finding.needed)
    others = total_of(finding.needed) - total_of(alike)
    # The job's other pods, such as its launcher, may or may not land on the same nodes.
    for taken in (Counter[str](), others) if others else (others,):
        if alike and (cuts := _cuts(cluster.nodes, pod, len(alike), taken)):
            yield _lowered(prover, pod, cuts)


def _lowered(prover: Prover, pod: Pod, cuts: Mapping[str, int]) -> Remedy | None:
    """Take each cut off the container that requests the most, in all pending pods like ``pod``."""
    requests: dict[str, dict[str, int]] = {}
    texts = []
    for resource, cut in cuts.items():
        largest = max(pod.spec.containers, key=lambda each: each.requests.get(resource, 0))
        old = largest.requests.get(resource, 0) * per_unit(resource) // UNIT
        if old < 2 * cut:  # an init container or the pod's own resources ask for that much
            return None
        requests.setdefault(largest.name, {})[resource] = old - cut
        amounts = f"from {quantity(resource, old)} to {quantity(resource, old - cut)}"
        texts.append(f"the {resource} request of container {largest.name} {amounts}")
    written = {name: {r: quantity(r, n) for r, n in values.items()} for name, values in requests.items()}
    lowered = cache(lambda spec: _with_requests(spec, requests))  # equal pods share their spec
    pods = (prover.given.pods[each.key] for each in _like(pod, prover.goal.pending))
    patch = tuple((evolve(each, spec=lowered(each.spec)), {"spec": {LOWER_REQUESTS: written}}) for each in pods)
    text = f"lower {' and '.join(texts)}; the job must be able to run with that"
    return prover.proved(Remedy("lower-requests", text, Change(patch=patch)))


def _like(pod: Pod, pods: list[Pod]) -> list[Pod]:
    """Those of ``pods`` that have the requests and the rules of ``pod``."""
    return shapes_of([pod, *pods])[0][1:]


def _cuts(nodes: Nodes, pod: Pod, count: int, taken: Counter[str]) -> dict[str, int]:
    """How much less of each resource lets ``count`` such pods fit. Empty if they fit already, or if it is too much.

    Each node keeps ``taken`` free.
    """
    wanted, allowed = requests_of(pod.spec), nodes.allowed(pod)
    free = {name: np.maximum(nodes.free(name) - (taken[name] if name in _STEPS else 0), 0) for name in wanted}

    def fits(requests: Mapping[str, int]) -> bool:
        slots = np.min([free[name] // value for name, value in requests.items()], axis=0)
        return bool(slots[allowed].sum() >= count)

    percent = _PERCENT_IF_BUSY if nodes.slots(pod, empty=True)[allowed].any() else MOST_PERCENT_CUT
    least = {name: value - value * percent // 100 for name, value in wanted.items() if name in _STEPS}
    requests = wanted | least
    if not fits(requests):
        return {}

    def overshoots(name: str, more: int) -> bool:
        return not fits(requests | {name: least[name] + more})

    # Give each resource back as much as still fits.
    for name, low in least.items():
        too_much = first_true(partial(overshoots, name), 1, wanted[name] - low)
        requests[name] = wanted[name] if too_much is None else _rounded_down(name, low + too_much - 1, low)
    return {name: wanted[name] - value for name, value in requests.items() if value < wanted[name]}


def _rounded_down(resource: str, value: int, least: int) -> int:
    """A round amount that is not below ``least``, and loses at most a twentieth."""
    rounded = (value // step * step for step in _STEPS[resource] if 20 * step <= value)
    return next((each for each in rounded if each >= least), value)


def _with_requests(spec: PodSpec, requests: Mapping[str, Mapping[str, int]]) -> PodSpec:
    containers = []
    for each in spec.containers:
        new = {name: value * UNIT // per_unit(name) for name, value in requests.get(each.name, {}).items()}
        containers.append(evolve(each, requests={**each.requests, **new}))
    return evolve(spec, containers=tuple(containers))
