"""A plugin that declares nothing may keep state. It must get every call that it gets when no retry is skipped."""

from random import Random

import pytest

from gangsched import Settings, replay_trace
from gangsched_framework.api import GPU, unresolvable
from tests.budget import steps


class Agent:
    """Each answer depends on all earlier calls, so one call more or less changes the later ones."""

    calls = []

    def draw(self, point, pod, node_name):
        Agent.calls.append((point, pod.name, node_name))
        return Random(len(Agent.calls)).randrange(101)


class Scores(Agent):
    def score(self, state, pod, node):
        return self.draw("score", pod, node.name)


class Filters(Agent):
    def filter(self, state, pod, node):
        return unresolvable("not now") if self.draw("filter", pod, node.name) < 20 else None


class ScoresAfterPreScore(Scores):
    def pre_score(self, state, pod, nodes):
        self.draw("pre_score", pod, len(nodes))


class FiltersAfterPreFilter(Filters):
    def pre_filter(self, state, pod, nodes):
        self.draw("pre_filter", pod, len(nodes))
        return None, None


class ScoresAndReserves(Scores):
    reserves_always = True

    def reserve(self, state, pod, node_name):
        self.draw("reserve", pod, node_name)

    def unreserve(self, state, pod, node_name):
        self.draw("unreserve", pod, node_name)


class ScoresAfterPreEnqueue(Scores):
    def pre_enqueue(self, pod):
        self.draw("pre_enqueue", pod, "")


class CountsPods:
    """Declared, but it reads a node's pods, so its cached answers must count as calls."""

    locality = "node"

    def sign_pod(self, pod):
        return ()

    def filter(self, state, pod, node):
        return unresolvable("busy") if node.requested(GPU) == 3 else None


def jobs(seed, priorities):
    """An overloaded cluster in which gangs wait with no slot, one slot, or several."""
    draw, time, rows = Random(seed), 0, []
    for _ in range(24):
        time += draw.choice((0, 0, 1, 7, 20))
        gpus = draw.choice((1, 3, 4, 8, 8, 12, 16, 24, 32))
        row = {"submit": time, "duration": draw.choice((15, 40, 90)), "gpus": gpus}
        rows.append(row | {"priority": draw.choice(priorities), "minimum": draw.choice((1, None, None, None))})
    return rows


def play(rows, plugin, settings):
    """The decisions and the plugin's calls, and how many cycles really ran."""
    Agent.calls, reports = [], []

    def prepare(engine):
        engine._build(engine.config, settings, engine.registry)
        engine.on_report.append(reports.append)

    summary = replay_trace(rows, "4x8gpu", plugins=[plugin], quiet=True, on_start=prepare).summary
    return (summary["decisions_hash"], summary["cycles"], Agent.calls), len(reports)


@pytest.mark.quick(only=["Scores-True-one priority-quick"])
@pytest.mark.parametrize(
    "seeds",
    [steps(range(1, 2), range(2)), pytest.param(range(2, 30), marks=pytest.mark.slow)],
    ids=["quick", "many"],
)
@pytest.mark.parametrize("priorities", [(0,), (0, 0, 5)], ids=["one priority", "two priorities"])
@pytest.mark.parametrize(
    ("plugin", "skips"),
    [
        (Scores, True),
        (Filters, True),
        (ScoresAfterPreScore, True),
        (CountsPods, True),
        (FiltersAfterPreFilter, False),
        (ScoresAndReserves, False),
    ],
)
def test_the_plugin_gets_the_calls_of_the_plain_path(plugin, skips, priorities, seeds):
    # The oracle's preemption asks Filter about more nodes, so with priorities the baseline only runs every retry.
    plain = Settings(oracle=True) if len(priorities) == 1 else Settings(memo=False)
    skipped = 0
    for seed in seeds:
        rows = jobs(seed, priorities)
        found, few = play(rows, plugin, Settings(idle=True))
        expected, many = play(rows, plugin, plain)

        assert found == expected, seed
        skipped += many - few

    assert skipped > 50 if skips else skipped == 0


def test_a_score_plugin_gets_the_pre_enqueue_call_of_every_retry():
    # The oracle checks the members of a gang in another order, so the baseline only runs every retry.
    rows = jobs(0, (0,))
    found = play(rows, ScoresAfterPreEnqueue, Settings(idle=True))

    assert found == play(rows, ScoresAfterPreEnqueue, Settings(memo=False))
