"""``gangsched dump``, and both ways to a dump that docs/guides/cluster.md shows. No test here opens a socket."""

import json
import os
import subprocess
from pathlib import Path

import pytest
import yaml

from gangsched.live.client.resources import AUTOSCALER_STATUS, SNAPSHOT, collection_path
from tests.claim_manifests import manifest
from tests.docs.pages import ROOT, assert_shown, blocks
from tests.scheduler.cli.command import gangsched
from tests.scheduler.live.objects import nodes, pod

GUIDE = "docs/guides/cluster.md#dump-a-cluster"
DUMP = ("dump", "--context", "prod")


def stuck_gang():
    """The cluster of examples/why, with the four pods of its job."""
    texts = [(ROOT / f"examples/why/{name}.yaml").read_text() for name in ("cluster", "fragmentation")]
    cluster, (group, job) = map(yaml.safe_load_all, texts)
    members = [manifest("v1", "Pod", f"train-{index}", spec=job["spec"]["template"]["spec"]) for index in range(4)]
    return [*cluster, group, *members]


def test_the_dump_of_the_guide_feeds_why_whatif_and_run(serve):
    client = serve(*stuck_gang())
    take, ask = blocks(GUIDE, "console")
    command, file = take.removeprefix("$ gangsched ").split(">")
    taken = gangsched(*command.split())
    assert (taken.exit_code, taken.stderr) == (0, "")
    assert {each.method for each in client.requests} == {"GET"}
    Path(file.strip()).write_text(taken.stdout)

    command, _, shown = ask.partition("\n")
    assert_shown(command, shown, gangsched(*command.split()[2:]))
    assert "1 started" in gangsched("whatif", "-f", "dump.json", "--add-nodes", "2").stdout
    assert gangsched("run", "-f", "dump.json", "--nodes", "2x8gpu").exit_code == 0


def test_a_dump_asks_for_every_kind_of_a_snapshot_and_for_a_users_kind(serve):
    client = serve(*nodes(1))
    assert gangsched(*DUMP, "--plugin", f"{ROOT}/examples/app_wrapper.py:AppWrapper").exit_code == 0
    wanted = {collection_path(each.api_versions[0], each.plural) for each in SNAPSHOT}
    wanted |= {AUTOSCALER_STATUS, "/apis/workload.codeflare.dev/v1beta2/appwrappers"}
    assert wanted <= {each.path for each in client.requests}


@pytest.mark.parametrize("output", ["json", "yaml"])
def test_a_dump_drops_credentials_and_keeps_the_scheduler_name(serve, output):
    serve(*nodes(1), pod("p", containers=[{"name": "c", "env": [{"name": "KEY", "value": "hunter2"}]}]))
    text = gangsched(*DUMP, "-o", output).stdout
    assert "hunter2" not in text
    assert yaml.safe_load(text)["items"][-1]["spec"]["schedulerName"] == "gangsched"


@pytest.mark.parametrize("path", ["/api/v1/nodes", "/api/v1/pods"])
def test_there_is_no_dump_without_all_nodes_and_pods(serve, path):
    serve(*nodes(1), forbidden=(path,))
    result = gangsched(*DUMP)
    assert (result.exit_code, result.stdout) == (2, "")
    assert "403" in result.stderr


def test_another_forbidden_kind_draws_a_warning(serve):
    serve(*nodes(1), forbidden=("/resourcequotas",))
    result = gangsched(*DUMP)
    assert (result.exit_code, [each["kind"] for each in json.loads(result.stdout)["items"]]) == (
        0,
        ["Snapshot", "Node"],
    )
    assert "forbidden to list resourcequotas" in result.stderr


def test_the_kubectl_lines_name_every_kind_of_a_snapshot_and_no_secret(tmp_path):
    wanted = {str(each) for each in SNAPSHOT}
    others = "secrets configmaps controllerrevisions.apps events.events.k8s.io pods.metrics.k8s.io nodes.longhorn.io"
    kubectl = tmp_path / "kubectl"
    kubectl.write_text(
        f'#!/bin/sh\ncase $1 in api-resources) printf "%s\\n" {" ".join(wanted)} {others};; get) echo "$2";; esac'
    )
    kubectl.chmod(0o700)
    environment = {"PATH": f"{tmp_path}{os.pathsep}{os.environ['PATH']}"}
    subprocess.run(["sh", "-ec", blocks(GUIDE, "sh")[-1]], cwd=tmp_path, env=environment, check=True)
    kinds, _ = (tmp_path / "dump.json").read_text().splitlines()
    assert set(kinds.split(",")) == wanted
