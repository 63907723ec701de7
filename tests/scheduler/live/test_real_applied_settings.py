"""``whatif`` gives a service the strategy, the pause and the replicas that it gets on a real API server."""

import json
from copy import deepcopy
from typing import NamedTuple

import pytest

from gangsched.manifests.dumps.fields_of_others import LAST_APPLIED, fields_of_others
from gangsched.manifests.dumps.template_fields import may_be_filled_in, stated_settings
from gangsched.manifests.reading.unchecked import dig
from gangsched.whatif.merging import merged
from tests.dump_manifests import dumped
from tests.rollout_manifests import dumped_deployment, nodes, service
from tests.scheduler.cli.command import gangsched
from tests.scheduler.why.manifests import loaded

CLIENT_SIDE = ("apply",)
SERVER_SIDE = ("apply", "--server-side", "--force-conflicts")
OTHER_APPLIER = (*SERVER_SIDE, "--field-manager", "other")
TOOLS = {"client": CLIENT_SIDE, "server": SERVER_SIDE, "takeover": OTHER_APPLIER}
"""In a takeover, a client has applied a manifest without any setting before, and left its annotation."""


class Story(NamedTuple):
    """The settings in the first manifest, in somebody else's patch, and in the second manifest."""

    first: dict
    patch: dict
    second: dict
    kind: str = "Deployment"


def rolling(**limits):
    return {"strategy": {"rollingUpdate": limits}}


def updating(**limits):
    return {"updateStrategy": {"rollingUpdate": limits}}


THREE = {"replicas": 3}
RECREATE = {"strategy": {"type": "Recreate", "rollingUpdate": None}}
ONLY_TYPE = {"strategy": {"type": "RollingUpdate"}}
ON_DELETE = {"updateStrategy": {"type": "OnDelete", "rollingUpdate": None}}
STORIES = {
    "patched-limit": Story(THREE, rolling(maxSurge=0, maxUnavailable=1), THREE),
    "dropped-limit": Story(THREE | rolling(maxSurge=0, maxUnavailable=1), {}, THREE),
    "patched-beside-a-limit": Story(rolling(maxSurge=2), rolling(maxUnavailable=0), rolling(maxSurge=2)),
    "patched-beside-a-dropped-limit": Story(rolling(maxSurge=2), rolling(maxUnavailable=0), {}),
    "patched-beside-the-type": Story(ONLY_TYPE, rolling(maxUnavailable=0), ONLY_TYPE),
    "patched-in-an-empty-strategy": Story({"strategy": {}}, rolling(maxUnavailable=0), {"strategy": {}}),
    "patched-type": Story(THREE, RECREATE, THREE),
    "dropped-type": Story({"strategy": {"type": "Recreate"}}, {}, {}),
    "overruled-type": Story({}, RECREATE, ONLY_TYPE),
    "patched-pause": Story(THREE, {"paused": True}, THREE),
    "dropped-pause": Story({"paused": True}, {}, {}),
    "overruled-pause": Story({}, {"paused": True}, {"paused": False}),
    "scaled": Story({}, THREE, {}),
    "dropped-replicas": Story(THREE, {}, {}),
    "scaled-and-dropped-replicas": Story({"replicas": 2}, THREE, {}),
    "patched-on-delete": Story({}, ON_DELETE, {}, "StatefulSet"),
    "patched-partition": Story({}, updating(partition=2), {}, "StatefulSet"),
    "dropped-partition": Story(updating(partition=2), {}, {}, "StatefulSet"),
    "partition-beside-the-type": Story(
        {}, updating(partition=2), {"updateStrategy": {"type": "RollingUpdate"}}, "StatefulSet"
    ),
}


def manifest_of(name, settings, image="v1", kind="Deployment"):
    manifest = service(kind, image)
    manifest["metadata"] = {"name": name}
    del manifest["spec"]["replicas"]
    manifest["spec"] |= deepcopy(settings)
    return manifest


