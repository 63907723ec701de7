"""The credentials of a kubeconfig's user, by kubectl's rules. No error quotes a secret or a plugin's output."""

from __future__ import annotations

import base64
import json
import math
import os
import re
import ssl
import subprocess
import tempfile
import threading
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from datetime import datetime
from pathlib import Path
from typing import Any
from urllib.parse import quote

import yaml
from attrs import field, frozen

from gangsched.notes import Tell, as_warning

Entry = Mapping[str, Any]
"""The fields of a cluster, a user or an exec plugin."""

_REREAD_SECONDS = 60
"""How often credential files are reread. The kubelet rotates token files, and other agents rotate certificates."""
_REREAD_AUTHORITY_SECONDS = 2
_PATIENCE = 10
"""Seconds before the user is told that a plugin is still running.

As in kubectl, the plugin is never killed, since it may be waiting for a person.
"""
_EXEC_API = "client.authentication.k8s.io"
_EXEC_VERSIONS = (f"{_EXEC_API}/v1", f"{_EXEC_API}/v1beta1")
_CLUSTER_INFO = ("server", "tls-server-name", "insecure-skip-tls-verify", "proxy-url", "disable-compression")


class LoginError(Exception):
    """The credentials cannot be read, or the plugin gave none."""


@frozen(repr=False)
class Credentials:
    """``certificate`` holds the PEM text of a client certificate and its key. ``expires`` is a Unix time."""

    authorization: str = ""
    certificate: bytes = b""
    expires: float = field(default=math.inf, eq=False)


class Login:
    """Provides credentials to several threads. One thread runs the exec plugin, and the others wait for its answer."""

    def __init__(self, cluster: Entry, user: Entry) -> None:
        if "auth-provider" in user:
            raise LoginError(
                "the user's auth-provider is not supported; use its exec plugin, such as kubelogin for OIDC"
            )
        self._cluster, self._user = cluster, user
        self._lock = threading.Lock()
        self._authority = _pem(cluster, "certificate-authority")
        self._authority_read = time.monotonic()
        self._current = _stored(user)
        self._plugin = user.get("exec") if self._current == Credentials() else None  # stored credentials win
        if self._plugin:
            self._current = Credentials(expires=0)
        self.impersonation = _impersonation(user)
        self.tls(self._current.certificate)

    def credentials(self, tell: Tell, refused: Credentials | None = None) -> Credentials:
        """The current credentials.

        They are renewed if they have expired, or if the server ``refused`` them with 401.
        """
        with self._lock:
            if self._current is refused or time.time() >= self._current.expires:
                plugin = self._plugin
                self._current = _run_plugin(plugin, self._cluster_info(), tell) if plugin else _stored(self._user)
            return self._current

    def current_authority(self) -> bytes:
        """The current CA bundle.

        Its file is reread, since the kubelet replaces ``ca.crt`` when the cluster's CA changes.
        """
        if time.monotonic() > self._authority_read + _REREAD_AUTHORITY_SECONDS:
            self._authority_read = time.monotonic()
            with suppress(LoginError, ssl.SSLError, ValueError):  # it is missing or half written, so keep the last one
                if (new := _pem(self._cluster, "certificate-authority")) != self._authority:
                    ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_verify_locations(cadata=new.decode("ascii", "ignore"))
                    self._authority = new
        return self._authority

    def tls(self, certificate: bytes) -> ssl.SSLContext:
        # Build the context by hand. create_default_context refuses older cluster CAs that kubectl accepts.
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        try:
            if self._cluster.get("insecure-skip-tls-verify") is True:
                context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
            elif self._authority:
                context.load_verify_locations(cadata=self._authority.decode("ascii", "ignore"))
                context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN  # Go trusts an intermediate authority too
            else:
                context.load_default_certs()
        except ssl.SSLError, ValueError:
            raise LoginError("certificate-authority holds no PEM certificate") from None
        if certificate:
            with tempfile.TemporaryDirectory() as folder:  # ssl reads keys from files only; the folder is private
                (file := Path(folder, "client.pem")).write_bytes(certificate)
                try:
                    context.load_cert_chain(file, password="")
                except ssl.SSLError:
                    raise LoginError("the client certificate and key are not a matching PEM pair") from None
        return context

    def _cluster_info(self) -> Entry:
        info = {name: self._cluster[name] for name in _CLUSTER_INFO if name in self._cluster}
        if self._authority:
            info["certificate-authority-data"] = base64.b64encode(self._authority).decode()
        extensions = {each["name"]: each.get("extension") for each in self._cluster.get("extensions", ())}
        return info | {"config": extensions.get(f"{_EXEC_API}/exec")}


def _stored(user: Entry) -> Credentials:
    authorization = ""
    if "tokenFile" in user and ("token" not in user or os.path.exists(user["tokenFile"])):
        authorization = _bearer(_read(user, "tokenFile").decode("utf-8-sig", "replace").strip() or user.get("token"))
    elif "token" in user:
        authorization = _bearer(user["token"])
    elif "username" in user:
        authorization = "Basic " + base64.b64encode(f"{user['username']}:{user.get('password', '')}".encode()).decode()
    certificate = _pair(_pem(user, "client-certificate"), _pem(user, "client-key"))
    return Credentials(authorization, certificate, time.time() + _REREAD_SECONDS)


