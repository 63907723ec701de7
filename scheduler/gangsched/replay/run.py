"""``replay_trace``: one call from a trace to its summary and tables. ``gangsched replay`` calls it too."""

from __future__ import annotations

import os
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, closing
from datetime import timedelta
from functools import cached_property, partial
from pathlib import Path
from typing import Any, get_args

from attrs import evolve

from gangsched.api import Engine, plugin_registry
from gangsched.config import FeatureGates, SchedulerConfig, describe, load_config
from gangsched.config.plugin_loading import PluginSource, plugin_sources
from gangsched.documents.errors import found, not_one_of
from gangsched.manifests import Decoder, InputError
from gangsched.manifests.context import OperatorGangs
from gangsched.manifests.sources import manifests_in
from gangsched.replay import result_tables as tables
from gangsched.replay.decision_log import OutcomeLog
from gangsched.replay.evictions import Fate
from gangsched.replay.folder import CsvTable, RunFolder
from gangsched.replay.notes import Notes
from gangsched.replay.player import Player
from gangsched.replay.recorded import for_engine
from gangsched.replay.share_series import HEADER, ShareSeries, csv_row
from gangsched.replay.summary import ReplaySummary, summarise
from gangsched.replay.text import replay_text
from gangsched.traces.complaints import Complaints
from gangsched.traces.events import EventSource, TraceHeader
from gangsched.traces.formats import open_trace
from gangsched.traces.nodes import Present, named_nodes, nodes_from_rows, read_queues, with_shared_gpus
from gangsched.traces.reading import sha256_of
from gangsched.traces.tables.trace import TableTrace
from gangsched.traces.tables.variation import Variation
from gangsched.traces.times import parse_seconds, parse_span
from gangsched_framework.errors import ConfigurationError, on_one_line
from gangsched_framework.objects import Node, Queue
from gangsched_framework.volcano.tiers import VOLCANO

File = str | os.PathLike[str]
Config = File | Mapping[str, Any] | Sequence[File | Mapping[str, Any]] | SchedulerConfig | None
Time = float | str | timedelta


class Replay:
    """A finished replay. Each table is a list of dicts for ``pandas.DataFrame``, built when it is first used."""

    def __init__(self, figures: ReplaySummary, series: ShareSeries | None) -> None:
        self.figures = figures
        self._samples = [] if series is None else list(series.rows())  # the series itself cannot be pickled

    @cached_property
    def summary(self) -> dict[str, Any]:
        """What ``gangsched replay -o json`` prints, without the bindings."""
        return self.figures.document()

    @cached_property
    def jobs(self) -> list[tables.Row]:
        """One row per gang or plain pod."""
        return list(tables.job_rows(self.figures))

    @cached_property
    def pods(self) -> list[tables.Row]:
        """One row per run of a pod; joins ``jobs`` on ``job`` and ``queues`` on ``queue``."""
        queues = {job["job"]: job["queue"] for job in self.jobs}
        return [row | {"queue": queues.get(row["job"], row["queue"])} for row in tables.pod_rows(self.figures)]

    @cached_property
    def queues(self) -> list[tables.Row]:
        """One row per queue; joins ``jobs`` on ``queue``."""
        return list(tables.queue_rows(self.figures, self.jobs))

    @cached_property
    def shares(self) -> list[tables.Row]:
        """What each queue held and deserved over time. Empty unless the policy shares fairly or queues were given."""
        rows = (zip(HEADER, csv_row(sample), strict=True) for sample in self._samples)
        return [{name: None if value == "" else value for name, value in row} for row in rows]

    @property
    def bindings(self) -> dict[str, str]:
        """The node of every pod that was ever bound."""
        return self.figures.result.bindings

    def __repr__(self) -> str:
        return replay_text(self.figures)


