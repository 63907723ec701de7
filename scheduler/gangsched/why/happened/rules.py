"""Asks a dumped workload's kind which rule has acted on its lost pods, and which limit would have saved it.

For a retry limit such as ``backoffLimit`` or ``maxRetry``, a lower value than the advised one may be enough.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from copy import deepcopy
from typing import Any, NamedTuple

from attrs import evolve

from gangsched.host.losses.reactions import has_rule
from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.unchecked import dig
from gangsched.manifests.workloads.lost_pods import LostPod, Reaction
from gangsched.why.happened.removers import Removal
from gangsched.why.happened.traces import Trace, Traces
from gangsched_framework.objects import Pod

_MOST_RAISED = 10


class Lost(NamedTuple):
    trace: Trace
    pod: Pod
    removal: Removal


class Ruling(NamedTuple):
    reaction: Reaction
    prevention: tuple[str, ...] = ()


def ruling_on(traces: Traces, lost: Lost, *, has_failed: bool) -> Ruling | None:
    """The reaction to one loss. None if the kind's rules lead to another end than the cluster shows.

    The status in a dump counts this loss already. So a job that runs on is asked without its status, and a failed one
    with it, since its counters may be what has ended it.
    """
    given = traces.given
    for key in traces.owners(lost.pod):
        if has_rule(given.kinds.of_key(key)) and (manifest := given.manifest(key)) is not None:
            break
    else:
        return None

    def find(other: str) -> Raw | None:
        found = given.manifest(other)
        return found if found is None or has_failed else {**found, "status": {}}

    loss = LostPod(
        pod=lost.pod,
        manifest=find(key) or manifest,
        used=Counter(),
        exit_code=lost.removal.exit_code,
        is_disrupted=lost.removal.is_disrupted,
        is_deleted=lost.trace.is_deleted,
        find=find,
        pods=lambda: traces.expanded(key) or [lost.pod],
    )
    kind = given.kinds.of_manifest(manifest)
    reaction = kind.on_lost_pod(loss)
    if reaction.fails != has_failed or not reaction.text:
        return None
    if not has_failed:
        return Ruling(reaction)
    if lost.removal.is_own_fault:  # more retries would only repeat it
        return Ruling(reaction)
    # With the counters as they are, a limit that passes is enough for certain, though one less might be too.
    for name, value, edited in _with_higher_limit(manifest, reaction.rule):
        if not kind.on_lost_pod(evolve(loss, manifest=edited)).fails:
            return Ruling(reaction, (reaction.prevention, f"A {name} of {value} would have allowed another try."))
    return Ruling(reaction, (reaction.prevention,))


def spent_retries(manifest: Raw) -> tuple[str, str] | None:
    """The rule that has failed a Volcano Job, and a sentence on it. Its status names none, but its counter tells."""
    used, most = dig(manifest, "status", "retryCount"), dig(manifest, "spec", "maxRetry")
    if isinstance(used, int) and isinstance(most, int) and 0 < most <= used:
        return (
            "maxRetry",
            "Every restart that its policies cause counts, even one after an eviction."
            f" It reached its maxRetry of {most}.",
        )
    return None


def _with_higher_limit(manifest: Raw, rule: str) -> Iterator[tuple[str, int, Raw]]:
    """Copies in which the number that the rule is named after grows step by step."""
    name, edited = rule.partition(",")[0].rpartition(".")[2], deepcopy(dict(manifest))
    holders = list(_holders(edited.get("spec"), name))
    lowest = min((each[name] for each in holders), default=0)
    for value in range(lowest + 1, lowest + 1 + _MOST_RAISED) if holders else ():
        for each in holders:
            each[name] = max(each[name], value)
        yield name, value, edited


def _holders(value: object, name: str) -> Iterator[dict[str, Any]]:
    """The objects at any depth that have a number of this name."""
    children: Sequence[object] = value if isinstance(value, list) else ()
    if isinstance(value, dict):
        children = list(value.values())
        if isinstance(value.get(name), int):
            yield value
    for child in children:
        yield from _holders(child, name)
