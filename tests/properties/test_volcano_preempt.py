"""preempt with its bound, against the plain action that tries every job on every node."""

from collections import Counter

import pytest
from attrs import evolve

from gangsched.engine.accel.sessions import backlog
from gangsched.engine.accel.sessions.preempt_bound import PreemptBound
from gangsched_framework.objects import QUEUE_NAME, Queue
from gangsched_framework.quantity import UNIT
from gangsched_framework.testing import make_pod_group
from tests.properties.test_volcano_sessions import SIMPLE, Story


class Ranked(Story):
    """A full cluster, three priorities, and tiers in which priority does or does not have the last word."""

    def configuration(self):
        draw = self.draw
        first = [{"name": "priority"}, {"name": "gang", "enablePreemptable": draw.random() < 0.3}]
        first += [{"name": "conformance"}] * (draw.random() < 0.7)
        if draw.random() < 0.3:
            draw.shuffle(first)
        quota = draw.choice([{"name": "proportion"}] * 2 + [{"name": "capacity"}])
        second = [{"name": "drf", "enablePreemptable": draw.random() < 0.2}, quota, {"name": "predicates"}]
        return {"actions": "enqueue, allocate, preempt, backfill", "tiers": [{"plugins": first}, {"plugins": second}]}

    def set_queue(self, name=None):
        capability = {"cpu": self.draw.choice((4, 7, 99)) * UNIT}
        self.apply(Queue(name or self.draw.choice("ab"), weight=self.draw.randint(1, 3), capability=capability))

    def submit(self, elastic=False):
        if elastic or self.draw.random() < 0.2:
            super().submit(elastic)
            return
        draw = self.draw
        for _ in range(draw.randint(1, 3)):
            name, size, template = f"j{next(self.names)}", draw.choice((1, 1, 2, 3)), draw.choice(SIMPLE)
            group = make_pod_group(name).min_count(size).priority(draw.choice((0, 0, 5, 9)))
            self.apply(group.annotation(QUEUE_NAME, draw.choice("aab")).created(self.fast.now).obj())
            for at in range(size):
                self.apply(evolve(template, group_name=name, name=f"{name}-t-{at}", uid=f"{name}-{at}"))

    def copy(self):
        """A copy would start with every job changed, and the bound rules out no changed job."""

    discard = copy

    def check(self, engine, report, pods):
        self.seen.update(type(each).__name__ for each in report.decisions)


@pytest.mark.quick(without=["few"])
@pytest.mark.parametrize("few_groups", [0, 16], ids=["rounded", "exact"])
@pytest.mark.parametrize("seeds", [range(4), pytest.param(range(4, 80), marks=pytest.mark.slow)], ids=["few", "many"])
def test_the_bound_changes_no_decision(seeds, few_groups, tmp_path, monkeypatch):
    monkeypatch.setattr(backlog, "FEW_GROUPS", few_groups)
    verdicts, rules_out = [], PreemptBound.rules_out
    monkeypatch.setattr(PreemptBound, "rules_out", lambda *args: verdicts.append(rules_out(*args)) or verdicts[-1])

    seen = sum((Ranked(seed, tmp_path).play(40) for seed in seeds), Counter())

    assert seen["Evict"] > 10
    assert set(verdicts) == {True, False}
