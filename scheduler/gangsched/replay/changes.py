"""Checks the changes of ``at`` before a replay starts, and turns them into the player's stops."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from itertools import groupby
from typing import Any

from gangsched.api import Engine, Source
from gangsched.documents.columns import duration
from gangsched.documents.errors import found, printable
from gangsched.host.server.sources import deleted_by_watch
from gangsched.manifests.kueue.store import is_of_kueue
from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.sources import is_pipe
from gangsched.notes import Tell, as_warning
from gangsched.replay.options import ReplayOptions, nanoseconds, timed_changes
from gangsched.replay.playing.player import Stop
from gangsched.replay.queues import ONLY_UNDER_KUEUE
from gangsched.replay.results.records import Records
from gangsched.replay.studies import with_hostname
from gangsched.traces.cluster.nodes import with_shared_gpus
from gangsched.traces.events import EventSource
from gangsched.traces.plain_manifests import is_about_a_class
from gangsched.traces.tables.trace import TableTrace
from gangsched_framework.errors import GangschedError, InputError
from gangsched_framework.objects import ClusterObject, Node, Pool
from gangsched_framework.speeds import models_of


class Changes:
    """The changes of one replay. The constructor reads every file and manifest, and raises GangschedError."""

    def __init__(self, options: ReplayOptions, source: EventSource, engine: Engine, tell: Tell) -> None:
        self._source, self._tell = source, tell
        self._last_change: int | None = None
        self.stops: list[Stop] = []
        self.machines: list[Node | Pool] = []
        """The nodes and pools that the changes apply, except those of functions."""
        until = None if options.until is None else nanoseconds(options.until, "until")
        for text, changes in timed_changes(options.at).items():
            stops = list(self._stops_at(text, changes, engine))
            if until is None or nanoseconds(text, "at") <= until:
                self.stops += stops
            else:
                tell(as_warning(f"--at {text} is after --until, so the replay ends before that change"))

    def nodes_beside(self, known: Sequence[Node]) -> list[Node]:
        """Return the nodes that the changes add to the ``known`` ones."""
        nodes = {each.name: each for each in self.machines if isinstance(each, Node)}
        names = {node.name for node in known} if nodes else ()
        return [node for name, node in nodes.items() if name not in names]

    def _stops_at(self, text: str, changes: Sequence[Any], engine: Engine) -> Iterator[Stop]:
        """A stop for each function, and one for each run of objects, which are applied together."""
        time = nanoseconds(text, "at")
        for are_functions, alike in groupby(changes, callable):
            if are_functions:
                yield from (Stop(time, partial(self._call, text, function), may_only_look=True) for function in alike)
            else:
                sources = list(alike)
                self.machines += (obj for obj in _read(text, sources, engine) if isinstance(obj, Node | Pool))
                yield Stop(time, partial(self._apply, text, sources))

    def _apply(self, text: str, sources: Sequence[Source], engine: Engine) -> None:
        def is_left_out(manifest: Raw) -> bool:
            """As in a trace, Kueue's objects must not start Kueue under another policy."""
            if is_skipped := not engine.config.queues_in_kueue and is_of_kueue(manifest):
                self._tell(as_warning(f"--at {text} skips Kueue's objects: {ONLY_UNDER_KUEUE}"))
            return is_skipped

        with engine.decoder.leaving_out(is_left_out):
            engine.apply(sources)
        self._last_change = engine.now
        self._complete_nodes(engine)

    def _call(self, text: str, function: Callable[[Engine], object], engine: Engine) -> None:
        """Call a user's function. Raises GangschedError if the replay could not follow what the function has done."""
        now, core, requests = engine.now, engine.core, engine.api_server.requests
        function(engine)
        if engine.core is not core or engine.now != now:
            act = "moved the clock of" if engine.core is core else "reconfigured"
            raise GangschedError(
                f"at {text}: the function has {act} the replay's engine; only change its objects, since the replay "
                "runs the cycles that follow, and use engine.fork() for anything else"
            )
        if engine.api_server.requests != requests:
            self._last_change = now
            self._complete_nodes(engine)
            self._warn_of_new_models(engine)

    def _warn_of_new_models(self, engine: Engine) -> None:
        """``--speed`` matches its models before the replay begins, so ``A100`` misses a new ``A100-SXM``."""
        if not (speeds := engine.core.speeds):
            return
        known = {model for node in speeds.nodes for model in models_of(node)}
        known.update(model for rule in speeds.rules for model in rule.models)
        for node in engine.core.world.nodes.values():
            if known.isdisjoint(models := models_of(node)):
                self._tell(
                    as_warning(
                        f"--speed: a function has added a node of the new model {printable(models[0])}, which gets no "
                        "model's speed; give the model's full name, or give the node to at as an object"
                    )
                )

    def _complete_nodes(self, engine: Engine) -> None:
        """Give new nodes what a replay of a job table adds to the nodes of ``--nodes``, since its jobs need that."""
        table = self._source
        if not isinstance(table, TableTrace):
            return
        for node in list(engine.core.world.nodes.values()):
            complete = with_shared_gpus(node) if table.shares_gpus else node
            complete = complete if table.kueue_requests is None else with_hostname(complete)
            if (complete.labels, complete.allocatable) != (node.labels, node.allocatable):
                engine.apply(complete)

    def warnings(self, records: Records, left: Sequence[Stop]) -> Iterator[str]:
        """Yield warnings about changes that came too late. ``left`` has the stops that the replay did not reach."""
        if left:
            yield f"--at: the replay gave up before {duration(left[0].time)}, so it made no change from then on"
        ends = (job.end for job in records.whole_jobs)
        if self._last_change == records.end > 0 and all(end and end.time < records.end for end in ends):
            yield (
                f"--at: the change at {duration(records.end)} comes after the last job has ended. It only "
                "makes the replay longer, which lowers the utilisation"
            )


def _read(text: str, sources: Sequence[Source], engine: Engine, *, strict: bool = True) -> list[ClusterObject]:
    """Return the objects of one change. Another engine reads them, so that the replay's does not learn of them yet."""
    for path in filter(is_pipe, sources):
        raise found(f"the pipe {printable(str(path))}", "a file, because the replay reads it twice", "--at")
    reader = Engine(feature_gates=engine.gates, on_warning=lambda _text: None)
    context = reader.decoder.context
    context.kinds, context.strict = engine.decoder.context.kinds, strict
    context.operator_gangs = engine.decoder.context.operator_gangs
    try:
        with reader.api_server.planning():
            objects = reader.api_server.read(f"at {text}", [deleted_by_watch(each) or each for each in sources])
    except InputError as problem:
        if strict and is_about_a_class(problem):  # the trace may add that class before the change applies
            return _read(text, sources, engine, strict=False)
        if not any(isinstance(each, str | os.PathLike) for each in sources):
            problem.where = f"at {text}"
        raise
    if (kind := "KubeSchedulerConfiguration") in reader.decoder.skipped:
        raise found(f"a {kind}", "objects of the cluster; a replay keeps the configuration of --config", f"--at {text}")
    return objects
