"""POST over direct connections, with one write and one read each.

Every pod costs two POSTs, a binding and an event. Through urllib3 they take more CPU time than all the rest.
"""

from __future__ import annotations

import socket
import ssl
import time
from collections import deque
from collections.abc import Mapping
from contextlib import suppress
from io import BytesIO

import httptools
import urllib3
import urllib3.util

_IDLE_SECONDS = 5
"""An older connection is not used again, since a load balancer may have dropped it."""


class _Answer:
    """Takes the parser's callbacks."""

    def __init__(self) -> None:
        self.headers: dict[str, str] = {}
        self.body = b""
        self.began = self.complete = False

    def on_header(self, name: bytes, value: bytes) -> None:
        if (key := name.decode().lower()) in ("retry-after", "connection"):
            self.headers[key] = value.decode("latin-1").lower()

    def on_headers_complete(self) -> None:
        self.began = True

    def on_body(self, body: bytes) -> None:
        self.body += body

    def on_message_complete(self) -> None:
        self.complete = True


class Poster:
    """Safe for threads. The caller passes no header with a line break."""

    def __init__(self, server: str, tls: ssl.SSLContext, server_name: str | None) -> None:
        self._url, self._tls, self._server_name = urllib3.util.parse_url(server), tls, server_name
        self._idle: deque[tuple[socket.socket, float]] = deque()

    def post(self, target: str, body: bytes, headers: Mapping[str, str], timeout: float) -> urllib3.HTTPResponse:
        """Raises OSError."""
        lines = [f"POST {target} HTTP/1.1", f"Host: {self._url.netloc}", f"Content-Length: {len(body)}"]
        lines += map(": ".join, headers.items())
        connection, answer = self._connection(timeout), _Answer()
        parser = httptools.HttpResponseParser(answer)
        try:
            if connection.gettimeout() != timeout:
                connection.settimeout(timeout)
            connection.sendall("\r\n".join([*lines, "", ""]).encode() + body)
            while not answer.complete and (data := connection.recv(16384)):
                parser.feed_data(data)
            if not answer.began:  # a body may end with the connection; one that is cut short is no valid JSON
                raise ConnectionError("the server closed the connection")
        except (OSError, httptools.HttpParserError, httptools.HttpParserUpgrade) as problem:
            connection.close()
            raise ConnectionError from problem
        if answer.complete and parser.get_http_version() == "1.1" and answer.headers.get("connection") != "close":
            self._idle.append((connection, time.monotonic()))
        else:
            connection.close()
        status = parser.get_status_code()
        return urllib3.HTTPResponse(BytesIO(answer.body), answer.headers, status, preload_content=False)

    def close(self) -> None:
        with suppress(IndexError):
            while True:
                self._idle.pop()[0].close()

    def _connection(self, timeout: float) -> socket.socket:
        with suppress(IndexError):
            connection, since = self._idle.pop()
            if time.monotonic() < since + _IDLE_SECONDS:
                return connection
            connection.close()
            self.close()  # the others are older still
        host, secure = (self._url.host or "").strip("[]"), self._url.scheme == "https"
        connection = socket.create_connection((host, self._url.port or (443 if secure else 80)), timeout)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return self._tls.wrap_socket(connection, server_hostname=self._server_name or host) if secure else connection
