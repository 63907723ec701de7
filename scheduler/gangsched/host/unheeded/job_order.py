"""Says which parts of a scheduler ignore a stated ``jobOrder``."""

from __future__ import annotations

from collections.abc import Iterator

from gangsched.config.model import SchedulerConfig
from gangsched_framework.framework import Framework
from gangsched_framework.ties import Ties
from gangsched_plugins import names

_SORTS_BY_ARRIVAL = (names.ARRIVAL_SORT, names.DURATION_SORT)


def ignored_by_profile(config: SchedulerConfig, profile: Framework, ties: Ties) -> Iterator[str]:
    """Yield a warning if the profile's waiting jobs, or its victims, break their ties by another rule."""
    sort = profile.profile.points["queueSort"][0].name
    does_not_order = f"jobOrder: {config.job_order} does not order the waiting jobs"
    if config.job_order == "name":
        if sort in _SORTS_BY_ARRIVAL:
            yield f"{does_not_order}, because {sort} breaks ties by arrival"
        elif config.retry == "on-release":
            yield f"{does_not_order}, because retry: on-release breaks ties by arrival"
    elif config.retry == "backoff":
        if profile.fair_order is not None:
            yield (
                f"{does_not_order}, because under retry: backoff a fair sort breaks ties by name, as Volcano does; "
                "use retry: on-release"
            )
        elif sort not in (names.PRIORITY_SORT, *_SORTS_BY_ARRIVAL) and not ties.follow_own_key:
            yield (
                f"jobOrder: arrival does not apply to {sort}; under retry: backoff, names decide between its equal "
                "keys, unless its sort_key ends with job.sequence"
            )
    if profile.reclaim is not None:
        yield f"jobOrder: {config.job_order} does not choose between Reclaim's victims, which have their own order"


def ignored_by_sessions(config: SchedulerConfig) -> Iterator[str]:
    if config.job_order == "arrival":
        yield "jobOrder: arrival does not apply to Volcano's sessions, which order the jobs of one second by name"


def ignored_by_kueue(config: SchedulerConfig) -> Iterator[str]:
    if config.job_order == "name":
        yield "jobOrder: name does not apply to Kueue, which admits the jobs of one instant in the order of arrival"
