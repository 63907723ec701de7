"""A cache that follows a ChangeLog with a cursor always agrees with the owner of the log."""

from random import Random

import pytest

from gangsched_framework.state.change_log import ChangeLog


def test_a_cursor_reads_each_entry_once_and_none_when_it_must_rebuild():
    log = ChangeLog()
    cursor = log.cursor()
    assert (cursor.unread(), cursor.read(), cursor.read()) == (None, None, [])
    log.entries += [1, 1]
    assert (cursor.unread(), cursor.read(limit=2)) == (2, [1, 1])
    log.entries += [2, 3]
    assert (cursor.read(limit=1), cursor.read()) == (None, [])
    log.restart()
    assert cursor.read() is None


def test_only_a_read_triggers_deferred_work():
    calls = []
    cursor = ChangeLog(lambda: calls.append(1)).cursor()
    cursor.skip()
    assert (cursor.unread(), calls) == (0, [])
    assert (cursor.read(), calls) == ([], [1])


@pytest.mark.parametrize(("seen", "left"), [(False, []), (True, [5, -5])])
def test_rewind_drops_entries_unless_a_cursor_has_seen_them(seen, left):
    log = ChangeLog()
    mark = log.mark()
    log.entries.append(5)
    if seen:
        log.cursor().read()
    log.entries.append(-5)
    log.rewind(mark)
    assert log.entries == left


def test_cached_sums_stay_right_through_nested_trials_and_restarts():
    rng, log, total, trials = Random(0), ChangeLog(), 0, []
    sums = {log.cursor(): 0 for _ in range(3)}
    for _ in range(5000):
        step = rng.choices(("change", "begin", "end", "read", "restart"), (9, 6, 7, 5, 1))[0]
        if step == "change":
            log.entries.append(rng.randrange(1, 100))
            total += log.entries[-1]
        elif step == "begin":
            trials.append((log.mark(), total))
        elif step == "end" and trials:
            mark, before = trials.pop()
            log.entries.append(before - total)
            total = before
            log.rewind(mark)
        elif step == "restart":
            log.restart()
        else:
            cursor = rng.choice(list(sums))
            changes = cursor.read()
            sums[cursor] = total if changes is None else sums[cursor] + sum(changes)
            assert sums[cursor] == total
