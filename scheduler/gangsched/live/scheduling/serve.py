"""The main loop of ``gangsched schedule``.

Each term as leader has a new engine and starts from a new list. So a restart, a lost Lease and a plugin's exception
are all repaired in one way, and the server holds the only state.
"""

from __future__ import annotations

import threading
import time
from contextlib import ExitStack, closing
from functools import partial

from attrs import evolve

from gangsched.live.client.api import ApiError, Client
from gangsched.live.client.clock import Clock
from gangsched.live.client.inbox import Inbox
from gangsched.live.client.informer import Informer
from gangsched.live.client.pacing import RateLimit, backoff
from gangsched.live.client.resources import SCHEDULED, with_custom_kinds
from gangsched.live.client.version import server_version
from gangsched.live.scheduling.host import LiveHost
from gangsched.live.scheduling.lease import Lease
from gangsched.live.scheduling.setup import Setup
from gangsched.live.scheduling.writer import Writer
from gangsched.notes import as_warning
from gangsched.redaction.plugin_arguments import without_secret_arguments
from gangsched_framework.errors import PluginError

_DRAIN_SECONDS = 10
_RETRIES_AT_START = 2
_CATCH_UP_SECONDS = 3
"""New watches that need longer than this to catch up are reported as broken."""
_GATHER_SECONDS = 0.01
"""While writes are under way, the main thread takes their answers in batches. Waking for each one is costly."""
_LONGEST_PAUSE = 60
"""Seconds after which a leader with a stale view gives up the Lease, since another copy may see the cluster."""
_DECIDING = ("Namespace", "PriorityClass", "Queue", "PodGroup", "CompositePodGroup")
"""A stale watch of one of these kinds, or of a required resource, pauses scheduling.

The other kinds affect only scores, or pods with claims.
"""
_PRIORITIES = ("PriorityClass", "PodGroup", "CompositePodGroup")
"""Without these kinds, the members of an important gang can look like plain pods of priority 0."""


def serve(client: Client, setup: Setup, lease: Lease | None, limit: RateLimit, stop: threading.Event) -> None:
    """Schedule until ``stop``. Without a Lease it is a dry run. An ApiError is raised only at the start."""
    needed = ["Node", "Pod", *(["PodDisruptionBudget"] if setup.allow_preemption else [])]
    built_in = [evolve(resource, required=resource.kind in needed) for resource in SCHEDULED]
    resources = with_custom_kinds(built_in, setup.custom_kinds, required=True)
    started, failures, client.tell = False, 0, setup.tell
    setup.metrics.leader.labels(setup.name).set(0)
    setup.health.seconds_out_of_reach = client.seconds_out_of_reach
    while not stop.is_set():
        began = time.monotonic()
        try:
            if lease is not None and not lease.acquire():
                started = True
                _stand_by(lease, stop, setup)
                continue
            _lead(client, setup, Informer(client, resources, setup.tell), lease, limit, stop)
            started = True
        except (ApiError, PluginError) as error:
            if not isinstance(error, ApiError):
                started = True
            elif not started and not (error.code and error.transient and failures < _RETRIES_AT_START):
                raise
            setup.tell(as_warning(f"the scheduler is starting again after: {without_secret_arguments(str(error))}"))
        failures = 1 if started and time.monotonic() - began > 60 else failures + 1
        setup.health.report("starting again")
        stop.wait(backoff(failures + 2, 8))


def _stand_by(lease: Lease, stop: threading.Event, setup: Setup) -> None:
    setup.tell(f"standing by: {lease.holder or 'another copy'} holds the Lease")
    setup.health.report()  # a standby is ready, or a rolling update would never replace the leader
    while not stop.wait(min(lease.retry_period, 60)) and not lease.acquire():
        setup.health.report()


def _lead(
    client: Client, setup: Setup, informer: Informer, lease: Lease | None, limit: RateLimit, stop: threading.Event
) -> None:
    def paused() -> list[str]:
        return [str(each) for each in informer.stale() if each.required or each.kind in _DECIDING]

    inbox, ended = Inbox(), threading.Event()
    with ExitStack() as stack:  # unwinds in reverse: the Lease is released after the last write has returned
        if lease is not None:
            stack.callback(lease.release)
            stack.callback(inbox.spawn(partial(lease.keep, ended)).join)
            stack.callback(ended.set)
            stack.enter_context(setup.metrics.leader.labels(setup.name).track_inprogress())
        stack.callback(setup.metrics.end_term)
        writer = Writer(client, inbox, lambda: lease is None or lease.held(), limit, paused, dry_run=lease is None)
        stack.enter_context(closing(writer)).start()
        setup.unknown_versions = informer.unknown_versions
        setup.server_version = server_version(client)
        host = LiveHost(setup, writer, Clock(), informer.stale)
        host.load(informer.listed(_PRIORITIES if setup.allow_preemption else ()))
        stack.enter_context(closing(informer)).start(inbox, host.apply)
        deadline = time.monotonic() + _CATCH_UP_SECONDS
        while informer.stale() and time.monotonic() < deadline and not stop.is_set():
            inbox.run(0.1)
        setup.tell(f"following the rules of kube-scheduler {host.emulated_version}")
        setup.tell(f"{client.name}: scheduling pods with schedulerName {setup.name}{'' if lease else ' (dry run)'}")
        paused_since = None
        while not stop.is_set():
            if writer.stopped:
                setup.tell(
                    as_warning(
                        "the Lease could not be renewed; this replica writes nothing to the cluster until it holds "
                        "the Lease again"
                    )
                )
                return
            stale = ", ".join(paused())
            if stale and paused_since is None:
                paused_since = time.monotonic()
                setup.tell(f"scheduling pauses until these watches have caught up: {stale}")
            elif not stale and paused_since is not None:
                paused_since = None
                setup.tell("scheduling resumes")
            elif paused_since is not None and time.monotonic() > paused_since + _LONGEST_PAUSE:
                setup.tell(as_warning(f"the scheduler is starting again, because these watches stay broken: {stale}"))
                return
            setup.health.report(stale and f"these watches are broken: {stale}")
            setup.metrics.stale_watches.set(len(informer.stale()))
            busy = host.schedule()
            if not busy and writer.unanswered.total():
                time.sleep(_GATHER_SECONDS)
            inbox.run(0 if busy else 0.1)
        deadline = time.monotonic() + _DRAIN_SECONDS  # so that an orderly stop leaves no gang half bound
        while host.finish_writes() and not writer.stopped and time.monotonic() < deadline:
            inbox.run(0.1)
