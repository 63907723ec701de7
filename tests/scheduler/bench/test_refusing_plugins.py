"""A built-in case ends although a plugin keeps refusing pods on their nodes."""

from datetime import timedelta

import pytest
from attrs import evolve

from gangsched.bench.cases import find
from gangsched_framework.api import error, unschedulable, wait

REFUSAL = unschedulable("no")


class RejectsTheWaiting:
    """Lets a pod wait, and rejects it together with the next one."""

    def __init__(self, args, handle):
        self.handle = handle

    def permit(self, state, pod, node_name):
        others = list(self.handle.waiting_pods)
        for waiting in others:
            waiting.reject("RejectsTheWaiting", "no")
        return REFUSAL if others else wait(timedelta(minutes=5))


PLUGINS = [
    type("Permit", (), {"permit": lambda *_: REFUSAL}),
    type("Waits", (), {"permit": lambda *_: wait(timedelta(minutes=5))}),
    type("TimesOut", (), {"permit": lambda *_: wait(timedelta(0))}),
    type("PreBind", (), {"pre_bind": lambda *_: error("no")}),
    type("Bind", (), {"bind": lambda *_: REFUSAL}),
    type("Reserve", (), {"reserve": lambda *_: REFUSAL, "unreserve": lambda *_: None}),
    RejectsTheWaiting,
]
CASES = [
    "SchedulingBasic/4Nodes_4Pods",
    "GangScheduling/4Nodes_2x3",
    "FairGangScheduling/4Nodes_2x3",
    "CPGGang/4Nodes_2x2x2",
    "PreemptionGang/4Nodes_2x2",
    "TreeBacklog/32Nodes_2x2x2",
]


def outcome_of(name, plugin):
    (case,) = find([name])
    return evolve(case, plugins=(plugin,)).trial().run(limit=30)


@pytest.mark.parametrize("plugin", PLUGINS)
@pytest.mark.parametrize("name", CASES)
def test_the_refused_pods_are_left_waiting(name, plugin):
    outcome = outcome_of(name, plugin)
    assert outcome.complete
    assert outcome._waiting > 0


def test_a_gang_that_fails_twice_is_still_bound():
    answers = iter([error("busy")] * 6)
    plugin = type("Flaky", (), {"pre_bind": lambda *_: next(answers, None)})
    assert len(outcome_of("GangScheduling/4Nodes_1x3", plugin).bindings) == 3


def test_a_refused_gang_hides_no_other():
    def permit(self, state, pod, node_name):
        return REFUSAL if pod.group_name == "gang-000000" else None

    assert len(outcome_of("FairGangScheduling/4Nodes_5x3", type("Mine", (), {"permit": permit})).bindings) == 12
