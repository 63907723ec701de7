"""Sessions under enableHierarchy, with a kept tree and skipped jobs, against the plain ones."""

from collections import Counter
from random import Random
from unittest.mock import patch

import pytest

from benchmarks.job_tables import departments
from benchmarks.switches import OFF
from gangsched import replay_trace
from gangsched.engine.accel.sessions.hierarchical_turns import HierarchicalTurns
from gangsched_framework.objects import QUEUE_NAME, Queue
from gangsched_plugins.volcano import drf
from tests.budget import first, steps
from tests.properties.test_volcano_preempt import Ranked

QUEUES = "abcdef"
PATHS = ("root/{}", "root/x/{}", "root/x/{}", "root/y/{}", "root/y/z/{}")


class Departments(Ranked):
    """Six queues at different depths, so that their order is not transitive. Some disagree about a level's weight."""

    def __init__(self, seed, folder):
        self.disagree = seed % 4 == 3
        super().__init__(seed, folder)
        for name in QUEUES:
            self.set_queue(name)
            self.set_node()

    def configuration(self):
        draw = self.draw
        second = [{"name": "drf", "enableHierarchy": True}, {"name": "predicates"}]
        second += [{"name": "overcommit"}] * (draw.random() < 0.5)
        actions = "enqueue, allocate, backfill" + draw.choice(("", "", ", reclaim", ", preempt"))
        return {
            "actions": actions,
            "tiers": [{"plugins": [{"name": "priority"}, {"name": "gang"}]}, {"plugins": second}],
        }

    def set_queue(self, name=None):
        name = name or self.draw.choice(QUEUES)
        path = self.draw.choice(PATHS).format(name)
        inner = [self.draw.randint(1, 4) if self.disagree else 2 for _ in path.split("/")[1:-1]]
        weights = "/".join(map(str, (1, *inner, self.draw.randint(1, 3))))
        self.apply(Queue(name, annotations={"volcano.sh/hierarchy": path, "volcano.sh/hierarchy-weights": weights}))

    def apply(self, *objects):
        for obj in objects:
            if QUEUE_NAME in getattr(obj, "annotations", ()):
                obj.annotations[QUEUE_NAME] = self.draw.choice(QUEUES)
        super().apply(*objects)


def count_answers(monkeypatch, cls, name, seen):
    method = getattr(cls, name)

    def counted(*args):
        answer = method(*args)
        seen[name, answer] += 1
        return answer

    monkeypatch.setattr(cls, name, counted)


@pytest.mark.parametrize(
    "seeds",
    [steps((0, 1, 3), range(6)), pytest.param(range(6, 80), marks=pytest.mark.slow)],
    ids=["quick", "many"],
)
def test_the_kept_tree_and_skipped_turns_change_no_decision(seeds, tmp_path, monkeypatch):
    seen = Counter()
    count_answers(monkeypatch, HierarchicalTurns, "_anybody_hopeful", seen)
    count_answers(monkeypatch, drf._Hierarchy, "catch_up", seen)

    for seed in seeds:
        seen.update(Departments(seed, tmp_path).play(50))

    assert seen["Bind"] > 50
    assert all(seen[name, answer] for name in ("_anybody_hopeful", "catch_up") for answer in (True, False))


def reclaiming(rows):
    """Return the decisions of a replay without the plugin gang, and how often drf was asked for victims."""
    plugins = [{"name": "priority"}, {"name": "drf", "enableHierarchy": True}, {"name": "predicates"}]
    config = {"actions": "allocate, reclaim", "tiers": [{"plugins": plugins}]}
    asked, reclaimable = [], drf.Drf._reclaimable

    def counted(plugin, task, candidates):
        if not plugin._session.explaining:  # an explanation takes no shortcut
            asked.append(task)
        return reclaimable(plugin, task, candidates)

    with patch.object(drf.Drf, "_reclaimable", counted):
        replay = replay_trace(rows, "3x8gpu", config=config, queues=departments(rows), until=25, quiet=True)
    return (replay.summary["decisions_hash"], replay.evictions), len(asked)


def test_equal_jobs_search_for_victims_once():
    rows = [{"submit": 0, "duration": 99, "gpus": 4, "queue": queue} for queue in "ab"]
    (_, with_few), (_, with_many) = reclaiming(rows * 6), reclaiming(rows * 12)
    assert with_many == with_few > 0


@pytest.mark.parametrize("seed", first(2, range(60)))
def test_shared_searches_change_no_victim(seed):
    pick = Random(seed).choice
    arrivals = [(time, queue) for time, queue in enumerate("abcd") for _ in range(4)]
    rows = [
        {"submit": 3 * time, "queue": queue, "duration": pick((10, 99)), "gpus": pick((2, 8, 8, 16, 24))}
        for time, queue in arrivals
    ]
    fast, few = reclaiming(rows)
    with OFF["columns"]():
        plain, many = reclaiming(rows)
    assert fast == plain
    assert few < many
