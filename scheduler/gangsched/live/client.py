"""Requests to an API server, as plain dicts.

lightkube supplies TLS and credentials. Its own ``watch`` is not used: it asks for no bookmarks, and never times out on
a connection that died silently.
"""

from __future__ import annotations

import json
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from typing import Any

import httpx2 as httpx
from lightkube import ConfigError

from gangsched_framework.errors import GangschedError

Manifest = dict[str, Any]

_PAGE = 500
_RETRIES = 10
"""Of a request that is answered with 429 or ``Retry-After``, as in client-go."""
_WATCH_SECONDS = 120


class ApiError(GangschedError):
    """A failed request. ``code`` is the HTTP status, or 0 if no answer came."""

    def __init__(self, message: str, code: int = 0, retry_after: int = 0) -> None:
        super().__init__(message)
        self.code, self.retry_after = code, retry_after

    @property
    def transient(self) -> bool:
        return self.code in (0, 429) or self.code >= 500


class Client:
    """``name`` is the context's. Each thread gets its own connection, which is cheaper than a shared pool."""

    def __init__(self, name: str, http_options: Mapping[str, Any], tls_server_name: str | None = None) -> None:
        self.name = name
        self._options = http_options
        self._extensions = {"sni_hostname": tls_server_name} if tls_server_name else {}
        self._local = threading.local()

    def request(self, method: str, path: str, body: Manifest | None = None, **options: Any) -> Manifest:
        """One attempt. A PATCH is a strategic merge patch. Raises ApiError."""
        content = "application/strategic-merge-patch+json" if method == "PATCH" else "application/json"
        with self._response(method, path, json=body, headers={"Content-Type": content}, **options) as response:
            return self._parsed(response.read())

    def get(self, path: str, **params: Any) -> Manifest:
        """A read that waits as long as a busy server asks."""
        for _ in range(_RETRIES):
            try:
                return self.request("GET", path, params=params, timeout=httpx.Timeout(10, read=70))
            except ApiError as error:
                if not error.retry_after:
                    raise
                time.sleep(error.retry_after)
        return self.request("GET", path, params=params)

    def items(self, path: str, keep: Callable[[Manifest], Manifest], **params: Any) -> tuple[list[Manifest], str]:
        """What ``keep`` makes of each object of a collection, and the resourceVersion to watch it from."""
        items: list[Manifest] = []
        paging: dict[str, Any] = {"limit": _PAGE}
        while True:
            try:
                page = self.get(path, **params, **paging)
            except ApiError as error:
                if error.code != 410 or "continue" not in paging:
                    raise
                items, paging = [], {}  # the token expired, and only a new list is consistent; unpaged it cannot expire
                continue
            if "items" not in page or "metadata" not in page:
                raise self._no_api()
            items += map(keep, page["items"] or ())
            if not page["metadata"].get("continue"):
                return items, page["metadata"]["resourceVersion"]
            paging["continue"] = page["metadata"]["continue"]

    def watch(self, path: str, version: str, **params: Any) -> Iterator[tuple[str, Manifest]]:
        """Event types and objects after ``version``, until the server ends the watch. An ERROR event is raised."""
        params |= {"watch": True, "resourceVersion": version, "allowWatchBookmarks": True}
        params["timeoutSeconds"] = _WATCH_SECONDS
        with self._response("GET", path, params=params, timeout=httpx.Timeout(10, read=_WATCH_SECONDS + 15)) as stream:
            rest = b""
            for chunk in stream.iter_bytes():  # iter_lines would also split at U+0085 inside an annotation
                *lines, rest = (rest + chunk).split(b"\n")
                for event in map(self._parsed, filter(None, lines)):
                    if event["type"] == "ERROR":
                        raise self._refusal(event["object"], event["object"].get("code", 500))
                    yield event["type"], event["object"]

    def close(self) -> None:
        """Close the connection of the calling thread."""
        if (http := vars(self._local).pop("http", None)) is not None:
            http.close()

    @contextmanager
    def _response(self, method: str, path: str, **options: Any) -> Iterator[httpx.Response]:
        try:
            if not hasattr(self._local, "http"):
                self._local.http = httpx.Client(**self._options, headers={"User-Agent": "gangsched"})
            with self._local.http.stream(method, path, extensions=self._extensions, **options) as response:
                if not response.is_success:
                    try:
                        status = self._parsed(response.read())
                    except ApiError:
                        status = {"message": response.reason_phrase}
                    raise self._refusal(status, response.status_code, response.headers.get("Retry-After", ""))
                yield response
        except httpx.HTTPError as problem:
            server = self._options["base_url"]
            raise ApiError(f"{self.name}: no answer from {server}: {str(problem) or type(problem).__name__}") from None
        except (ConfigError, OSError, KeyError, ValueError, ImportError) as problem:  # from a login plugin or a proxy
            raise ApiError(f"{self.name}: cannot log in or connect: {type(problem).__name__}: {problem}") from None

    def _parsed(self, text: bytes) -> Manifest:
        try:
            document = json.loads(text)
        except ValueError:
            document = None
        if not isinstance(document, dict):
            raise self._no_api()
        return document

    def _no_api(self) -> ApiError:
        return ApiError(f"{self.name}: {self._options['base_url']} does not answer as a Kubernetes API server does")

    def _refusal(self, status: Manifest, code: int, header: str = "") -> ApiError:
        wait = int(header) if header.isdecimal() else (status.get("details") or {}).get("retryAfterSeconds", 0)
        hint = "; renew the credentials in the kubeconfig" if code == 401 else ""
        return ApiError(f"{self.name}: {status.get('message')} ({code}){hint}", code, wait or int(code == 429))