def _impersonation(user: Entry) -> list[tuple[str, str]]:
    headers = [(name, user[key]) for key, name in (("as", "User"), ("as-uid", "Uid")) if key in user]
    headers += [("Group", group) for group in user.get("as-groups", ())]
    for key, values in user.get("as-user-extra", {}).items():
        headers += [(f"Extra-{quote(key, safe='')}", value) for value in values]
    return [(f"Impersonate-{name}", str(value)) for name, value in headers]


@contextmanager
def _reported_while_running(who: str, tell: Tell) -> Iterator[None]:
    def report() -> None:
        waited = 0
        while not ended.wait(pause := 6 * _PATIENCE if waited else _PATIENCE):
            waited += pause
            tell(as_warning(f"API requests wait for {who}, which has run for {waited} s without returning credentials"))

    ended = threading.Event()
    threading.Thread(target=report, daemon=True).start()
    try:
        yield
    finally:
        ended.set()


def _run_plugin(plugin: Entry, cluster: Entry, tell: Tell) -> Credentials:
    """The plugin inherits stderr for its prompts, and stdin if that is a terminal."""
    who = "the login plugin " + re.sub(r"(?s)\s.*", " ...", plugin["command"])  # misplaced arguments may be secret
    version, mode = plugin.get("apiVersion"), plugin.get("interactiveMode")
    if version not in _EXEC_VERSIONS:
        raise LoginError(f"{who} needs the apiVersion {' or '.join(_EXEC_VERSIONS)}")
    if not isinstance(plugin.get("args") or [], list):
        raise LoginError(f"{who} needs its args as a list")
    interactive = mode != "Never" and os.isatty(0)
    if mode == "Always" and not interactive:
        raise LoginError(f"{who} has interactiveMode Always, but standard input is not a terminal")
    spec = {"interactive": interactive, **({"cluster": cluster} if plugin.get("provideClusterInfo") else {})}
    info = json.dumps({"kind": "ExecCredential", "apiVersion": version, "spec": spec}, separators=(",", ":"))
    env = {each["name"]: str(each.get("value", "")) for each in plugin.get("env") or ()}
    try:
        with _reported_while_running(who, tell):
            done = subprocess.run(
                [plugin["command"], *map(str, plugin.get("args") or ())],
                env={**os.environ, **env, "KUBERNETES_EXEC_INFO": info},
                stdin=None if interactive else subprocess.DEVNULL,
                stdout=subprocess.PIPE,
            )
    except FileNotFoundError:
        raise LoginError(" ".join([f"{who} was not found.", *str(plugin.get("installHint") or "").split()])) from None
    except OSError as problem:
        raise LoginError(f"{who} cannot be run: {problem.strerror}") from None
    if done.returncode:
        raise LoginError(f"{who} failed with exit code {done.returncode}")
    try:
        answer = json.loads(done.stdout) if b"{" in done.stdout.lstrip()[:4] else yaml.safe_load(done.stdout)
        status = answer["status"]
        expiry = status.get("expirationTimestamp")
        credentials = Credentials(
            _bearer(status["token"]) if status.get("token") else "",
            _pair(*((status.get(name) or "").encode() for name in ("clientCertificateData", "clientKeyData"))),
            datetime.fromisoformat(str(expiry)).timestamp() if expiry else math.inf,
        )
    except ValueError, KeyError, TypeError, AttributeError, yaml.YAMLError:
        raise LoginError(f"{who} did not print an ExecCredential with a valid status") from None
    if answer.get("apiVersion", version) != version:
        raise LoginError(f"{who} answered with another apiVersion than {version}")
    if credentials == Credentials():
        raise LoginError(f"{who} returned neither a token nor a certificate")
    return credentials


def _bearer(token: object) -> str:
    if not isinstance(token, str) or not re.fullmatch("[!-~]+", token):
        raise LoginError("the token must be ASCII text without spaces or line breaks")
    return f"Bearer {token}"


def _pair(certificate: bytes, key: bytes) -> bytes:
    if bool(certificate) != bool(key):
        raise LoginError("a client certificate and its key must be given together")
    return certificate and certificate + b"\n" + key


def _pem(entry: Entry, name: str) -> bytes:
    if f"{name}-data" not in entry:
        return _read(entry, name) if name in entry else b""
    try:
        return base64.b64decode(entry[f"{name}-data"])
    except ValueError, TypeError:
        raise LoginError(f"{name}-data is not valid base64") from None


def _read(entry: Entry, name: str) -> bytes:
    path = Path(entry[name])
    try:
        return path.read_bytes()
    except OSError as problem:
        # A long path may be the secret itself, put in the wrong field, so it is not shown.
        longest = 100 if name == "client-key" else 200  # an Ed25519 key has 119 characters
        shown = "the file" if len(str(path)) > longest or (name == "tokenFile" and len(path.name) > 15) else path
        cause = "does not exist" if isinstance(problem, FileNotFoundError) else f"cannot be read: {problem.strerror}"
        raise LoginError(f"{name}: {shown} {cause}") from None
