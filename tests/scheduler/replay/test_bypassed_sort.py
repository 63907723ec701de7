"""A replay says once that backoff timers can overrule a chosen sort, and its advice lets the sort decide."""

import pytest

from gangsched import make_pod_group, make_pods, replay_trace

ROWS = [{"submit": at, "duration": duration, "gpus": 8} for at, duration in enumerate((100, 100, 10, 50))]
NOTE = "backoff timers, which can overrule"
CONFIG = {
    "apiVersion": "kubescheduler.config.k8s.io/v1",
    "kind": "KubeSchedulerConfiguration",
    "profiles": [{"plugins": {"queueSort": {"enabled": [{"name": "DRF"}]}}}],
}


class Shortest:
    name = "Shortest"

    def sort_key(self, job):
        return job.duration


def test_the_advised_retries_let_the_sort_decide(capsys):
    def starts(**options):
        return [pod["bound"] for pod in replay_trace(ROWS, "1x8gpu", plugins=[Shortest], **options).pods]

    assert starts() == [0, 108, 208, 220]
    assert capsys.readouterr().err.count(f"{NOTE} Shortest") == 1
    assert starts(retry="on-release") == [0, 160, 100, 110]
    assert starts(retry="backoff") == [0, 108, 208, 220]
    assert NOTE not in capsys.readouterr().err


@pytest.mark.parametrize(
    "jobs, nodes, options, notes",
    [
        (4, "1x8gpu", {"config": CONFIG}, 1),
        (4, "1x8gpu", {"plugins": ["QueueDRF"], "policy": "kube"}, 1),
        (4, "1x8gpu", {"config": CONFIG | {"retry": "backoff"}}, 0),
        (4, "1x8gpu", {}, 0),
        (4, "1x8gpu", {"plugins": [Shortest], "policy": "fifo"}, 0),
        (4, "1x8gpu", {"plugins": [Shortest], "policy": "volcano"}, 0),
        (4, "4x8gpu", {"plugins": [Shortest]}, 0),
        (2, "1x8gpu", {"plugins": [Shortest]}, 0),
    ],
)
def test_the_note_needs_a_chosen_sort_default_retries_and_two_waiting_gangs(jobs, nodes, options, notes, capsys):
    replay_trace(ROWS[:jobs], nodes, **options)
    assert capsys.readouterr().err.count(NOTE) == notes


def test_turns_of_gangs_that_all_fit_cause_no_note(capsys):
    elastic = [
        [make_pod_group(name).min_count(1).obj(), *make_pods(4, name).requests(gpu=1).in_group(name).obj()]
        for name in "ab"
    ]
    trace = [{"gangsched_trace": 1}, *({"t": 0, "add": gang} for gang in elastic)]
    result = replay_trace(trace, "1x8gpu", plugins=["DRF"])
    assert [pod["bound"] for pod in result.pods] == [0] * 8
    assert NOTE not in capsys.readouterr().err
