"""The default of ``retry`` lets a chosen sort decide."""

import pytest

from gangsched import Engine, make_node, make_pod_group, make_pods
from gangsched.config import load_config
from gangsched_framework.durations import DURATION
from tests.plugins.queue_sort.elastic import sorted_by


class ShortestFirst:
    def sort_key(self, job):
        return (job.duration,)


class Filter:
    def filter(self, state, pod, node): ...


class Permit:
    def permit(self, state, pod, node_name): ...


def gang(name, duration):
    group = make_pod_group(name).min_count(2).annotation(DURATION, duration).obj()
    return [group, *make_pods(2, name).in_group(name).requests(gpu=4).obj()]


def second_to_start(engine):
    """The timer of the long gang fires first after the release."""
    engine.apply(make_node("n1").capacity(gpu=8).obj())
    for arrival, name, duration in (("0s", "first", "100s"), ("10s", "long", "2h"), ("11s", "short", "1h")):
        engine.run_until(arrival)
        engine.apply(gang(name, duration))
    engine.run_until("10m")
    return engine.cluster.pods[next(iter(engine.bindings))].group_name


@pytest.mark.parametrize(
    "plugins, options, second",
    [
        ([ShortestFirst], {}, "short"),
        ([ShortestFirst, Filter], {}, "short"),
        ([ShortestFirst, Permit], {"retry": "on-release"}, "short"),
        ([ShortestFirst, Permit], {"retry": "backoff"}, "long"),
        ([ShortestFirst], {"retry": "backoff"}, "long"),
        ([ShortestFirst], {"policy": "kube"}, "long"),
    ],
)
def test_a_sort_decides_unless_the_timers_are_asked_for(plugins, options, second):
    engine = Engine(plugins=plugins, finish_by_duration=True, **options)
    assert second_to_start(engine) == second
    assert engine.warnings == []


def test_a_permit_plugin_keeps_the_timers_and_a_warning_asks_for_the_mode():
    engine = Engine(plugins=[ShortestFirst, Permit], on_warning=lambda _: None)
    (warning,) = engine.warnings
    assert engine.config.retry == "backoff"
    assert 'can overrule ShortestFirst, but plugin "Permit"' in warning


@pytest.mark.parametrize(
    "document, retry",
    [
        (sorted_by("DRF"), "on-release"),
        (sorted_by("DRF") | {"retry": "backoff"}, "backoff"),
        (sorted_by("PrioritySort"), "backoff"),
    ],
)
def test_a_file_follows_the_same_rule(document, retry):
    assert load_config(document).retry == Engine(document).config.retry == retry


def test_a_backfill_plugin_selects_on_release():
    assert Engine(plugins=["EasyBackfill"]).config.retry == "on-release"


@pytest.mark.parametrize("options, second", [({}, "short"), ({"retry": "backoff"}, "long")])
def test_reconfigure_takes_the_new_mode_unless_the_old_one_was_an_argument(options, second):
    engine = Engine(finish_by_duration=True, **options)
    engine.reconfigure(Engine(policy="sjf").config)
    assert second_to_start(engine) == second
