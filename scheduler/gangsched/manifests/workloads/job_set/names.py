"""Keeps the pod names of two Jobs of one JobSet apart.

Index 0 of the Indexed Job ``s-a-0`` and the NonIndexed Job ``s-a-0-0`` both name their pods ``s-a-0-0-XXXXX``. A
cluster tells those apart by their owners. Here only the names of succeeded pods are kept, so each Job would count the
other's.
"""

from __future__ import annotations

from collections.abc import Sequence

from gangsched.documents.errors import invalid
from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.succeeded import MAX_PREFIX
from gangsched.manifests.reading.unchecked import text_at
from gangsched.manifests.workloads.lost_pods import number_at


def prefix_apart(job: str) -> str:
    """The ``generateName`` of a NonIndexed Job whose usual one is taken. No Job's name ends in a hyphen."""
    return f"{job}--"


def prefixes_apart(job_set: str, replicated_jobs: Sequence[Raw]) -> dict[str, str]:
    """Return the ``generateName`` of each Job that needs another one, by its name. Raises InputError if none is free.

    Successes are counted only to start later completions, so a set without those keeps the names of a cluster.
    """
    if all(_completions(each) <= _parallelism(each) for each in replicated_jobs):
        return {}
    indexed = {text_at(each, "name"): each for each in replicated_jobs if _is_indexed(each)}
    prefixes: dict[str, str] = {}
    for position, replicated in enumerate(replicated_jobs):
        name = text_at(replicated, "name")
        stem, _, replica = name.rpartition("-")
        if _is_indexed(replicated) or stem not in indexed or not replica.isdecimal():
            continue
        if int(replica) >= _replicas(indexed[stem]):
            continue
        for index in range(min(_replicas(replicated), _completions(indexed[stem]))):
            job = f"{job_set}-{name}-{index}"
            prefixes[job] = prefix_apart(job)
            if len(prefixes[job]) > MAX_PREFIX:
                problem = f"its pods would have the names of those of {stem}; give it a shorter name or another ending"
                raise invalid(problem, "spec", "replicatedJobs", position, "name")
    return prefixes


def _is_indexed(replicated: Raw) -> bool:
    return text_at(replicated, "template", "spec", "completionMode") != "NonIndexed"


def _replicas(replicated: Raw) -> int:
    return number_at(replicated, 1, "replicas")


def _parallelism(replicated: Raw) -> int:
    return number_at(replicated, 1, "template", "spec", "parallelism")


def _completions(replicated: Raw) -> int:
    return number_at(replicated, _parallelism(replicated), "template", "spec", "completions")
