"""What a plugin's ``refusal_expires`` is asked, and which of its answers count."""

import pytest
from attrs import evolve

from gangsched import Engine
from gangsched.engine.kube.expiry import next_expiry
from tests.scheduler.engine.kube.cycles.harness import pod

NOW = 10


class Expires:
    def __init__(self, time):
        self.time, self.asked_about = time, []

    def filter(self, state, pod, node): ...

    def refusal_expires(self, pods, after):
        self.asked_about += [each.name for each in pods]
        return self.time


@pytest.mark.parametrize(("answer", "expiry"), [(NOW - 1, None), (NOW, None), (NOW + 1, NOW + 1), (None, None)])
def test_a_plugin_is_asked_about_the_pending_pods_of_its_profile_and_only_a_later_time_counts(answer, expiry):
    plugin = Expires(answer)
    pods = [pod("pending"), pod("bound", on="n"), evolve(pod("foreign"), scheduler_name="other")]
    assert next_expiry(Engine(plugins=[plugin]).core.frameworks, pods, NOW) == expiry
    assert plugin.asked_about == ["pending"]
