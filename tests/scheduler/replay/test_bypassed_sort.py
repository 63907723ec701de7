"""A chosen sort decides a replay's order, unless the user asks for backoff timers, which can overrule it."""

import pytest

from gangsched import replay_trace

ROWS = [{"submit": at, "duration": duration, "gpus": 8} for at, duration in enumerate((100, 100, 10, 50))]
CONFIG = {
    "apiVersion": "kubescheduler.config.k8s.io/v1",
    "kind": "KubeSchedulerConfiguration",
    "profiles": [{"plugins": {"queueSort": {"enabled": [{"name": "DRF"}]}}}],
}


class Shortest:
    name = "Shortest"

    def sort_key(self, job):
        return job.duration


def starts(**options):
    return [pod["bound"] for pod in replay_trace(ROWS, "1x8gpu", quiet=True, **options).pods]


def test_the_sort_decides_unless_backoff_is_stated():
    assert starts(plugins=[Shortest]) == starts(plugins=[Shortest], retry="on-release") == [0, 160, 100, 110]
    assert starts(plugins=[Shortest], retry="backoff") == [0, 108, 208, 220]


@pytest.mark.parametrize(
    ("options", "retry"),
    [
        ({"config": CONFIG}, "on-release"),
        ({"config": CONFIG | {"retry": "backoff"}}, "backoff"),
        ({"plugins": ["QueueDRF"], "policy": "kube"}, "backoff"),
        ({}, "backoff"),
    ],
)
def test_only_a_chosen_sort_without_a_stated_mode_or_policy_drops_the_timers(options, retry):
    has_no_gaps = sorted(starts(**options))[:2] == [0, 100]
    assert has_no_gaps == (retry == "on-release")
