"""From ``--kubeconfig`` and ``--context`` to a client. No address is ever guessed: a file must name the server."""

from __future__ import annotations

import ipaddress
import json
import os
from pathlib import Path
from typing import Any

import httpx2 as httpx
import yaml
from lightkube import ConfigError, KubeConfig
from lightkube.config.client_adapter import ConnectionParams

from gangsched.live.client import Client
from gangsched_framework.errors import GangschedError, did_you_mean, unreadable

_Entries = dict[str, dict[str, Any]]
_FILES = ("certificate-authority", "client-certificate", "client-key", "tokenFile")


def connect(kubeconfig: str | None, context: str | None = None) -> Client:
    """Without a file, ``context`` is looked up as kubectl does: in ``$KUBECONFIG``, else in ``~/.kube/config``."""
    if "" in (kubeconfig, context) or not (kubeconfig or context):  # an unset shell variable must not pick a cluster
        raise GangschedError("no cluster given: --kubeconfig needs a file, and --context a name")
    paths = [kubeconfig] if kubeconfig else _search_path()
    where = ", ".join(paths)
    current, sections = _merged(paths)
    name = context or current
    if not name:
        raise GangschedError(f"{where}: has no current-context; choose one with --context")

    def entry(section: str, key: object) -> dict[str, Any]:
        if str(key) not in sections[section]:
            raise GangschedError(f'{where}: has no {section} "{key}"{did_you_mean(str(key), list(sections[section]))}')
        return sections[section][str(key)]

    chosen = entry("context", name)
    cluster = entry("cluster", chosen.get("cluster"))
    user = entry("user", chosen["user"]) if chosen.get("user") else {}
    try:
        return Client(name, _http_options(cluster, user), cluster.get("tls-server-name"))
    except (ConfigError, OSError, ValueError, TypeError, httpx.InvalidURL) as problem:
        raise GangschedError(f'{where}: context "{name}": {problem}') from None


def _search_path() -> list[str]:
    named = [path for path in os.environ.get("KUBECONFIG", "").split(os.pathsep) if path]
    return [path for path in named if os.path.exists(path)] or named or ["~/.kube/config"]


def _merged(paths: list[str]) -> tuple[str, dict[str, _Entries]]:
    """The current context and the entries by section. As in kubectl, the first file that sets something wins."""
    current = ""
    sections: dict[str, _Entries] = {"context": {}, "cluster": {}, "user": {}}
    for path in paths:
        file = Path(path).expanduser().absolute()
        try:
            document = yaml.safe_load(file.read_bytes()) or {}
            current = current or str(document.get("current-context") or "")
            for section, entries in sections.items():
                for item in document.get(f"{section}s") or ():
                    entries.setdefault(str(item["name"]), _resolved(item.get(section) or {}, file.parent))
        except OSError as problem:
            raise GangschedError(f"{path}: {unreadable(problem)}") from None
        except yaml.YAMLError as problem:  # its text quotes the line, which may hold a token
            mark = getattr(problem, "problem_mark", None)
            raise GangschedError(f"{path}{f':{mark.line + 1}' if mark else ''}: is not valid YAML") from None
        except (AttributeError, KeyError, TypeError, ValueError):
            raise GangschedError(f"{path}: is no kubeconfig, which lists named clusters, contexts and users") from None
    return current, sections


def _resolved(entry: dict[str, Any], folder: Path) -> dict[str, Any]:
    """The fields that are set. Paths are relative to the file that holds them."""
    fields = {name: str(folder / value) if name in _FILES else value for name, value in entry.items() if value}
    if login := entry.get("exec"):
        # lightkube refuses the version v1, whose answer is the same, and does not tell the plugin which one to use.
        info = {"apiVersion": login["apiVersion"], "kind": "ExecCredential", "spec": {"interactive": False}}
        fields["exec"] = login | {
            "apiVersion": "client.authentication.k8s.io/v1beta1",
            "command": str(folder / login["command"]) if os.sep in login["command"] else login["command"],
            "env": [*(login.get("env") or ()), {"name": "KUBERNETES_EXEC_INFO", "value": json.dumps(info)}],
        }
    return fields


def _http_options(cluster: dict[str, Any], user: dict[str, Any]) -> dict[str, Any]:
    url = httpx.URL(cluster.get("server", ""))
    if url.scheme not in ("http", "https") or not url.host:
        raise ValueError("its cluster needs a server such as https://HOST:6443")
    if any(map(str.isspace, str(user.get("token")))):  # the HTTP library's own error would quote the token
        raise ValueError("token: holds a space or a line break")
    if "as" in user:
        raise ValueError("impersonation (as) is not supported; use that user's own credentials")
    for name, path in (cluster | user).items():
        if name in _FILES and not os.path.exists(path):
            raise ValueError(f"{name}: {path} does not exist")
    parts = {"cluster": cluster, "user": user, "context": {"cluster": "one", "user": "one"}}
    config = KubeConfig.from_dict({f"{key}s": [{"name": "one", key: part}] for key, part in parts.items()}).get("one")
    assert config is not None
    return ConnectionParams(trust_env=not _is_loopback(url.host), proxy=cluster.get("proxy-url")).httpx_params(config)


def _is_loopback(host: str) -> bool:
    """kubectl sends no request for such a host through ``$HTTPS_PROXY``."""
    try:
        return host == "localhost" or ipaddress.ip_address(host).is_loopback
    except ValueError:
        return False
