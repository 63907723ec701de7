"""A real etcd and kube-apiserver on loopback, with their own credentials and the shipped RBAC. There is no kubelet."""

import json
import os
import secrets
import shutil
import signal
import socket
import subprocess
import sys
import time
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import yaml

from gangsched.live.client.api import ApiError
from gangsched.live.client.kubeconfig import connect
from gangsched.live.client.resources import collection_path
from tests.scheduler.live.objects import COSCHEDULING, VOLCANO

DEPLOY = Path(__file__).parents[3] / "deploy"
PROGRAMS = Path(os.environ.get("GANGSCHED_KUBE_BIN", "")).absolute()
INSTALLED = "GANGSCHED_KUBE_BIN" in os.environ
ABSENT = "needs etcd and kube-apiserver in $GANGSCHED_KUBE_BIN (docs/contribute/testing.md)"
PODS, EVENTS = "/api/v1/namespaces/default/pods", "/apis/events.k8s.io/v1/namespaces/default/events"
LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases"
GROUPS = [f"/apis/{api}/namespaces/default/podgroups" for api in (COSCHEDULING, VOLCANO)]
SERVICE_ACCOUNT = "system:serviceaccount:kube-system:gangsched"
USERS = {
    "admin": "admin,1,system:masters",
    "gangsched": f"{SERVICE_ACCOUNT},2",
    "guest": "guest,3",
}
NAMESPACED = ("Pod", "PodGroup", "PersistentVolumeClaim", "ResourceClaim", "ResourceClaimTemplate")


def eventually(look, seconds=60):
    """The first true result of ``look``."""
    deadline = time.monotonic() + seconds
    while not (result := look()):
        assert time.monotonic() < deadline, "timed out"
        time.sleep(0.1)
    return result


def collection(manifest):
    kind = manifest["kind"]
    namespace = manifest["metadata"].get("namespace", "default" if kind in NAMESPACED else "")
    return collection_path(manifest["apiVersion"], kind.lower() + ("es" if kind.endswith("s") else "s"), namespace)


def path_of(manifest):
    return f"{collection(manifest)}/{manifest['metadata']['name']}"


class Process(subprocess.Popen):
    def __init__(self, command, log, **options):
        self.log = log
        with log.open("w") as file:
            super().__init__(command, stdin=subprocess.DEVNULL, stdout=file, stderr=file, **options)

    def says(self, text):
        eventually(lambda: self.poll() is not None or text in self.log.read_text())
        assert text in self.log.read_text()
        return self

    @contextmanager
    def paused(self):
        self.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self.send_signal(signal.SIGCONT)

    def crash(self):
        self.kill()
        self.wait()

    def stop(self):
        self.terminate()
        return self.wait(30)


class PortTakenError(Exception):
    """Another process has taken a port between our choosing it and a server's binding it."""


def free_ports(count):
    with ExitStack() as stack:
        sockets = [stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(count)]
        return [each.getsockname()[1] for each in sockets]


