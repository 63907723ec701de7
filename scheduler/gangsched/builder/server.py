"""The HTTP server. It keeps no state: every request carries the whole scenario."""

from __future__ import annotations

import json
import socket
from collections.abc import Callable, Mapping
from importlib.resources import files
from typing import Any

import uvicorn
from starlette.applications import Starlette
from starlette.concurrency import run_in_threadpool
from starlette.middleware import Middleware
from starlette.middleware.base import BaseHTTPMiddleware, RequestResponseEndpoint
from starlette.requests import ClientDisconnect, Request
from starlette.responses import PlainTextResponse, Response
from starlette.routing import Route

from gangsched.builder import limits
from gangsched.builder.actions import ACTIONS, answer
from gangsched.builder.presets import PRESETS

_MEDIA_TYPES = {"html": "text/html", "css": "text/css", "js": "text/javascript", "svg": "image/svg+xml"}
_HEADERS = {
    "Content-Security-Policy": "default-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
    "Cross-Origin-Resource-Policy": "same-origin",
    "X-Content-Type-Options": "nosniff",
    "Cache-Control": "no-store",
}


def make_server(imported: Mapping[str, Any] | None = None) -> uvicorn.Server:
    """A server whose page opens with the ``imported`` scenario, or else the first preset."""
    start = json.dumps({"presets": PRESETS, "imported": imported, "maxBytes": limits.MAX_BYTES})
    routes = [Route("/api/start", _constant(start.encode(), "application/json"))]
    routes += [Route(f"/api/{name}", _act, methods=["POST"]) for name in ACTIONS]
    # The assets are read here, once, so no request ever leads to the file system.
    for asset in (files("gangsched.builder") / "static").iterdir():
        if media_type := _MEDIA_TYPES.get(asset.name.rpartition(".")[2]):
            routes.append(Route(f"/{asset.name.removesuffix('index.html')}", _constant(asset.read_bytes(), media_type)))
    app = Starlette(routes=routes, middleware=[Middleware(BaseHTTPMiddleware, dispatch=_own_page_only)])
    return uvicorn.Server(uvicorn.Config(app, log_level="warning", lifespan="off", ws="none", proxy_headers=False))


def listen(port: int) -> socket.socket:
    """Port 0 takes any free one. Raises OSError."""
    return socket.create_server(("127.0.0.1", port))


async def _own_page_only(request: Request, call_next: RequestResponseEndpoint) -> Response:
    """The Host check stops DNS rebinding, and the Origin check stops other pages. Any port passes, for ssh -L."""
    host = request.headers.get("host", "")
    if host.partition(":")[0] not in ("127.0.0.1", "localhost"):
        return PlainTextResponse("open the builder at 127.0.0.1 or localhost", 403)
    if request.headers.get("origin") not in (None, f"http://{host}"):
        return PlainTextResponse("the builder answers only its own page", 403)
    response = await call_next(request)
    response.headers.update(_HEADERS)
    return response


def _constant(content: bytes, media_type: str) -> Callable[[Request], Response]:
    return lambda _request: Response(content, media_type=media_type)


async def _act(request: Request) -> Response:
    if request.headers.get("content-type", "").partition(";")[0] != "application/json":
        return PlainTextResponse("send application/json", 415)
    body = bytearray()
    try:
        async for chunk in request.stream():
            body += chunk
            if len(body) > limits.MAX_BYTES:
                return PlainTextResponse(f"a request may have at most {limits.MAX_BYTES:,} bytes", 413)
        arguments = json.loads(body)
    except ValueError, RecursionError, ClientDisconnect:
        arguments = None
    if not isinstance(arguments, dict):
        return PlainTextResponse("send a JSON object", 400)
    result = await run_in_threadpool(answer, request.url.path.removeprefix("/api/"), arguments)
    return Response(json.dumps(result), media_type="application/json")
