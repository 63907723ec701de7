"""Names the slips in a trace that leave jobs without a node: a missing group, or a missing duration."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from gangsched.documents.columns import counted, listed
from gangsched.documents.errors import printable
from gangsched.host.jobs.owners import belongs_to_node
from gangsched.replay.playing.ledger import PodRecord
from gangsched.replay.playing.player import ReplayResult
from gangsched.replay.results.records import Records
from gangsched.replay.results.unplaced import missing_group
from gangsched.traces.history.owners import is_service
from gangsched_framework.durations import DURATION


def slips(result: ReplayResult) -> Iterator[str]:
    """Yield a warning for each kind of slip. A replay that leaves events out gets none, since those may mend it."""
    if result.has_later_arrivals or result.has_unplayed_events:
        return
    waiting = [record for record in result.ledger.all_pods() if record.bound is None and not record.unneeded]
    yield from _missing_groups(result, waiting)
    if waiting and not result.work_left:
        yield from _endless_pods(result, waiting)


def slips_of_jobs(records: Records) -> Iterator[str]:
    """Like ``slips``, for the job-level path, on which a job's pods start and end together and no group is missing."""
    if records.has_later_arrivals or all(job.placed is not None for job in records.jobs):
        return
    running = [job for job in records.jobs if job.placed is not None and job.finished is None]
    if running and all(job.duration is None for job in running):
        first = next(run.pod for run in records.pods.runs() if run.job is running[0])
        yield _endless_warning(sum(job.pods for job in running), first, is_table=True)


def _missing_groups(result: ReplayResult, waiting: Sequence[PodRecord]) -> Iterator[str]:
    missing = [name for record in waiting if (name := missing_group(result, record))]
    if missing:
        pods = counted(len(missing), "[pod was|pods were] never placed, because [its|their] group or a parent of it")
        yield f"{pods} is missing; add {listed(dict.fromkeys(missing))} to the trace, or correct the name"


def _endless_pods(result: ReplayResult, waiting: Sequence[PodRecord]) -> Iterator[str]:
    """Warn of the pods without a duration that have held their nodes while a pod of another job was ``waiting``.

    A DaemonSet's pod is meant to run for ever, and so is a recorded service.
    """
    ledger, progress = result.ledger, result.evictions.engine.api_server.progress
    last_wait = max(result.end if record.gone is None else record.gone for record in waiting)
    endless = [
        record
        for record in ledger.pods.values()
        if record.running and (record.bound or 0) <= last_wait and progress.work_of(record.pod.key) is None
        if not (belongs_to_node(record.pod) or (result.header.recorded and is_service(record.pod)))
    ]
    jobs = {(record.gang and ledger.job_of(record.gang)) or record for record in (*endless, *waiting)}
    if endless and len(jobs) > 1:  # the spare pods of a single job would not run after its end either
        is_table = result.header.format != "native" and not result.header.recorded
        yield _endless_warning(len(endless), endless[0].pod.key, is_table=is_table)


def _endless_warning(count: int, first: str, *, is_table: bool) -> str:
    pods = counted(count, "[pod has|pods have] no duration and [runs|run] for ever")
    fix = "its job a duration" if is_table else f"it the annotation {DURATION}"
    return f"{pods}, while others were never placed; the first is {printable(first)}. If it should end, give {fix}"
