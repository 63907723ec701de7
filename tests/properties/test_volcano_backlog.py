"""Sessions over many job sizes, and over queues that come late, against the plain ones."""

from collections import Counter

import pytest

from gangsched.engine.accel.sessions import backlog
from gangsched_framework.objects import Queue
from tests.properties.test_volcano_sessions import BASE, Story


class ManySizes(Story):
    def __init__(self, seed, folder):
        super().__init__(seed, folder)
        sizes = [(self.draw.randrange(900, 3500), self.draw.randint(1, 9)) for _ in range(12)]
        self.templates = [BASE.requests(cpu=f"{cpu}m", memory=f"{memory}Gi").obj() for cpu, memory in sizes]

    def set_queue(self, name=None):
        """Queue c comes after its jobs."""
        if name != "c":
            self.apply(Queue(name or "c", weight=self.draw.randint(1, 3)))

    lone_pod = set_queue

    def check(self, engine, report, pods):
        self.seen.update(type(each).__name__ for each in report.decisions)


@pytest.mark.parametrize("seeds", [range(3), pytest.param(range(3, 50), marks=pytest.mark.slow)], ids=["few", "many"])
def test_rounded_groups_and_late_queues_change_no_decision(seeds, tmp_path, monkeypatch):
    monkeypatch.setattr(backlog, "FEW_GROUPS", 0)

    seen = sum((ManySizes(seed, tmp_path).play(40) for seed in seeds), Counter())

    assert seen["Bind"] > 20
