"""Each login is tried with kubectl and with gangsched, on the test's own server."""

import base64
import json
import os
import select
import socket
import subprocess
import threading
from pathlib import Path

import pytest

from gangsched import GangschedError
from gangsched.live.client.kubeconfig import connect
from tests.scheduler.live.control_plane import PROGRAMS

V1 = "client.authentication.k8s.io/v1"
REVIEW = {"apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview"}


class Logins:
    def __init__(self, plane, folder):
        self.plane, self.folder, self.file = plane, folder, str(folder / "config")
        self.config = json.loads(Path(plane.kubeconfig("admin")).read_text())
        self.token = self.config["users"][0]["user"]["token"]
        self.cluster = self.config["clusters"][0]["cluster"]
        self.cluster["certificate-authority"] = str(plane.folder / "server.crt")

    def write(self, user):
        self.config["users"][0]["user"] = user
        Path(self.file).write_text(json.dumps(self.config))

    def plugin(self, status, **fields):
        (self.folder / "reply").write_text(json.dumps({"apiVersion": V1, "kind": "ExecCredential", "status": status}))
        args = [
            "-c",
            'cd "$0"; echo enter the code >&2; echo "$KUBERNETES_EXEC_INFO" >info; cat reply',
            str(self.folder),
        ]
        self.write({"exec": {"apiVersion": V1, "command": "sh", "args": args, "interactiveMode": "Never", **fields}})

    def certificate(self, name):
        authority = ["-CA", self.plane.folder / "server.crt", "-CAkey", self.plane.folder / "server.key"]
        command = f"openssl req -x509 -newkey ed25519 -nodes -keyout key -out crt -subj /CN={name}".split()
        subprocess.run([*command, *authority], cwd=self.folder, check=True, capture_output=True)
        crt, key = ((self.folder / file).read_text() for file in ("crt", "key"))
        return {"clientCertificateData": crt, "clientKeyData": key}

    def kubectl(self):
        """Who kubectl is, or None if it fails."""
        whoami = ["auth", "whoami", "-o", "jsonpath=<{.status.userInfo.username}>"]
        process = self.plane.spawn([PROGRAMS / "kubectl", "--kubeconfig", self.file, *whoami])
        return None if process.wait(60) else process.log.read_text().rpartition("<")[2].strip(">\n")

    def ours(self, client=None):
        path = f"/apis/{REVIEW['apiVersion']}/selfsubjectreviews"
        client = client or connect(self.file)
        return client.request("POST", path, REVIEW)["status"]["userInfo"]["username"]


@pytest.fixture
def logins(servers, tmp_path):
    return Logins(servers, tmp_path)


def test_stored_credentials(logins):
    crt, key = (base64.b64encode(text.encode()).decode() for text in logins.certificate("ann").values())
    (logins.folder / "token").write_text(logins.token + "\n")
    for user, name in (
        ({"tokenFile": "token"}, "admin"),
        ({"tokenFile": os.devnull, "token": logins.token}, "admin"),
        ({"client-certificate": "crt", "client-key": "key"}, "ann"),
        ({"client-certificate-data": crt, "client-key-data": key}, "ann"),
        ({"token": logins.token, "as": "bob", "as-groups": ["a", "b"]}, "bob"),
        ({"token": logins.token, "exec": {"apiVersion": V1, "command": "false", "interactiveMode": "Never"}}, "admin"),
    ):
        logins.write(user)
        assert logins.kubectl() == logins.ours() == name


def test_the_server_is_verified_unless_the_kubeconfig_says_otherwise(logins):
    for change in ({"tls-server-name": "other.invalid"}, {"tls-server-name": "", "certificate-authority": ""}):
        logins.cluster |= change
        logins.write({"token": logins.token})
        with pytest.raises(GangschedError, match="certificate verify failed"):
            logins.ours()
        with pytest.raises(GangschedError, match="certificate verify failed"):
            connect(logins.file).request("POST", "/", {})
    logins.cluster["insecure-skip-tls-verify"] = True
    logins.write({"token": logins.token})
    assert logins.kubectl() == logins.ours() == "admin"