class ControlPlane:
    def __init__(self, folder):
        self.folder, self.processes = Path(folder), []

    def start(self, attempts=3):
        try:
            self._start_on_new_ports()
        except PortTakenError:
            if attempts == 1:
                raise
            self.close()
            self.start(attempts - 1)

    def _start_on_new_ports(self):
        self._etcd, self._peer, self._port = free_ports(3)
        self.url = f"https://127.0.0.1:{self._port}"
        shutil.rmtree(self.folder / "etcd", ignore_errors=True)  # it holds the ports of an earlier attempt
        self._write_credentials()
        etcd, peer = f"http://127.0.0.1:{self._etcd}", f"http://127.0.0.1:{self._peer}"
        self.etcd = self._program(
            f"etcd --data-dir etcd --unsafe-no-fsync --listen-client-urls {etcd} --advertise-client-urls {etcd} "
            f"--listen-peer-urls {peer} --initial-advertise-peer-urls {peer} --initial-cluster default={peer}"
        )
        self.admin = connect(self.kubeconfig("admin"))
        self.start_api_server()
        self.create(*yaml.safe_load_all((DEPLOY / "rbac.yaml").read_text()))
        self.wait_for("/api/v1/namespaces/default")

    def start_api_server(self):
        self.api_server = self._program(
            f"kube-apiserver --etcd-servers http://127.0.0.1:{self._etcd} --secure-port {self._port} "
            "--bind-address 127.0.0.1 --advertise-address 127.0.0.1 --endpoint-reconciler-type none "
            "--cert-dir certs --tls-cert-file server.crt --tls-private-key-file server.key "
            "--client-ca-file server.crt --token-auth-file tokens.csv --anonymous-auth=false --authorization-mode RBAC "
            f"--service-cluster-ip-range 192.0.2.0/24 --service-account-issuer {self.url} "
            "--service-account-key-file server.key --service-account-signing-key-file server.key "
            "--kubelet-preferred-address-types InternalIP "
            "--disable-admission-plugins TaintNodesByCondition,ServiceAccount,StorageObjectInUseProtection"
        )
        self.wait_for("/apis/rbac.authorization.k8s.io/v1/clusterrolebindings/system:discovery")
        self.wait_for("/api/v1/namespaces/kube-system")

    def wait_for(self, path):
        def answer():
            for server in (self.etcd, self.api_server):
                if server.poll() is not None:
                    log = server.log.read_text()
                    error = PortTakenError if "address already in use" in log else AssertionError
                    raise error(log[-2000:])
            with suppress(ApiError):
                return self.admin.request("GET", path)

        eventually(answer, 180)

    def allows(self, user, verb, resource, **attributes):
        """Whether the server allows that request by now. A changed role takes effect only after a moment."""
        spec = {"user": user, "resourceAttributes": {"verb": verb, "resource": resource, **attributes}}
        review = self.admin.request("POST", "/apis/authorization.k8s.io/v1/subjectaccessreviews", {"spec": spec})
        return review["status"]["allowed"]

    def component(self, command):
        """Start kube-scheduler or kube-controller-manager, without a port of its own."""
        own = "--kubeconfig admin.kubeconfig --bind-address 127.0.0.1 --secure-port 0 --leader-elect=false"
        return self._program(f"{command} {own}")

    def gangsched(self, *args, user="gangsched"):
        return self.spawn([sys.executable, "-m", "gangsched", *args, "--kubeconfig", self.kubeconfig(user)])

    def kubectl(self, *args):
        process = self.spawn([PROGRAMS / "kubectl", "--kubeconfig", self.kubeconfig("admin"), *args])
        assert process.wait(120) == 0, process.log.read_text()
        return process.log.read_text()

    def empty(self):
        for path in (PODS, EVENTS, LEASES, *GROUPS, "/api/v1/nodes"):
            self.delete(path)

    def kubeconfig(self, user):
        return str(self.folder / f"{user}.kubeconfig")

    def create(self, *manifests):
        return [self.admin.request("POST", collection(each), each, timeout=60) for each in manifests]

    def delete(self, path):
        self.admin.request("DELETE", path, {"gracePeriodSeconds": 0}, timeout=120)

    def items(self, path):
        return {each["metadata"]["name"]: each for each in self.admin.get(path)["items"]}

    def bindings(self):
        return {name: on for name, pod in self.items("/api/v1/pods").items() if (on := pod["spec"].get("nodeName"))}

    def close(self):
        for process in reversed(self.processes):
            process.crash()

    def _write_credentials(self):
        openssl = "openssl req -x509 -newkey rsa:2048 -nodes -keyout server.key -out server.crt -subj /CN=test"
        extensions = "-addext subjectAltName=IP:127.0.0.1 -addext keyUsage=digitalSignature,keyCertSign"
        subprocess.run(f"{openssl} {extensions}".split(), cwd=self.folder, check=True, capture_output=True)
        tokens = {user: secrets.token_hex() for user in USERS}
        (self.folder / "tokens.csv").write_text("".join(f"{tokens[user]},{USERS[user]}\n" for user in USERS))
        for user, token in tokens.items():
            config = {
                "apiVersion": "v1",
                "kind": "Config",
                "current-context": "test",
                "contexts": [{"name": "test", "context": {"cluster": "test", "user": user}}],
                "clusters": [{"name": "test", "cluster": {"server": self.url, "certificate-authority": "server.crt"}}],
                "users": [{"name": user, "user": {"token": token}}],
            }
            Path(self.kubeconfig(user)).write_text(json.dumps(config))

    def _program(self, command):
        name, *args = command.split()
        return self.spawn([PROGRAMS / name, *args])

    def spawn(self, command, **more):
        """The environment names no other cluster, kubeconfig or proxy to fall back to."""
        env = {name: value for name, value in os.environ.items() if name.startswith(("PYTHON", "PATH", "LD_"))}
        env |= {"HOME": str(self.folder), "KUBECONFIG": self.kubeconfig("guest"), **more}
        self.processes.append(Process(command, self.folder / f"{len(self.processes)}.log", cwd=self.folder, env=env))
        return self.processes[-1]
