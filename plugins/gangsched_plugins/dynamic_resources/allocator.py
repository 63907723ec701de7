"""Finds devices on one node for all unallocated claims of a pod: depth first, taking the first that fit."""

from __future__ import annotations

from collections.abc import Container, Hashable, Iterator, Mapping, Sequence
from itertools import chain

from attrs import evolve

from gangsched_framework.claims.devices import (
    MAX_CLAIM_DEVICES,
    AllocatedDevice,
    Allocation,
    Attribute,
    Device,
    DeviceClass,
    DeviceRequest,
    ResourceClaim,
)
from gangsched_framework.claims.stored import NodeSelector
from gangsched_framework.pod_spec import NodeSelectorTerm, Requirement
from gangsched_plugins.dynamic_resources.inventory import NodeDevices

MAX_STEPS = 20_000
"""The most devices to try on one node. It replaces upstream's ``filterTimeout``, which depends on the wall clock."""


class AllocationError(Exception):
    """Ends the pod's attempt with an Error, as upstream does."""


class PoolError(AllocationError):
    """A request asks for all devices, but a pool of the node is incomplete or invalid. 1.38 refuses only that node."""


class Allocator:
    """One search. ``taken`` holds the ids of the devices that other claims have."""

    def __init__(
        self,
        claims: Sequence[ResourceClaim],
        classes: Mapping[str, DeviceClass],
        node: NodeDevices,
        taken: Container[Hashable],
    ) -> None:
        self._classes, self._node, self._taken = classes, node, taken
        self._requests = [(claim, alternatives) for claim in claims for alternatives in claim.spec.requests]
        self._chosen: list[tuple[ResourceClaim, DeviceRequest, Device]] = []
        self._steps = 0

    def search(self) -> bool:
        """Whether all requests can be met. Raises AllocationError."""
        self._check_pools()
        if len(self._requests) > 1 and not self._has_enough():
            return False
        stack: list[Iterator[bool]] = []
        while len(stack) < len(self._requests):
            stack.append(self._ways(*self._requests[len(stack)]))
            while not next(stack[-1], False):
                stack.pop()
                if not stack:
                    return False
        return True

    def _check_pools(self) -> None:
        """Raise PoolError if some request needs a full list of devices, even one that is only a later alternative."""
        pool = next((pool for pool in self._node.pools.values() if pool.problem), None)
        if pool is None:
            return
        for claim, alternatives in self._requests:
            for request in alternatives:
                if request.count is None:
                    why = f"asks for all devices, but resource pool {pool.name} is currently {pool.problem}"
                    raise PoolError(f"claim {claim.key}, request {request.name}: {why}")

    def _has_enough(self) -> bool:
        """Whether there are enough free devices. This fails fast, before the search tries every combination.

        It checks each request's set of free devices, and the union of these sets. The requests that can use only the
        devices of a set must not need more than it holds.
        """
        needs: dict[frozenset[Hashable], int] = {}
        for claim, alternatives in self._requests:
            if not any(each.admin_access for each in alternatives):
                free = frozenset(device.id for each in alternatives for device in self._free(claim, each))
                needs[free] = needs.get(free, 0) + min(each.count or 1 for each in alternatives)
        return all(
            sum(count for inner, count in needs.items() if inner <= outer) <= len(outer)
            for outer in (*needs, frozenset().union(*needs))
        )

    def _free(self, claim: ResourceClaim, request: DeviceRequest) -> list[Device]:
        """The devices that the request may still take. For ``All``: every selected one, or none."""
        selected = self._node.select(request, self._classes).devices
        if request.admin_access:
            ours = {device.id for owner, _, device in self._chosen if owner is claim}
            free = [device for device in selected if device.id not in ours]
        else:
            ours = {device.id for _, _, device in self._chosen}
            free = [device for device in selected if device.id not in self._taken and device.id not in ours]
        return free if request.count is not None or len(free) == len(selected) else []

    def _ways(self, claim: ResourceClaim, alternatives: Sequence[DeviceRequest]) -> Iterator[bool]:
        """Yield once for each way to meet a request. At each yield, ``_chosen`` holds that way's devices."""
        held = sum(owner is claim for owner, _, _ in self._chosen)
        for request in alternatives:
            free = self._free(claim, request)
            count = request.count or len(free)
            if 0 < count <= MAX_CLAIM_DEVICES - held:
                yield from self._pick(claim, request, free, count)

    def _pick(self, claim: ResourceClaim, request: DeviceRequest, free: list[Device], count: int) -> Iterator[bool]:
        """Yield once for each set of ``count`` devices; their order within a request does not matter."""
        if claim.spec.constraints:
            free = self._constrained(claim, request, free, count)
        errors = self._node.select(request, self._classes).errors
        for index in range(len(free) - count + 1):
            device = free[index]
            self._steps += 1
            if self._steps > MAX_STEPS:
                raise AllocationError(f"node {self._node.node.name}: timed out trying to allocate devices")
            if errors and (text := errors.get(device.id)):
                raise AllocationError(text if text.startswith("class ") else f"claim {claim.key}: {text}")
            if device.consumes and not self._has_counters(device):
                continue
            self._chosen.append((claim, request, device))
            yield from self._pick(claim, request, free[index + 1 :], count - 1) if count > 1 else (True,)
            self._chosen.pop()

    def _constrained(
        self, claim: ResourceClaim, request: DeviceRequest, free: list[Device], count: int
    ) -> list[Device]:
        """The ``free`` devices that the claim's constraints allow together with the chosen ones."""
        for rule in claim.spec.constraints:
            if request.is_among(rule.requests):
                chosen = [d for c, r, d in self._chosen if c is claim and r.is_among(rule.requests)]
                free = [device for device in free if rule.attribute in device.attributes]
                if rule.distinct:
                    free = _distinct_from(chosen, free, attribute=rule.attribute, count=count)
                else:
                    free = _matching(chosen, free, attribute=rule.attribute)
        return free

    def _has_counters(self, device: Device) -> bool:
        """Whether the device's pool has enough of the shared counters left.

        Partitions, such as MIG profiles, use them.
        """
        pool = self._node.pools[device.id[:2]]
        ours = {device.id, *(chosen.id for _, _, chosen in self._chosen)}
        users = [each.consumes for each in pool.devices if each.id in ours or each.id in self._taken]
        return all(sum(each.get(name, 0) for each in users) <= pool.counters[name] for name in device.consumes)

    def allocation(self, claim: ResourceClaim) -> Allocation:
        """The claim's part of a successful search."""
        chosen = [(request, device) for owner, request, device in self._chosen if owner is claim]
        requests = dict.fromkeys(request for request, _ in chosen)
        config = [
            evolve(each, requests=tuple(request.name for request in requests if request.device_class == name))
            for name in dict.fromkeys(request.device_class for request in requests)
            for each in self._classes[name].config
        ]
        config += [c for c in claim.spec.config if not c.requests or any(r.is_among(c.requests) for r in requests)]
        devices = tuple(AllocatedDevice(r.name, device.id, r.admin_access, r.tolerations) for r, device in chosen)
        return Allocation(devices, self._node_selector([device for _, device in chosen]), tuple(config))

    def _node_selector(self, devices: Sequence[Device]) -> NodeSelector | None:
        """The nodes that reach all the devices. The selector of a slice has exactly one term."""
        if any(device.node_name or device.binds_to_node for device in devices):
            return (NodeSelectorTerm((), (Requirement("metadata.name", "In", (self._node.node.name,)),)),)
        terms = [term for device in devices for term in device.node_selector or ()]
        expressions = dict.fromkeys(chain.from_iterable(term.match_expressions for term in terms))
        fields = dict.fromkeys(chain.from_iterable(term.match_fields for term in terms))
        return (NodeSelectorTerm(tuple(expressions), tuple(fields)),) if terms else None


def _matching(chosen: Sequence[Device], free: list[Device], *, attribute: str) -> list[Device]:
    """Return the ``free`` devices that have a value which all chosen ones have too."""
    if not chosen:
        return free
    common = set.intersection(*(_values(device, attribute) for device in chosen))
    return [device for device in free if common & _values(device, attribute)]


def _distinct_from(chosen: Sequence[Device], free: list[Device], *, attribute: str, count: int) -> list[Device]:
    """Return the ``free`` devices that share no value with a chosen one, or none if ``count`` cannot all differ."""
    taken = {value for device in chosen for value in _values(device, attribute)}
    free = [device for device in free if not taken & _values(device, attribute)]
    # Devices with equal lists exclude each other, so the search need not try their combinations.
    return free if len({device.attributes[attribute] for device in free}) >= count else []


def _values(device: Device, attribute: str) -> set[Attribute]:
    """Return each value of the attribute with its type. A single value counts as a list of one."""
    kind, value = device.attributes[attribute]
    return {(kind, each) for each in value} if isinstance(value, tuple) else {(kind, value)}
