"""deploy/ on a real API server. There is no kubelet, so the test starts the Deployment's command itself."""

import json
import re
import shutil
import sys

import urllib3

from tests.scheduler.live.control_plane import DEPLOY, eventually
from tests.scheduler.live.objects import job

IN_A_POD = """
from gangsched.cli.main import main
from gangsched.live.client import kubeconfig
kubeconfig.SERVICE_ACCOUNT = "account"
main()
"""


def get(process, path):
    port = re.search(r"on port (\d+)", process.log.read_text())[1]
    answer = urllib3.request("GET", f"http://127.0.0.1:{port}{path}")
    return answer.status, answer.data.decode()


def test_the_deployments_arguments_and_service_account_bind_a_gang(plane):
    plane.kubectl("label", "namespace", "kube-system", "pod-security.kubernetes.io/warn=restricted")
    plane.kubectl("apply", "--server-side", "--warnings-as-errors", "-k", DEPLOY)
    deployment = json.loads(plane.kubectl("get", "-n", "kube-system", "deployment/gangsched", "-o", "json"))["spec"]
    spec = deployment["template"]["spec"]
    (container,) = spec["containers"]
    (account := plane.folder / "account").mkdir()
    shutil.copy(plane.folder / "server.crt", account / "ca.crt")
    (account / "token").write_text(plane.kubectl("create", "token", "-n", "kube-system", spec["serviceAccountName"]))
    address = f"$(POD_IP):{container['ports'][0]['containerPort']}"
    command = [sys.executable, "-c", IN_A_POD, *(each.replace(address, "127.0.0.1:0") for each in container["args"])]
    env = {"KUBERNETES_SERVICE_HOST": "127.0.0.1", "KUBERNETES_SERVICE_PORT": plane.url.rpartition(":")[2]}
    assert deployment["replicas"] == 2
    leader = plane.spawn(command, **env).says("scheduling pods with").says("2 of 2 nodes, such as n1, have no taint")
    standby = plane.spawn(command, **env).says("standing by")
    plane.create(*job("train", 2, cpu=4))
    scheduled = 'scheduler_schedule_attempts_total{profile="gangsched",result="scheduled"} 2.0'
    eventually(lambda: scheduled in get(leader, "/metrics")[1])
    assert sorted(plane.bindings().values()) == ["n1", "n2"]
    for copy, leads in ((standby, 0), (leader, 1)):
        for probe in ("livenessProbe", "readinessProbe"):
            assert get(copy, container[probe]["httpGet"]["path"]) == (200, "ok")
        assert f'leader_election_master_status{{name="gangsched"}} {leads}.0' in get(copy, "/metrics")[1]
        assert copy.stop() == 0
    plane.kubectl("delete", "-n", "kube-system", "deployment/gangsched")
