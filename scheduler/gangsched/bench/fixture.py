"""Runs trials under pytest-benchmark, with a new engine for every round."""

from __future__ import annotations

import os
import warnings
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack
from statistics import median
from typing import Any

from gangsched.api import Engine, Source
from gangsched.bench.case import Case
from gangsched.bench.cases import find
from gangsched.bench.measure import measure_plugins
from gangsched.bench.outcome import Outcome, Trial
from gangsched.bench.phases import Phase, PhasedTrial
from gangsched.bench.plugin_times import PluginTimer
from gangsched.bench.tiers import document_of
from gangsched.bench.workload import Workload
from gangsched.gc_tuning import calm_collector
from gangsched.host.sources import flat
from gangsched.manifests import Decoder, read_files
from gangsched_framework.errors import GangschedError, GangschedWarning
from gangsched_framework.objects import ClusterObject, Pod

LEAST_OVERRUN = 2
"""The time of a stopped round is multiplied by at least this, so it is slower than any finished round.

An estimate from the round's progress alone could be too low, because the remaining pods may be the costly ones.
"""


def benchmark_engine(
    benchmark: Any,
    *sources: Source,
    case: str | None = None,
    rounds: int = 5,
    limit: float = 10.0,
    by_plugin: bool = False,
    **options: Any,
) -> Outcome:
    """Time the pending pods of ``sources``, or of a built-in ``case``, on ``Engine(**options)``."""
    if bool(sources) == (case is not None):
        raise GangschedError("gangsched_benchmark takes either manifests or case=, such as case='Churn'")
    if case is None:
        phases = _phases_of_sources(sources, Engine(**options).decoder)
    else:
        workload = _workload(case)
        if workload.tiers:
            options.setdefault("config", document_of(workload.tiers))
        cluster = (*workload.nodes, *workload.queues, *workload.owners, *workload.groups, *workload.before)
        phases = [Phase(cluster, until="attempted")]
        phases += [Phase(step.add, step.delete, until="settled", timed=True) for step in workload.steps]
    measured = frozenset(obj.key for phase in phases[1:] for obj in phase.add if isinstance(obj, Pod))

    def new_trial(timer: PluginTimer | None = None) -> PhasedTrial:
        engine = Engine(**options) if timer is None else timer.engine(**options)
        if timer is not None and engine.config.volcano is not None:
            warnings.warn("by_plugin=True does not measure Volcano's session plugins.", GangschedWarning, stacklevel=5)
        return PhasedTrial(engine, phases, measured, timer)

    outcome = benchmark_trials(benchmark, new_trial, rounds, limit)
    if by_plugin:
        _store_times_by_plugin(benchmark, new_trial, limit)
    return outcome


def _store_times_by_plugin(benchmark: Any, new_trial: Callable[..., Trial], limit: float) -> None:
    rows, complete = measure_plugins(new_trial, limit)
    benchmark.extra_info["plugins"] = [row.document() for row in rows]
    if not complete:
        warnings.warn(
            f"The round that times each plugin reached the limit of {limit:g} s, so its times cover only its first "
            "pods. Raise limit= before you compare them.",
            GangschedWarning,
            stacklevel=3,
        )


def benchmark_trials(benchmark: Any, new_trial: Callable[[], Trial], rounds: int, limit: float) -> Outcome:
    """Put the figures per pod into ``benchmark.extra_info``, and return the last round's outcome."""
    outcomes: list[Outcome] = []
    with ExitStack() as collector:

        def setup() -> tuple[tuple[Trial], dict[str, Any]]:
            collector.close()
            trial = new_trial()
            collector.enter_context(calm_collector(collect=True))
            return (trial,), {}

        benchmark.pedantic(lambda trial: outcomes.append(trial.run(limit)), setup=setup, rounds=rounds)
    if not all(outcome.complete for outcome in outcomes):
        _count_stopped_rounds_in_full(benchmark, outcomes, limit)
    benchmark.extra_info.update(
        pods=min(outcome.pods for outcome in outcomes),
        complete=all(outcome.complete for outcome in outcomes),
        us_per_pod=median(outcome.seconds for outcome in outcomes) * 1e6,
        cpu_us_per_pod=median(outcome.cpu_seconds for outcome in outcomes) * 1e6,
    )
    return outcomes[-1]


def _count_stopped_rounds_in_full(benchmark: Any, outcomes: Sequence[Outcome], limit: float) -> None:
    """Replace the time of each stopped round with an estimate. pytest-benchmark measured only up to the limit."""
    if benchmark.stats is not None:  # None under --benchmark-disable
        times = benchmark.stats.stats.data
        for index, outcome in enumerate(outcomes[: len(times)]):  # --benchmark-cprofile adds an untimed round
            if not outcome.complete:
                times[index] *= max(1 / outcome.progress, LEAST_OVERRUN)
    stopped = sum(not outcome.complete for outcome in outcomes)
    warnings.warn(
        f"{stopped} of {len(outcomes)} rounds reached the limit of {limit:g} s. They were stopped early, so their "
        "times are extrapolated, and never set below twice the limit. Raise limit= to measure them in full.",
        GangschedWarning,
        stacklevel=4,
    )


def _workload(name: str) -> Workload:
    case, *others = find([name])
    if others or not isinstance(case, Case):
        raise GangschedError(
            f"case: {name} must name one scheduling case; see gangsched bench --list for the names of the cases"
        )
    return case.build(case.sizes)


def _phases_of_sources(sources: Sequence[Source], decoder: Decoder) -> list[Phase]:
    sources = flat(sources)
    files = [os.fspath(source) for source in sources if isinstance(source, str | os.PathLike)]
    objects: list[ClusterObject] = list(read_files(files, decoder=decoder).objects) if files else []
    for source in sources:
        if isinstance(source, Mapping):
            objects += decoder.decode(source)
        elif isinstance(source, ClusterObject):
            objects.append(source)
        elif not isinstance(source, str | os.PathLike):
            allowed = "file names, manifests as dicts, and framework objects (of a builder: its .obj())"
            raise GangschedError(f"gangsched_benchmark: found a {type(source).__name__}, but expected {allowed}")
    cluster: list[ClusterObject] = []
    pending: list[ClusterObject] = []
    for obj in objects:
        (pending if isinstance(obj, Pod) and not obj.node_name else cluster).append(obj)
    return [Phase(cluster), Phase(pending, until="settled", timed=True)]
