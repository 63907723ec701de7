"""A snapshot and a recording hold the custom kinds that plugins read, or say that they do not."""

import json
from pathlib import Path

from gangsched import Engine
from gangsched.controllers import Controller
from gangsched.live.recording.record import Recorder
from tests.claim_manifests import manifest
from tests.scheduler.cli.command import gangsched, gangsched_json
from tests.scheduler.host.server.test_custom_kinds import Bans, ban
from tests.scheduler.live.objects import COSCHEDULING, nodes, pod
from tests.scheduler.live.scripted import changed, stored

LIVE = ("--context", "prod")
PLUGIN = ("--plugin", f"{Bans.__module__}:Bans")
QUOTA = manifest(COSCHEDULING, "ElasticQuota", "q", spec={"max": {"cpu": "2"}})
QUOTA["metadata"]["namespace"] = "default"


class AlsoController(Controller):
    def filter(self, state, pod, node):
        return None

    def on_time(self, *_):
        pass


def dumped(kind, *options):
    return [each for each in json.loads(gangsched("dump", *LIVE, *options).stdout)["items"] if each["kind"] == kind]


def test_a_dump_holds_each_elastic_quota_once_with_or_without_a_plugin(serve):
    serve(*nodes(1), QUOTA)
    for options in ((), ("--plugin", "CapacityScheduling")):
        assert [each["spec"] for each in dumped("ElasticQuota", *options)] == [QUOTA["spec"]]


def test_an_answer_uses_a_plugins_kind_or_says_that_the_dump_lacks_it(serve):
    serve(*nodes(1), ban("n1"), pod("p"))
    Path("with.json").write_text(gangsched("dump", *LIVE, *PLUGIN).stdout)
    Path("without.json").write_text(gangsched("dump", *LIVE).stdout)
    for source in (LIVE, ("-f", "with.json")):
        assert "banned" in gangsched("why", "pod/p", *source, *PLUGIN).stdout
    answer = gangsched_json("why", "pod/p", "-f", "without.json", *PLUGIN)
    assert "what could not be listed in the cluster: bans.example.com" in answer["notModelled"]


def test_a_plugins_kind_that_the_server_lacks_causes_a_warning(serve):
    serve(*nodes(1))
    assert "cannot list bans.example.com" in gangsched("dump", *LIVE, *PLUGIN).stderr


def test_a_recording_has_each_change_of_a_quotas_spec_and_none_of_its_status(tmp_path):
    kinds, path = Engine(plugins=["CapacityScheduling"]).decoder.context.kinds, tmp_path / "r.jsonl"
    recorder, quota = Recorder(path, "test", "2026-01-01T00:00:00Z", print, kinds=kinds), stored(QUOTA)
    for second, patch in enumerate(({}, {"status": {"used": {"cpu": "1"}}}, {"spec": {"max": {"cpu": "3"}}})):
        recorder.write(changed(stored(quota, **patch)), second * 1000)
    recorder.close()
    assert [json.loads(line)["t"] for line in path.read_text().splitlines()[1:]] == [0, 2]


def test_schedule_refuses_a_plugin_that_is_also_a_controller(serve):
    client = serve(*nodes(1))
    result = gangsched("schedule", *LIVE, "--plugin", f"{__name__}:AlsoController")
    assert (result.exit_code, "schedule runs no controllers" in result.stderr, client.requests) == (2, True, [])
