"""Builds a client from ``--kubeconfig``, ``--context`` or ``--in-cluster``. No address is ever guessed."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any

import yaml

from gangsched.live.client.api import Client
from gangsched.live.client.login import LoginError
from gangsched.live.client.transport import Transport
from gangsched_framework.errors import GangschedError, did_you_mean, unreadable

SERVICE_ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount"

_Entries = dict[str, dict[str, Any]]
_FILES = ("certificate-authority", "client-certificate", "client-key", "tokenFile")


def connect(kubeconfig: str | None, context: str | None = None) -> Client:
    """Build a client.

    Without ``kubeconfig``, look for ``context`` in ``$KUBECONFIG``, or else in ``~/.kube/config``.
    """
    if "" in (kubeconfig, context) or not (kubeconfig or context):  # an unset shell variable must not pick a cluster
        raise GangschedError(
            "no cluster given: use --context NAME or --kubeconfig FILE, with a value that is not empty"
        )
    paths = [kubeconfig] if kubeconfig else _search_path()
    where = ", ".join(paths)
    current, sections = _merged(paths)
    name = context or current
    if not name:
        raise GangschedError(f"{where}: the kubeconfig has no current-context; choose one with --context")

    def entry(section: str, key: object) -> dict[str, Any]:
        if str(key) not in sections[section]:
            raise GangschedError(f'{where}: has no {section} "{key}"{did_you_mean(str(key), list(sections[section]))}')
        return sections[section][str(key)]

    chosen = entry("context", name)
    cluster = entry("cluster", chosen.get("cluster"))
    user = entry("user", chosen["user"]) if chosen.get("user") else {}
    try:
        return Client(name, Transport(cluster, user), str(chosen["namespace"]) if "namespace" in chosen else None)
    except LoginError as problem:
        raise GangschedError(f'{where}: context "{name}": {problem}') from None
    except AttributeError, TypeError, ValueError:
        raise GangschedError(f'{where}: context "{name}": a field of its cluster or user has the wrong type') from None


def connect_in_cluster() -> Client:
    """The server and the ServiceAccount that the kubelet gives a pod."""
    host, port = (os.environ.get(f"KUBERNETES_SERVICE_{part}") for part in ("HOST", "PORT"))
    if not host or not port:
        raise GangschedError(
            "--in-cluster works only in a pod, where KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT are set"
        )
    server = f"https://[{host}]:{port}" if ":" in host else f"https://{host}:{port}"
    cluster = {"server": server, "certificate-authority": f"{SERVICE_ACCOUNT}/ca.crt"}
    try:
        return Client("in-cluster", Transport(cluster, {"tokenFile": f"{SERVICE_ACCOUNT}/token"}))
    except LoginError as problem:
        raise GangschedError(
            f"--in-cluster: {problem}; check the pod's automountServiceAccountToken, because this "
            "option needs the ServiceAccount's token in the pod"
        ) from None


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
        except yaml.YAMLError as problem:  # the error's text quotes the line, which may hold a token
            mark = getattr(problem, "problem_mark", None)
            raise GangschedError(f"{path}{f':{mark.line + 1}' if mark else ''}: the file is not valid YAML") from None
        except AttributeError, KeyError, TypeError, ValueError:
            raise GangschedError(
                f"{path}: the file is not a kubeconfig, which lists named clusters, contexts and users"
            ) from None
    return current, sections


def _resolved(entry: dict[str, Any], folder: Path) -> dict[str, Any]:
    """The fields that are set. Paths are relative to the file that holds them."""
    fields = {name: str(folder / value) if name in _FILES else value for name, value in entry.items() if value}
    if (login := entry.get("exec")) and os.sep in login["command"]:
        fields["exec"] = login | {"command": str(folder / login["command"])}
    return fields
