"""A real API server accepts what ``to_manifest`` writes, under strict field validation."""

from contextlib import suppress
from random import Random

import pytest

from gangsched import to_manifest
from gangsched_framework.testing import make_pod
from tests.properties.test_written_manifests import node, pods
from tests.scheduler.live.control_plane import ApiError, collection, eventually, path_of

OF_CLASSES = ("priority", "preemptionPolicy", "overhead")
"""Admission takes these fields only from a PriorityClass or a RuntimeClass."""


def create(plane, manifest):
    return plane.admin.request("POST", collection(manifest), manifest, fieldValidation="Strict", dryRun="All")


def test_the_server_accepts_written_nodes(plane):
    for seed in range(20):
        manifest = to_manifest(node("written", Random(seed), set()))
        assert create(plane, manifest)["status"]["allocatable"] == manifest["status"]["allocatable"]
    with pytest.raises(ApiError, match="unknown field"):
        create(plane, {**manifest, "spec": {"taint": []}})


def test_the_server_accepts_written_pods(plane):
    for seed in range(80):
        manifest = to_manifest(pods(make_pod("written"), Random(seed), set()))
        spec = {key: value for key, value in manifest["spec"].items() if key not in OF_CLASSES}
        assert create(plane, {**manifest, "spec": spec})["spec"].get("affinity") == spec.get("affinity")


def test_the_server_accepts_a_priority_and_an_overhead_that_match_its_classes(plane):
    named = {"metadata": {"name": "written"}}
    priority = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "value": 5, "preemptionPolicy": "Never"}
    runtime = {"apiVersion": "node.k8s.io/v1", "kind": "RuntimeClass", "handler": "vm"}
    classes = [priority | named, runtime | named | {"overhead": {"podFixed": {"cpu": "100m"}}}]
    manifest = to_manifest(make_pod("written").priority(5).preemption_policy("Never").overhead(cpu="100m").obj())
    manifest["spec"] |= {"priorityClassName": "written", "runtimeClassName": "written"}

    def accepted():
        with suppress(ApiError):  # admission learns of the classes through a watch
            return create(plane, manifest)

    plane.create(*classes)
    try:
        assert eventually(accepted)["spec"]["priority"] == 5
    finally:
        for each in classes:
            plane.delete(path_of(each))
