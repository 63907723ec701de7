"""``dump``, ``record`` and ``schedule`` read a plugin's custom kinds from a real API server."""

import inspect
import json

import pytest

from gangsched import replay_trace
from tests.scheduler.cli.command import gangsched
from tests.scheduler.host.server.test_custom_kinds import BAN, Bans, ban
from tests.scheduler.live.control_plane import eventually
from tests.scheduler.live.objects import crd, pod
from tests.scheduler.live.test_real_server import READY, command

PLUGIN = ("--plugin", f"{inspect.getfile(Bans)}:Bans")
BANS = "/apis/example.com/v1/bans"
READER = "/apis/rbac.authorization.k8s.io/v1/clusterroles/gangsched-reader"


@pytest.fixture
def bans(plane):
    """The kind Ban, and one for each node."""
    definition, rules = crd(BAN.api_version, BAN.kind), plane.admin.get(READER)["rules"]
    definition["spec"]["scope"] = "Cluster"
    plane.create(definition)
    plane.wait_for(BANS)
    plane.create(ban("n1", password="hunter2"), ban("n2"))
    yield
    plane.admin.request("PATCH", READER, {"rules": rules})
    plane.delete(f"/apis/apiextensions.k8s.io/v1/customresourcedefinitions/{definition['metadata']['name']}")


def test_the_live_commands_need_a_plugins_kind_and_follow_its_changes(plane, bans):
    trace, dump = plane.folder / "bans.jsonl", plane.folder / "bans.json"
    for refused in (("schedule",), ("record", "--out", str(trace))):
        result = command(plane, *refused, *PLUGIN)
        assert (result.exit_code, "bans" in result.stderr, "403" in result.stderr) == (2, True, True)
    may_read = {"apiGroups": ["example.com"], "resources": ["bans"], "verbs": ["list", "watch"]}
    plane.admin.request("PATCH", READER, {"rules": [*plane.admin.get(READER)["rules"], may_read]})

    plane.create(pod("p"))
    dump.write_text(eventually(lambda: '"Ban": 2' in (text := command(plane, "dump", *PLUGIN).stdout) and text))
    assert "banned" in gangsched("why", "pod/p", "-f", str(dump), *PLUGIN).stdout

    recorder = plane.gangsched("record", "--out", trace, *PLUGIN).says("recording to")
    plane.gangsched("schedule", *PLUGIN).says(READY).says("banned")
    plane.delete(f"{BANS}/n2")
    assert eventually(plane.bindings) == {"p": "n2"}
    eventually(lambda: "ran-on" in trace.read_text())
    assert recorder.stop() == 0
    assert "hunter2" not in dump.read_text() + trace.read_text()
    assert [json.loads(line)["delete"] for line in trace.read_text().splitlines() if '"delete"' in line] == [
        {"kind": "Ban", "name": "n2"}
    ]
    assert replay_trace(trace, plugins=[Bans]).bindings == {"default/p": "n2"}
    assert replay_trace(trace).bindings == {"default/p": "n1"}
