"""Timers advanced in batches against timers stepped one retry at a time."""

from __future__ import annotations

from random import Random

import pytest

from gangsched.engine.accel.retries.batches import Batches

SECOND = 1_000_000_000
DELAYS = (SECOND, 2 * SECOND, 4 * SECOND, 10 * SECOND)


@pytest.mark.parametrize("until, count, last", [(31, 0, 20), (32, 1, 31), (53, 2, 42), (54, 3, 53)])
def test_only_retries_before_the_target_time_are_skipped(until, count, last):
    timers = Batches()
    timers.add(((), "a"), 20 * SECOND, DELAYS[-1:], "first")

    assert timers.skip(20 * SECOND, until * SECOND, "later", 1) == count

    batch, skipped = timers.remove(((), "a"))
    assert (skipped, batch.last, batch.due) == (count, last * SECOND, (last + 11) * SECOND)


def test_a_batch_that_is_retried_in_parts_keeps_each_failure_and_joins_again():
    timers, now = Batches(), 11 * SECOND
    for name in "abcde":
        timers.add(((), name), 0, DELAYS[-1:], "first")

    assert timers.skip(now, now + 1, "ahead", 1, lambda batch: 2) == 2
    assert timers.remove(((), "c"))[1] == 0
    assert timers.skip(now, now + 1, "behind", 2) == 2

    assert [timers.remove(((), name))[0].failure for name in "ae"] == ["ahead", "behind"]
    timers.skip(now, 23 * SECOND, "again", 3)
    assert [batch.members for batch in timers.batches] == [[((), "b"), ((), "d")]]


@pytest.mark.parametrize("seed", range(10))
def test_each_tree_counts_its_own_retries(seed):
    rng, timers, now, stepped, total = Random(seed), Batches(), 0, {}, 0
    for name in map(str, rng.sample(range(100), 30)):
        timers.add(((), name), now, DELAYS, "")
        stepped[name] = (0, now)
        if rng.random() < 0.2:  # passed over: time goes by without retries
            now += rng.randrange(30) * SECOND
        until = now + rng.randrange(1, 60) * SECOND // 2
        total += timers.skip(now, until, "", 0)
        for key, (count, last) in stepped.items():
            while (due := max(now, (last + DELAYS[min(count, 3)]) // SECOND * SECOND + SECOND)) < until:
                count, last = count + 1, due
            stepped[key] = (count, last)
        now = until

    assert total == sum(count for count, _ in stepped.values())
    for name, expected in stepped.items():
        batch, count = timers.remove(((), name))
        assert (count, batch.last) == expected
