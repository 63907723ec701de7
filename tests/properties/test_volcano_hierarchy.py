"""Sessions under enableHierarchy, with a kept tree and skipped jobs, against the plain ones."""

from collections import Counter

import pytest

from gangsched.engine.accel.sessions.hierarchical_turns import HierarchicalTurns
from gangsched_framework.objects import QUEUE_NAME, Queue
from gangsched_plugins.volcano import drf
from tests.budget import in_ci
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
    [(0, 1, 3), in_ci(range(6)), pytest.param(range(6, 80), marks=pytest.mark.slow)],
    ids=["quick", "few", "many"],
)
def test_the_kept_tree_and_skipped_turns_change_no_decision(seeds, tmp_path, monkeypatch):
    seen = Counter()
    count_answers(monkeypatch, HierarchicalTurns, "_anybody_hopeful", seen)
    count_answers(monkeypatch, drf._Hierarchy, "catch_up", seen)

    for seed in seeds:
        seen.update(Departments(seed, tmp_path).play(50))

    assert seen["Bind"] > 50
    assert all(seen[name, answer] for name in ("_anybody_hopeful", "catch_up") for answer in (True, False))
