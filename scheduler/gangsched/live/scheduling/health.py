"""The port for ``/healthz``, ``/readyz`` and ``/metrics``."""

from __future__ import annotations

import socket
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler
from socketserver import ThreadingTCPServer

from prometheus_client import generate_latest

from gangsched.live.scheduling.metrics import Metrics
from gangsched_framework.errors import GangschedError

_STUCK_SECONDS = 300
_OUT_OF_REACH_SECONDS = 120
"""After this long without the server, ``/healthz`` fails. A restart rereads the kubeconfig and DNS, which may help."""


class Health:
    """The main loop reports here on every turn."""

    def __init__(self) -> None:
        self.seconds_out_of_reach: Callable[[], float] = lambda: 0
        self.report("starting")

    def report(self, not_ready: str = "") -> None:
        self.not_ready, self._reported = not_ready, time.monotonic()

    @property
    def not_alive(self) -> str:
        if (seconds := self.seconds_out_of_reach()) > _OUT_OF_REACH_SECONDS:
            return f"the API server has been out of reach for {seconds:.0f} s"
        silent = time.monotonic() - self._reported
        return f"the main loop has not run for {silent:.0f} s" if silent > _STUCK_SECONDS else ""


@contextmanager
def serving(address: str, health: Health, metrics: Metrics) -> Iterator[int]:
    """Serve at ``HOST:PORT`` while the block runs. Yields the actual port, as port 0 means any."""
    host, colon, port = address.rpartition(":")
    if not (colon and port.isdecimal() and int(port) < 65536):
        raise GangschedError(f'--metrics-address needs HOST:PORT, such as 127.0.0.1:10251, not "{address}"')

    class Handler(BaseHTTPRequestHandler):
        timeout = 10

        def handle(self) -> None:
            with suppress(ConnectionError):
                super().handle()

        def do_GET(self) -> None:
            path = self.path.partition("?")[0]
            problems = {"/healthz": health.not_alive, "/readyz": health.not_alive or health.not_ready}
            if path == "/metrics":
                code, body = 200, generate_latest(metrics.registry)
            elif path in problems:
                code, body = 503 if problems[path] else 200, (problems[path] or "ok").encode()
            else:
                code, body = 404, b"not found"
            self.send_response(code)
            self.send_header("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, format: str, *args: object) -> None:  # noqa: A002
            """Log nothing, because probes would fill the log."""

    class Server(ThreadingTCPServer):
        address_family = socket.AF_INET6 if ":" in host else socket.AF_INET
        allow_reuse_address = daemon_threads = True

    try:
        server = Server((host.strip("[]"), int(port)), Handler)
    except OSError as problem:
        raise GangschedError(f"--metrics-address: cannot listen on {address}: {problem.strerror}") from None
    with server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server.server_address[1]
        finally:
            server.shutdown()
