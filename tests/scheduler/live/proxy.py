"""A proxy on loopback that spoils the requests to a test's own API server."""

import json
import threading
import time
from collections import Counter
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import urllib3


class FaultyProxy(ThreadingHTTPServer):
    """``fault(method, path, body)`` gives None, a status to answer with, or "lost" to drop the answer.

    The plane's kubeconfig ``proxy`` leads here, with the credentials of ``user``.
    """

    request_queue_size = 128

    def __init__(self, plane, fault, user):
        super().__init__(("127.0.0.1", 0), _Handler)
        self.fault, self.injected, self._hung = fault, Counter(), {}
        self.upstream = urllib3.connection_from_url(plane.url, ca_certs=str(plane.folder / "server.crt"), maxsize=64)
        config = json.loads(Path(plane.kubeconfig(user)).read_text())
        config["clusters"][0]["cluster"] = {"server": f"http://127.0.0.1:{self.server_port}"}
        Path(plane.kubeconfig("proxy")).write_text(json.dumps(config))
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def hang(self, plural):
        """The open watches of that resource go silent for good. New ones work."""
        self._hung[plural] = time.monotonic()

    def hangs(self, path, opened):
        return "watch=" in path and opened < self._hung.get(path.partition("?")[0].rpartition("/")[2], 0)

    def close(self):
        self.shutdown()
        self.server_close()
        self.upstream.close()


class _Handler(BaseHTTPRequestHandler):
    def forward(self):
        proxy, opened = self.server, time.monotonic()
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if fault := proxy.fault(self.command, self.path, body):
            proxy.injected[str(fault)] += 1
        if isinstance(fault, int):
            self.send_response(fault)
            self.end_headers()
            self.wfile.write(json.dumps({"message": "spoiled"}).encode())
            return
        headers = {name: self.headers[name] for name in ("Authorization", "Content-Type")}
        with proxy.upstream.urlopen(self.command, self.path, body, headers, False, preload_content=False) as answer:
            if fault == "lost":
                return
            self.send_response(answer.status)
            self.end_headers()
            while (chunk := answer.read1(65536)) and not proxy.hangs(self.path, opened):
                self.wfile.write(chunk)
        if proxy.hangs(self.path, opened):
            proxy.injected["hung watch"] += 1
            self.rfile.read()  # until the client gives up

    do_GET = do_POST = do_PUT = do_PATCH = do_DELETE = forward

    def handle(self):
        with suppress(OSError, urllib3.exceptions.HTTPError):  # the scheduler was killed, or the test is over
            super().handle()

    def log_message(self, *_):
        pass
