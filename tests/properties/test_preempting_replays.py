"""Replays with priorities, where jobs wait beside nominated pods: with the memo and skipped retries, and without."""

from random import Random

import pytest

from gangsched import replay_trace
from tests.properties.test_repeated_failures import seeds
from tests.scheduler.engine.accel.retries.test_skipper import ORDERS


def play(rows, out, *, fast, **options):
    reports = []

    def start(engine):
        engine.on_report.append(reports.append)
        if not fast:
            engine.core.accelerators.memo = None

    replay = replay_trace(rows, "3x8gpu", out=out, idle=fast, on_start=start, quiet=True, **options)
    log = sorted((out / "decisions.jsonl").read_text().splitlines())
    return (replay.summary["decisions_hash"], replay.summary["cycles"], replay.pods, log), len(reports)


@pytest.mark.quick(only=["0-default"])
@pytest.mark.parametrize("order", ["default", "proportion"])
@pytest.mark.parametrize("seed", seeds(range(2), range(2, 60)))
def test_cached_failures_change_nothing(tmp_path, seed, order):
    pick = Random(seed).choice
    choices = {"duration": (20, 47, 90), "gpus": (4, 4, 8, 16), "priority": (0, 0, 1, 5), "queue": "ab"}
    rows = [{"submit": 5 * i, **{name: pick(each) for name, each in choices.items()}} for i in range(24)]
    options = {"grace": pick((0, 30)), "until": pick((130, 400)), **ORDERS.get(order, {})}

    (fast, few), (plain, many) = (play(rows, tmp_path / str(on), fast=on, **options) for on in (True, False))

    assert fast == plain
    assert few <= many


def test_a_nomination_does_not_make_the_whole_backlog_retry(tmp_path):
    rows = [{"submit": 0, "duration": 999, "gpus": 8, "priority": 0}] * 100
    rows += [{"submit": 50, "duration": 999, "gpus": 8, "priority": 5}]

    (_, attempts, *_), cycles = play(rows, tmp_path / "run", fast=True, grace=30, until=100)

    assert attempts > 1000
    assert cycles < 130
