"""Which proxy the client chooses, and which broken reads it repeats. No test opens a socket."""

import pytest
from urllib3.exceptions import NewConnectionError, ProtocolError, ReadTimeoutError, SSLError

from gangsched.live.client import api
from gangsched.live.client.transport import _proxy_from_environment
from tests.scheduler.live.scripted import ScriptedClient

PROXY = "http://127.0.0.1:3128"
CUT_OFF = ProtocolError("Connection aborted.", ConnectionResetError())


@pytest.mark.parametrize(
    ("no_proxy", "host", "proxy"),
    [
        ("*.corp.example", "api.corp.example:6443", None),
        ("other.example, *.CORP.example", "a.b.corp.example", None),
        ("*.corp.example:6443", "api.corp.example:6443", None),
        ("*.corp.example:443", "api.corp.example", None),
        ("other.example,*", "api.corp.example", None),
        ("*.corp.example:443", "api.corp.example:6443", PROXY),
        ("*.corp.example", "corp.example", PROXY),
        ("*.corp.example", "api.mycorp.example", PROXY),
        ("*corp.example,", "api.corp.example", PROXY),
    ],
)
def test_no_proxy_takes_wildcards(monkeypatch, no_proxy, host, proxy):
    monkeypatch.setenv("https_proxy", PROXY)
    monkeypatch.setenv("no_proxy", no_proxy)
    assert _proxy_from_environment(f"https://{host}") == proxy


@pytest.mark.parametrize(
    ("no_proxy", "server", "proxy"),
    [
        ("api.corp.example:443", "https://api.corp.example", None),
        ("corp.example:443", "https://api.corp.example/k8s", None),
        ("192.0.2.1:443", "https://192.0.2.1", None),
        ("[2001:db8::1]:443", "https://[2001:db8::1]", None),
        ("[2001:db8::1]", "https://[2001:db8::1]", None),
        ("api.corp.example:80", "http://api.corp.example", None),
        ("api.corp.example", "https://api.corp.example", None),
        (".corp.example", "https://corp.example", None),
        ("api.corp.example", "https://api.corp.example:", None),
        ("api.corp.example:443", "http://api.corp.example", PROXY),
        ("api.corp.example:443", "https://api.corp.example:6443", PROXY),
        ("api.corp.example:6443", "https://api.corp.example", PROXY),
    ],
)
def test_no_proxy_matches_a_server_by_its_default_port(monkeypatch, no_proxy, server, proxy):
    monkeypatch.setenv("http_proxy", PROXY)
    monkeypatch.setenv("https_proxy", PROXY)
    monkeypatch.setenv("no_proxy", no_proxy)
    assert _proxy_from_environment(server) == proxy


@pytest.fixture(autouse=True)
def no_pauses(monkeypatch):
    monkeypatch.setattr(api, "backoff", lambda *_: 0)


def test_a_read_that_is_cut_off_is_repeated():
    assert ScriptedClient(CUT_OFF, CUT_OFF, {"items": []}).get("/api/v1/pods") == {"items": []}


@pytest.mark.parametrize(
    ("failure", "attempts"),
    [(CUT_OFF, 3), (NewConnectionError(None, "refused"), 1), (ReadTimeoutError(None, "", "slow"), 1), (SSLError(), 1)],
)
def test_a_failure_that_lasts_ends_the_read(failure, attempts):
    client = ScriptedClient(fallback=lambda _: failure)
    with pytest.raises(api.ApiError, match="no answer"):
        client.get("/api/v1/pods")
    assert len(client.requests) == attempts
