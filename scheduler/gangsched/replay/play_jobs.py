"""Plays a table or the jobs of an event trace on the job-level path, and makes the ``Replay``."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import partial
from typing import TYPE_CHECKING

from attrs import evolve

from gangsched.api import Engine
from gangsched.manifests.reading.context import SkippedWorkload
from gangsched.notes import as_warning
from gangsched.replay.job_level.allow_list import is_ranked
from gangsched.replay.job_level.jobs import arrivals_of_table
from gangsched.replay.job_level.player import JobPlayer, MakeArrivals
from gangsched.replay.notes import Notes
from gangsched.replay.options import ReplayOptions, nanoseconds
from gangsched.replay.playing.decision_log import OutcomeLog
from gangsched.replay.prepare import InitialCluster, fate_of, measures_shares, until_of
from gangsched.replay.results.impossible_jobs import impossible_jobs
from gangsched.replay.results.replay import Replay
from gangsched.replay.results.share_deadlock import share_deadlock
from gangsched.replay.results.slips import slips_of_jobs
from gangsched.replay.results.summary import summarise_records
from gangsched.traces.complaints import Complaints
from gangsched.traces.tables.trace import TableTrace

if TYPE_CHECKING:
    from gangsched.replay.job_level.events.reader import TraceJobs

# What only some replays need is imported on use, so that the others start sooner.


def play_table(
    options: ReplayOptions,
    engine: Engine,
    table: TableTrace,
    cluster: InitialCluster,
    complaints: Complaints,
    log: OutcomeLog | None,
) -> Replay:
    cluster.fleet.match(cluster.possible)
    for node in cluster.possible:  # no node passes the API server
        engine.api_server.nodes.warn_of_lost_node(node.name, node)
    for obj in cluster.present:
        engine.core.add(obj)
    arrivals = partial(arrivals_of_table, table, until_of(options))
    return _play_jobs(options, engine, arrivals, cluster, complaints, log, left_out=table.reader.left_out)


def play_trace_jobs(
    options: ReplayOptions,
    engine: Engine,
    jobs: TraceJobs,
    cluster: InitialCluster,
    complaints: Complaints,
    log: OutcomeLog | None,
    notes: Notes,
) -> Replay:
    from gangsched.replay.job_level.events.arrivals import arrivals_of_events

    for obj in (*cluster.present, *jobs.cluster):
        engine.api_server.put(obj)
    notes.read_all(engine.core.world.queues.values(), [obj for job in jobs.jobs for obj in job.objects])
    arrivals = partial(arrivals_of_events, jobs)
    return _play_jobs(options, engine, arrivals, cluster, complaints, log, skipped=jobs.skipped_workloads)


def _play_jobs(
    options: ReplayOptions,
    engine: Engine,
    arrivals: MakeArrivals,
    cluster: InitialCluster,
    complaints: Complaints,
    log: OutcomeLog | None,
    *,
    left_out: Mapping[str, int] | None = None,
    skipped: tuple[SkippedWorkload, ...] = (),
) -> Replay:
    measures = measures_shares(options, engine)
    new_player = _job_player(options, engine)
    player = new_player(engine, arrivals, until=until_of(options), shares=measures, causes=options.causes, log=log)
    records, shares = player.play(complaints, options.on_progress), None if player.queues is None else player.queues.log
    causes = None
    if options.causes:
        from gangsched.replay.results.causes.account import account_for

        causes = account_for(player.history(records))
    figures = summarise_records(records, shares, left_out)
    for text in (
        *share_deadlock(engine, records, player.standstill),
        *impossible_jobs(engine, records, player.standstill),
        *slips_of_jobs(records),
    ):
        complaints.tell(as_warning(text))
    cost = cluster.fleet.cost(records, fixed=engine.core.world.nodes.values())
    return Replay(evolve(figures, preemption=player.preemption(), causes=causes, cost=cost, skipped=skipped), shares)


def _job_player(options: ReplayOptions, engine: Engine) -> Callable[..., JobPlayer]:
    """Return the constructor of the player that suits the profile."""
    if not is_ranked(engine):
        return JobPlayer
    from gangsched.replay.job_level.ranked.jobs import Restarts
    from gangsched.replay.job_level.ranked.player import RankedPlayer

    restarts = Restarts(
        resumes=fate_of(options, engine) == "resume",
        restart_cost=nanoseconds(options.restart_cost, "restart_cost"),
        checkpoint=nanoseconds(options.checkpoint or 0, "checkpoint"),
    )
    return partial(RankedPlayer, restarts=restarts)