def replay_trace(
    trace: File | Iterable[Any] | None,
    nodes: File | Iterable[Any] | None = None,
    *,
    policy: str | None = None,
    retry: str | None = None,
    config: Config = None,
    plugins: Iterable[PluginSource] = (),
    queues: File | Iterable[Queue | Mapping[str, Any]] | None = None,
    format: str | None = None,  # noqa: A002
    columns: str | Mapping[str, str] | None = None,
    pod_per_gpu: bool = False,
    operator_gangs: OperatorGangs = "auto",
    load: float = 1,
    seed: int | None = None,
    lenient: bool = False,
    until: Time | None = None,
    evicted: Fate = "restart",
    grace: Time = 0,
    check: bool = False,
    out: File | None = None,
    quiet: bool = False,
    on_start: Callable[[Engine], None] | None = None,
    on_instant: Callable[[Player], None] | None = None,
    **engine_options: Any,
) -> Replay:
    """Replay ``trace``, a path, a DataFrame or rows, on a virtual clock.

    ``policy``, ``retry``, ``plugins``, ``feature_gates`` and the other arguments of ``Engine`` go to the engine. The
    rest are the options of ``gangsched replay`` (docs/replay.md); times are seconds, timedeltas or like ``"1d12h"``.
    ``quiet`` drops the lines on stderr that say how the trace was read. ``on_start`` gets the engine before the first
    event, ``on_instant`` the player after each instant. Raises GangschedError.
    """
    for name, word, words in (("evicted", evicted, Fate), ("operator_gangs", operator_gangs, OperatorGangs)):
        if word not in get_args(words):
            raise not_one_of(word, get_args(words), name)
    end, grace_period = None if until is None else nanoseconds(until, "until"), nanoseconds(grace, "grace")
    path, known = _path(trace), None if format == "auto" else format
    complaints = Complaints("<rows>" if path is None else path, lenient, tell=(lambda _: None) if quiet else _tell)
    rows = None if path is not None else () if trace is None else trace
    source = open_trace(complaints, known, pod_per_gpu=pod_per_gpu, columns=columns, rows=rows)
    source.decoder.context.operator_gangs = operator_gangs
    _vary(source, Variation(load, seed))
    engine_options |= {"policy": policy, "retry": retry, "plugins": plugin_sources(plugins)}
    engine = _engine(config, source.header, complaints, engine_options)
    present = _cluster(source, engine, nodes, queues, policy, complaints.tell)
    if on_start is not None:
        on_start(engine)
    series = ShareSeries(engine) if queues is not None or engine.shares_fairly else None
    with ExitStack() as stack:
        folder = None if out is None else stack.enter_context(closing(RunFolder(out)))
        log = None if folder is None else OutcomeLog(folder.decisions)
        watch, declare = _each(on_instant, series), series is not None and isinstance(source, TableTrace)
        player = Player(engine, source.header, complaints, check, end, log, watch, evicted, grace_period, declare)
        replay = Replay(_play(player, source, present, policy, series), series)
        if folder is not None:
            configs = [*map(_path, config)] if isinstance(config, list | tuple) else _path(config)
            files = {"trace": complaints.path, "nodes": _path(nodes), "queues": _path(queues), "config": configs}
            options = {**files, "format": known, "columns": columns, "pod_per_gpu": pod_per_gpu}
            _publish(folder, replay, engine, source, options | _recorded(player, engine_options))
    return replay


def nanoseconds(time: Time, name: str) -> int:
    """Seconds, a timedelta or a duration such as ``1d12h``. Raises InputError about the argument ``name``."""
    text = str(time.total_seconds() if isinstance(time, timedelta) else time)
    try:
        return parse_span(text) if text[-1:].isalpha() else parse_seconds(text)
    except ValueError as problem:
        raise found(repr(time), f"seconds or a duration such as 1d12h ({problem})", name) from None


def _play(
    player: Player, source: EventSource, present: list[Node | Queue], policy: str | None, series: ShareSeries | None
) -> ReplaySummary:
    notes = Notes(player.engine, source.decoder, present)
    notes.watch_retries(player.complaints.tell)
    result = player.play(notes.watching(for_engine(source, player.engine, policy)), present)
    for line in notes.lines():
        player.complaints.tell(line)
    figures = summarise(result, series, source.reader.left_out if isinstance(source, TableTrace) else {})
    return evolve(figures, skipped=tuple(source.decoder.context.skipped_workloads.values()))


def _vary(source: EventSource, variation: Variation) -> None:
    if isinstance(source, TableTrace):
        source.variation = variation
    elif variation != Variation():
        raise InputError(
            "applies to job tables only; leave it out for a native trace", "load" if variation.seed is None else "seed"
        )


def _engine(config: Config, header: TraceHeader, complaints: Complaints, options: dict[str, Any]) -> Engine:
    """The engine that the trace's header asks for; the caller's configuration and gates override the header's."""
    asked = options.get("feature_gates") or {}
    text, gates = _as_flag(asked), config.gates if isinstance(config, SchedulerConfig) else FeatureGates.BASE
    FeatureGates.parse(text, start=gates)  # what is wrong by itself is no fault of the trace
    try:
        gates = FeatureGates.parse(text, start=FeatureGates(header.feature_gates, start=gates))
        if config is None and header.config is not None:
            config = load_config(header.config, gates, plugin_registry(options["plugins"]))
    except ConfigurationError as problem:
        raise complaints.at(1, InputError(str(problem))) from None
    return Engine(config, **{"idle": True, **options, "feature_gates": gates})