class Played(NamedTuple):
    """Each story's workload by its name: in two forms before the second manifest, and after it."""

    with_managers: dict
    of_dump: dict
    after: dict


def play(plane, tool):
    def send(command, settings_of, image="v1"):
        items = [manifest_of(name, settings_of(story), image, story.kind) for name, story in STORIES.items()]
        (plane.folder / "services.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
        plane.kubectl(*command, "-f", "services.json")

    def by_name(text):
        return {each["metadata"]["name"]: each for each in json.loads(text)["items"] if "metadata" in each}

    def listed():
        return by_name(plane.kubectl("get", "deployments,statefulsets", "-o", "json", "--show-managed-fields"))

    if tool == "takeover":
        send(CLIENT_SIDE, lambda story: RECREATE if dig(story.first, "strategy", "type") == "Recreate" else {})
    send(TOOLS[tool], lambda story: story.first)
    for name, story in STORIES.items():
        if story.patch:
            path = f"/apis/apps/v1/namespaces/default/{story.kind.lower()}s/{name}"
            plane.admin.request("PATCH", path, {"spec": story.patch}, timeout=120)
    with_managers = listed()
    of_dump = by_name(gangsched("dump", "--kubeconfig", plane.kubeconfig("admin")).stdout)
    send(TOOLS[tool], lambda story: story.second, "v2")
    return Played(with_managers, of_dump, listed())


@pytest.fixture(scope="module", params=TOOLS)
def played(request, servers):
    try:
        return play(servers, request.param)
    finally:
        for resource in ("deployments", "statefulsets"):
            servers.delete(f"/apis/apps/v1/namespaces/default/{resource}")


def settings_of(workload):
    """The settings that differ from their defaults."""
    fields = (field for field in stated_settings(workload) if not may_be_filled_in(workload, field))
    values = {field: dig(workload, "spec", *field) for field in fields}
    return {("replicas",): 1, ("paused",): False} | values


def predicted(stored, name):
    story = STORIES[name]
    return settings_of(merged(manifest_of(name, story.second, "v2", story.kind), stored, fields_of_others(stored)))


@pytest.mark.parametrize("form", ["with_managers", "of_dump"])
def test_the_merged_settings_are_those_of_the_server(played, form):
    stored = getattr(played, form)
    real = {name: settings_of(played.after[name]) for name in STORIES}
    assert {name: predicted(stored[name], name) for name in STORIES} == real


@pytest.mark.parametrize("played", ["client"], indirect=True)
def test_a_client_without_an_annotation_owns_the_defaults_but_has_not_stated_them(played):
    """Helm 3 sends kubectl's patches, and leaves only ``managedFields``. Those forget what others have overwritten."""
    for name in STORIES.keys() - {"scaled-and-dropped-replicas"}:
        stored = deepcopy(played.with_managers[name])
        del stored["metadata"]["annotations"][LAST_APPLIED]
        assert predicted(stored, name) == settings_of(played.after[name]), name


@pytest.mark.parametrize(
    ("name", "stuck", "words"),
    [
        ("patched-limit", [False], "completes"),
        ("dropped-limit", [True], "is stuck"),
        ("patched-type", [], "submitted again"),
        ("patched-pause", [False], "it is paused"),
    ],
)
def test_the_rollout_on_a_full_cluster_follows_the_settings(played, name, stuck, words):
    """There is no controller to make pods, so the test adds them."""
    stored = played.of_dump[name]
    stored = {**stored, "metadata": {**stored["metadata"], "name": "web"}}
    engine = loaded(*map(dumped, nodes(3)), *dumped_deployment((stored, ["n0", "n1", "n2"])))
    answer = engine.whatif(add=[manifest_of("web", STORIES[name].second, "v2")], fail_on="stranded")
    assert [each["stuck"] for each in answer.document().get("rollouts", ())] == stuck
    assert (answer.passes, words in answer.text()) == (True not in stuck, True)
