"""Water-filling over plain lists, for a few tenants with positive weights and no guarantees.

A replay divides again at almost every arrival and departure. With a dozen tenants, numpy's calls cost several times
the arithmetic. The result equals that of ``deserved.divide`` bit for bit.
"""

from __future__ import annotations

from gangsched_plugins.fairshare.amounts import EPSILON

Rows = list[list[float]]
"""One list per tenant, with one amount per resource."""


def divide_lists(
    total: list[float], counted: list[bool], weights: list[float], requests: Rows, limits: Rows, *, names_scalars: bool
) -> tuple[Rows, Rows, bool]:
    """Returns what each tenant deserves, the most it was offered, and whether the first round met all tenants.

    Rounds go on while something is left of a ``counted`` resource. ``names_scalars``: the total names more than cpu and
    memory. The first round adds those names to each tenant's amounts, which Volcano counts as a change.
    """
    resources = range(len(total))
    deserved = [[0.0] * len(total) for _ in weights]
    most = [[0.0] * len(total) for _ in weights]
    unmet = list(zip(weights, requests, limits, deserved, most, strict=True))
    offered, first = total, True
    while True:
        weight_sum = sum([tenant[0] for tenant in unmet])
        given = [0.0] * len(total)
        tenants, unmet = unmet, []
        for tenant in tenants:
            weight, request, limit, own, highest = tenant
            part, changed, short = weight / weight_sum, first and names_scalars, False
            for at in resources:
                amount = own[at] + offered[at] * part
                if amount > limit[at]:
                    amount = limit[at]
                if amount > highest[at]:
                    highest[at] = amount
                if amount >= request[at]:
                    amount = request[at]
                elif request[at] - amount >= EPSILON:
                    short = True
                if amount > own[at]:
                    given[at] += amount - own[at]
                    own[at], changed = amount, True
            if changed and short:
                unmet.append(tenant)
        if not unmet:
            return deserved, most, first
        remaining = [max(offered[at] - given[at], 0.0) for at in resources]
        if remaining == offered or all(remaining[at] < EPSILON for at in resources if counted[at]):
            return deserved, most, False
        offered, first = remaining, False
