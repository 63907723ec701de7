"""Capabilities names the plugin or setting that switches a shortcut off."""

import pytest
from attrs import evolve

from gangsched import default_config
from gangsched_framework.framework import Framework
from gangsched_framework.pod_spec import PodSpec
from gangsched_framework.profile import PluginRef
from gangsched_framework.testing import FakeHandle
from gangsched_plugins.default_registry import default_registry

PROFILE = default_config().profiles[0]


class Idle:
    name = "Idle"

    def __init__(self, args, handle): ...
    def reserve(self, state, pod, node): ...

    filter = unreserve = permit = bind = post_filter = placement_feasible = pod_group_post_filter = reserve


def capabilities(profile):
    registry = default_registry()
    registry.register("Idle", Idle)
    return Framework(profile, registry, FakeHandle()).capabilities.for_spec[PodSpec()]


def test_the_default_profile_allows_every_shortcut():
    assert capabilities(PROFILE).blockers == {}


@pytest.mark.parametrize(
    ("point", "flags"),
    [
        ("filter", "columns"),
        ("postFilter", "post_filters_prepare"),
        ("reserve", "binds_plainly"),
        ("permit", "binds_plainly"),
        ("bind", "binds_plainly"),
        ("placementFeasible", "goes_on_when_placed keeps_to_placements refuses_by_kind"),
        ("podGroupPostFilter", "refuses_by_kind"),
    ],
)
def test_a_plugin_that_declares_nothing_is_named(point, flags):
    points = {**PROFILE.points, point: (PluginRef("Idle"), *PROFILE.points.get(point, ()))}
    found = capabilities(evolve(PROFILE, points=points))
    named = {flag: [each.plugin for each in blockers] for flag, blockers in found.blockers.items()}
    assert named == {flag: ["Idle"] for flag in flags.split()}
    assert not any(getattr(found, flag) for flag in named)


def test_sampling_is_blamed_on_the_profile():
    (blocker,) = capabilities(evolve(PROFILE, percentage_of_nodes_to_score=10)).blockers["all_nodes"]
    assert str(blocker) == "the profile sets percentageOfNodesToScore below 100"