def test_a_plugin_shows_its_prompt_and_gets_the_cluster_info_that_kubectl_gives(logins, capfd):
    logins.cluster["extensions"] = [{"name": "client.authentication.k8s.io/exec", "extension": {"audience": "x"}}]
    logins.plugin({"token": logins.token}, provideClusterInfo=True)
    seen = [(ask(), json.loads((logins.folder / "info").read_text())) for ask in (logins.kubectl, logins.ours)]
    assert seen[0] == seen[1]
    assert capfd.readouterr().err == "enter the code\n"


@pytest.mark.parametrize("year, second", [(2000, "bob"), (2999, "ann")])
def test_a_plugins_certificate_is_kept_until_it_expires(logins, year, second):
    logins.plugin(logins.certificate("ann") | {"expirationTimestamp": f"{year}-01-01T00:00:00Z"})
    client = connect(logins.file)
    assert logins.kubectl() == logins.ours(client) == "ann"
    logins.plugin(logins.certificate("bob"))
    assert logins.ours(client) == second


def test_proxy_url_tunnels_to_the_server_and_its_password_is_never_shown(logins):
    def tunnel():
        with listener.accept()[0] as near, socket.create_connection(("127.0.0.1", port)) as far:
            asked.append(near.recv(4096))
            near.sendall(b"HTTP/1.0 200 OK\r\n\r\n")
            while data := (source := select.select([near, far], [], [])[0][0]).recv(65536):
                (far if source is near else near).sendall(data)

    asked, port = [], int(logins.plane.url.rpartition(":")[2])
    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=tunnel, daemon=True).start()
        logins.cluster["proxy-url"] = f"http://ann:hunter2@127.0.0.1:{listener.getsockname()[1]}"
        logins.write({"token": logins.token})
        assert logins.ours() == "admin"
    assert base64.b64encode(b"ann:hunter2") in asked[0]
    with pytest.raises(GangschedError, match="no answer") as caught:
        logins.ours()
    assert "hunter2" not in str(caught.value)


def test_a_plugin_may_answer_in_yaml(logins):
    logins.plugin({})
    status = f"status:\n  token: '{logins.token}'\n  expirationTimestamp: 2999-01-01T00:00:00Z\n"
    (logins.folder / "reply").write_text(f"apiVersion: {V1}\nkind: ExecCredential\n{status}")
    assert logins.kubectl() == logins.ours() == "admin"


def test_a_refused_token_is_renewed(logins):
    logins.plugin({"token": "revoked"})
    client = connect(logins.file)
    with pytest.raises(GangschedError, match="401"):
        logins.ours(client)
    logins.plugin({"token": logins.token})
    assert logins.ours(client) == "admin"


@pytest.mark.parametrize(
    "status, fields, message",
    [
        ({}, {"command": "no-such-login", "installHint": "Install it\nfirst."}, "not found. Install it first."),
        ({}, {"interactiveMode": "Always"}, "not a terminal"),
        ({}, {"args": ["-c", "echo hunter2; exit 3"]}, "exit code 3"),
        ({}, {"args": ["-c", "echo hunter2"]}, "did not print an ExecCredential"),
        ({}, {"args": "hunter2"}, "as a list"),
        ({}, {}, "neither a token nor a certificate"),
        ({"token": "hunter2\n"}, {}, "line breaks"),
        ({"clientCertificateData": "x", "clientKeyData": "hunter2"}, {}, "PEM"),
    ],
)
def test_a_login_that_kubectl_refuses_is_explained_without_its_secret(logins, status, fields, message):
    logins.plugin(status, **fields)
    with pytest.raises(GangschedError, match=message) as caught:
        logins.ours()
    assert (logins.kubectl(), "hunter2" in str(caught.value)) == (None, False)


def test_the_authority_is_read_again_when_its_file_changes(logins, monkeypatch):
    monkeypatch.setattr("gangsched.live.client.login._REREAD_AUTHORITY_SECONDS", 0)
    right, file = Path(logins.cluster["certificate-authority"]).read_text(), logins.folder / "ca.crt"
    file.write_text(logins.certificate("another")["clientCertificateData"])
    logins.cluster["certificate-authority"] = str(file)
    logins.write({"token": logins.token})
    client = connect(logins.file)
    with pytest.raises(GangschedError, match="certificate verify failed"):
        logins.ours(client)
    for text in (right, right[:100], ""):  # a half-written file changes nothing
        file.write_text(text)
        assert logins.ours(client) == "admin"
