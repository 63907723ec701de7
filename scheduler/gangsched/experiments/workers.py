"""Run independent tasks in local processes or on a Dask cluster. A task that fails does not stop the others."""

from __future__ import annotations

import multiprocessing
import os
import signal
import threading
import traceback
from collections import deque
from collections.abc import Callable, Generator, Sequence
from multiprocessing.connection import Connection, wait
from typing import Any, TypeVar

from gangsched.extras import missing_extra
from gangsched.gc_tuning import calm_collector
from gangsched_framework.errors import GangschedError

Result = TypeVar("Result")
Outcomes = Generator[tuple[int, Result | Exception], None, None]
"""The index of each task as it ends, with its result or what it raised."""

CONNECT_SECONDS = 10


def usable_cpus() -> int:
    return len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1


def in_processes(function: Callable[..., Result], tasks: Sequence[tuple[Any, ...]], processes: int) -> Outcomes[Result]:
    """Start a process for each task, ``processes`` at a time. Closing the generator ends those that still run.

    ProcessPoolExecutor would fail every task when the kernel kills one of them for its memory.
    """
    pending = deque(enumerate(tasks))
    running: dict[Any, tuple[int, multiprocessing.Process]] = {}
    try:
        while pending or running:
            while pending and len(running) < processes:
                index, task = pending.popleft()
                receiver, sender = multiprocessing.Pipe(duplex=False)
                process = multiprocessing.Process(target=_serve, args=(sender, function, task), daemon=True)
                process.start()
                sender.close()
                running[receiver] = index, process
            for ready in wait(list(running)):
                outcome = _receive(ready, running[ready][1])
                yield running.pop(ready)[0], outcome
    finally:
        for receiver, (_, process) in running.items():
            process.kill()
            process.join()
            receiver.close()


def _receive(receiver: Any, process: multiprocessing.Process) -> Any:
    with receiver:
        try:
            outcome = receiver.recv()
        except (EOFError, OSError):
            process.join()
            return GangschedError(f"the run's process ended with code {process.exitcode} (-9 is often lack of memory)")
    process.join()
    return outcome


def _serve(sender: Connection, function: Callable[..., object], task: tuple[Any, ...]) -> None:
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # the parent handles Ctrl-C
    threading.Thread(target=_exit_with_parent, daemon=True).start()
    with calm_collector():
        sender.send(_attempt(function, *task))


def _exit_with_parent() -> None:
    if (parent := multiprocessing.parent_process()) is not None:
        parent.join()
        os._exit(1)


def _attempt(function: Callable[..., Result], *arguments: Any) -> Result | Exception:
    try:
        return function(*arguments)
    except Exception as problem:
        if not isinstance(problem, GangschedError):
            problem.add_note(traceback.format_exc())  # pickle drops the traceback
        return problem


def on_dask(
    function: Callable[..., Result], tasks: Sequence[tuple[Any, ...]], address: str, tell: Callable[[str], None]
) -> Outcomes[Result]:
    """Submit the tasks to the Dask scheduler at ``address``. Each distinct ``bytes`` argument is uploaded once."""
    try:
        import distributed
    except ImportError:
        raise missing_extra("--scheduler", "sweep") from None
    dask: Any = distributed
    try:
        client = dask.Client(address, timeout=CONNECT_SECONDS, set_as_default=False)
    except (OSError, ValueError, TypeError) as problem:
        raise GangschedError(f"--scheduler: cannot reach a Dask scheduler at {address}: {problem}") from None
    with client:
        if not client.nthreads():
            tell(f"waiting for a worker to join {address}")
        # Scattered data would be lost with its worker. The scheduler keeps a task, and can run it again.
        blobs = {each for task in tasks for each in task if isinstance(each, bytes)}
        uploaded = {blob: client.submit(bytes, blob) for blob in blobs}
        indexes = {}
        for index, task in enumerate(tasks):
            arguments = [uploaded[each] if isinstance(each, bytes) else each for each in task]
            indexes[client.submit(_attempt, function, *arguments, pure=False)] = index
        for future in dask.as_completed(indexes, loop=client.loop):
            outcome = _attempt(future.result)
            yield indexes.pop(future), outcome
            future.release()