def _cluster(
    source: EventSource, engine: Engine, nodes: Any, queues: Any, policy: str | None, tell: Callable[[str], None]
) -> list[Node | Queue]:
    """The queues and nodes that are there at time 0."""
    decoder = source.decoder
    decoder.heed_gates(engine.gates)
    cluster = _nodes(nodes, decoder, tell)
    if isinstance(source, TableTrace):
        cluster = source.default_nodes() if nodes is None else cluster
        kube = engine.config.volcano is None or policy not in (None, VOLCANO)
        source.run_on(cluster, engine.core.frameworks if kube else [VOLCANO])
        framework = engine.core.frameworks[source.scheduler] if kube else None
        if framework is not None and any(getattr(each, "shares_gpus", False) for each in framework.filter_plugins):
            source.shares_gpus, cluster = True, list(map(with_shared_gpus, cluster))
    return [*_objects(Queue, queues, read_queues, decoder), *cluster]


def _nodes(given: Any, decoder: Decoder, tell: Callable[[str], None]) -> list[Node]:
    if isinstance(given, Iterator):
        given = list(given)
    first = given[0] if isinstance(given, list | tuple) and given else given
    if isinstance(first, Mapping):
        is_table = first.keys().isdisjoint(("apiVersion", "metadata", "items"))
    else:
        is_table = hasattr(given, "itertuples") or (isinstance(first, list | tuple) and bool(first))
    return nodes_from_rows(given, tell) if is_table else _objects(Node, given, partial(named_nodes, tell=tell), decoder)


def _objects(
    kind: type[Present], given: Any, read: Callable[[str, Decoder], list[Present]], decoder: Decoder
) -> list[Present]:
    if given is None:
        return []
    if (path := _path(given)) is not None:
        return read(path, decoder)
    objects: list[Present] = []
    for item in given if isinstance(given, Iterable) and not isinstance(given, Mapping) else [given]:
        for obj in decoder.decode(item) if isinstance(item, Mapping) else [item]:
            if not isinstance(obj, kind):
                allowed = f"a path, manifests or {kind.__name__} objects" + (', or "80x8gpu"' if kind is Node else "")
                raise found(f"a {type(obj).__name__}", allowed, f"{kind.__name__.lower()}s")
            objects.append(obj)
    return objects


def _each(*watchers: Callable[[Player], None] | None) -> Callable[[Player], None]:
    def watch(player: Player) -> None:
        for watcher in watchers:
            if watcher is not None:
                watcher(player)

    return watch


def _tell(line: str) -> None:
    print(on_one_line(line), file=sys.stderr)


# --- the run folder ---------------------------------------------------------------------------------------------------


def _publish(folder: RunFolder, replay: Replay, engine: Engine, source: EventSource, options: dict[str, Any]) -> None:
    from importlib.metadata import version  # slow to import, and only a run folder needs it

    configs = options["config"] if isinstance(options["config"], list) else [options["config"]]
    named = [*configs, options["nodes"], options["queues"]]
    named += [plugin.rpartition(":")[0] or plugin for plugin in options["plugins"]]
    files = [file for name in named if name for file in _files(name)]
    inputs = {options["trace"]: source.sha256(), **{file: sha256_of(file) for file in files}}
    variation = source.variation if isinstance(source, TableTrace) else Variation()
    run = {
        "gangsched": version("gangsched"),
        "inputs": [{"path": path, "sha256": digest} for path, digest in inputs.items()],
        "seed": variation.seed,
        "options": {**options, "load": variation.load, "operator_gangs": source.decoder.context.operator_gangs},
    }
    csvs: dict[str, CsvTable] = {
        "pods.csv": (tables.POD_COLUMNS, tables.pod_rows(replay.figures)),
        "groups.csv": (tables.GROUP_COLUMNS, tables.group_rows(replay.figures)),
    }
    if replay.figures.queues is not None:
        csvs["queues.csv"] = (HEADER, replay.shares)
    config = describe(engine.config, engine.registry).as_dict()
    folder.publish({"config.json": config, "summary.json": replay.summary, "run.json": run}, csvs)


def _recorded(player: Player, engine_options: Mapping[str, Any]) -> dict[str, Any]:
    """The options of the player and the engine, for run.json."""
    plugins = engine_options["plugins"]
    return {
        "until_nanoseconds": player.until,
        "lenient": player.complaints.lenient,
        "evicted": player.evicted,
        "grace_nanoseconds": player.grace,
        **{name: _as_flag(engine_options.get(name) or "") for name in ("feature_gates", "group_scheduling")},
        **{name: engine_options.get(name) for name in ("policy", "retry")},
        "plugins": [_path(plugin) or getattr(plugin, "__name__", type(plugin).__name__) for plugin in plugins],
    }


def _as_flag(value: str | Mapping[str, object]) -> str:
    if isinstance(value, str):
        return value
    return ",".join(f"{name}={str(each).lower() if isinstance(each, bool) else each}" for name, each in value.items())


def _path(given: object) -> str | None:
    return os.fspath(given) if isinstance(given, str | os.PathLike) else None


def _files(name: str) -> list[str]:
    """The files behind an option: none where it does not name a file, but nodes of a shape."""
    return manifests_in(name) if Path(name).is_dir() else [name] if Path(name).is_file() else []
