"""Varies each job's run time by up to 1 %, as it varies from one real run to the next."""

from __future__ import annotations

import random
import re
from collections.abc import Iterable, Iterator, Mapping
from functools import lru_cache
from itertools import groupby
from operator import attrgetter
from typing import Any

from attrs import evolve

from gangsched.host.jobs.owners import top_owner_key
from gangsched.traces.events import TraceEvent
from gangsched.traces.history.owners import is_service, kueues_job_of
from gangsched_framework.durations import DURATION, LATEST, parse_duration
from gangsched_framework.job_columns import ROW
from gangsched_framework.objects import EntityKey, Group, Pod

_MILLION = 1_000_000
_LEAST, _MOST = 990_000, 1_010_000
"""The range of the factor, in millionths."""
_JOB_OF_TABLE = re.compile("job-[0-9]+")


def with_varied_run_times(events: Iterable[TraceEvent], seed: int, *, is_history: bool) -> Iterator[TraceEvent]:
    """Yield the trace's events, with all durations of each job multiplied by one factor from 0.99 to 1.01.

    The factor depends only on the seed and the job's name, so every policy gets the same run times. No event moves,
    so a job that the trace deletes keeps its end. So does a history's service, whose duration is only its lifetime.
    """
    parents: dict[EntityKey, EntityKey] = {}
    for _, of_instant in groupby(events, attrgetter("time")):
        instant = list(of_instant)
        for event in instant:  # a pod may come before its group, and a group before its parent
            if isinstance(group := event.obj, Group):
                parents[group.key] = group.parent_key or group.key
        for event in instant:
            obj, manifest = event.obj, event.manifest
            if manifest is not None:
                content = _varied_manifest(manifest.content, _factor(seed, str(event.identity)))
                yield evolve(event, manifest=evolve(manifest, content=content))
            elif isinstance(obj, Pod | Group) and DURATION in obj.annotations and not (is_history and _serves(obj)):
                duration = _varied(obj.annotations[DURATION], _factor(seed, _job_of(obj, parents)))
                yield evolve(event, obj=evolve(obj, annotations={**obj.annotations, DURATION: duration}))
            else:
                yield event


def _serves(obj: Pod | Group) -> bool:
    return isinstance(obj, Pod) and is_service(obj)


def _job_of(obj: Pod | Group, parents: Mapping[EntityKey, EntityKey]) -> str:
    """Return a name that all pods and groups of one job share under every policy."""
    if ROW in obj.annotations and (of_table := _JOB_OF_TABLE.match(obj.name)):
        return of_table[0]  # the policy decides which groups and which namespace such a job has
    if not isinstance(obj, Pod):
        return _root_of(obj.key, parents)
    if obj.group_key is not None:
        return _root_of(obj.group_key, parents)
    return kueues_job_of(obj)[0] or top_owner_key(obj) or obj.key


def _root_of(key: EntityKey, parents: Mapping[EntityKey, EntityKey]) -> str:
    seen = set()
    while key not in seen:  # a root is its own parent here, and a bad trace may have a longer cycle
        seen.add(key)
        key = parents.get(key, key)
    return str(key)


@lru_cache(maxsize=256)  # the pods of a job follow each other
def _factor(seed: int, job: str) -> int:
    draw = random.Random(f"run time {seed} {job}".encode(errors="surrogatepass")).random()
    return _LEAST + round(draw * (_MOST - _LEAST))


def _varied(duration: str, factor: int) -> str:
    try:
        return f"{min(LATEST, parse_duration(duration) * factor // _MILLION)}ns"
    except ValueError:  # the replay reports it
        return duration


def _varied_manifest(part: Any, factor: int) -> Any:
    """Return a copy of a workload's manifest in which its own duration and those of its templates are varied."""
    if isinstance(part, list):
        return [_varied_manifest(each, factor) for each in part]
    if not isinstance(part, Mapping):
        return part
    return {
        key: _varied(each, factor) if key == DURATION and isinstance(each, str) else _varied_manifest(each, factor)
        for key, each in part.items()
    }
