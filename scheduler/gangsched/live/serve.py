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

from gangsched.live.client import ApiError, Client, Tell
from gangsched.live.clock import Clock
from gangsched.live.host import LiveHost, Setup
from gangsched.live.inbox import Inbox
from gangsched.live.informer import Informer
from gangsched.live.lease import Lease
from gangsched.live.resources import WATCHED
from gangsched.live.writer import Writer
from gangsched_framework.errors import PluginError

_DRAIN_SECONDS = 10


def serve(client: Client, setup: Setup, lease: Lease | None, stop: threading.Event) -> None:
    """Schedule until ``stop``. Without a Lease it is a dry run. An ApiError is raised only at the start."""
    needed = ["Node", "Pod", *(["PodDisruptionBudget"] if setup.allow_preemption else [])]
    resources = [evolve(resource, required=resource.kind in needed) for resource in WATCHED]
    started, pause = False, 1
    while not stop.is_set():
        began = time.monotonic()
        try:
            if lease is not None and not lease.acquire():
                started = True
                _stand_by(lease, stop, setup.tell)
                continue
            _lead(client, setup, Informer(client, resources, setup.tell), lease, stop)
            if not stop.is_set():
                setup.tell("warning: the Lease could not be renewed; nothing is written until it is held again")
        except (ApiError, PluginError) as error:
            if isinstance(error, ApiError) and not started:
                raise
            setup.tell(f"warning: starting again after: {error}")
        started, pause = True, 1 if time.monotonic() - began > 60 else pause
        stop.wait(pause)
        pause = min(2 * pause, 8)


def _stand_by(lease: Lease, stop: threading.Event, tell: Tell) -> None:
    tell(f"standing by: {lease.holder or 'another copy'} holds the Lease")
    while not stop.wait(lease.retry_period) and not lease.acquire():
        pass


def _lead(client: Client, setup: Setup, informer: Informer, lease: Lease | None, stop: threading.Event) -> None:
    inbox, ended = Inbox(), threading.Event()
    with ExitStack() as stack:  # unwinds in reverse: the Lease is released after the last write has returned
        if lease is not None:
            stack.callback(lease.release)
            stack.callback(inbox.spawn(partial(lease.keep, ended)).join)
            stack.callback(ended.set)
        writer = Writer(client, inbox, lambda: lease is None or lease.held(), dry_run=lease is None)
        stack.enter_context(closing(writer)).start()
        host = LiveHost(setup, writer, Clock())
        host.load(informer.listed())
        stack.enter_context(closing(informer)).start(inbox, host.apply)
        setup.tell(f"{client.name}: scheduling pods with schedulerName {setup.name}{'' if lease else ' (dry run)'}")
        while not stop.is_set() and not writer.stopped:
            inbox.run(0 if host.schedule() else 0.1)
        deadline = time.monotonic() + _DRAIN_SECONDS  # so that an orderly stop leaves no gang half bound
        while writer.unanswered and not writer.stopped and time.monotonic() < deadline:
            inbox.run(0.1)
