"""The tables of causes that a replay prints."""

import pytest

from gangsched.replay.results.causes.text import causes_text, hours, present


def split(evicted=0, **job_hours):
    """The jobs of each cause want two idle GPUs."""
    return {
        cause: dict(job_seconds=3600 * each, idle_gpu_seconds=7200 * each, after_eviction_seconds=3600 * evicted)
        for cause, each in job_hours.items()
    }


WHOLE = split(capacity=30, topology=0, order=10)
TABLE = """\
CAUSE      JOB HOURS   SHARE   IDLE GPU HOURS
capacity          30     75%               60   too little is free in total
order             10     25%               20   a reservation, an earlier job or a timer holds it"""
LEGEND = "job hours queued (idle GPU hours that those jobs wanted):"


def test_one_queue_has_no_table_of_its_own():
    assert causes_text(WHOLE, {"a": WHOLE}) == TABLE


def test_the_time_after_evictions_is_a_part_of_the_whole():
    text = causes_text(split(1, capacity=30, order=10), {})
    assert text == f"{TABLE}\nAfter evictions and failures: 2.0 job hours (5%)."


def test_queues_are_listed_by_their_time_in_line():
    text = causes_text(WHOLE, {"a": split(capacity=0, order=10), "b": split(capacity=30)})
    assert text.removeprefix(TABLE).splitlines()[2:] == [
        f"The {LEGEND}",
        "QUEUE   CAPACITY     ORDER",
        "b        30 (60)         0",
        "a              0   10 (20)",
    ]


@pytest.mark.parametrize("count, which", [(5, "The"), (6, "The 5 of 6 queues with the most")])
def test_at_most_five_queues_are_listed(count, which):
    title, _, *rows = causes_text(WHOLE, {f"q{at}": split(order=at) for at in range(count)}).splitlines()[4:]
    assert (title, [row[:2] for row in rows]) == (f"{which} {LEGEND}", [f"q{count - at}" for at in range(1, 6)])


def test_a_cause_is_shown_if_it_took_time_in_any_run():
    assert present([split(capacity=0, order=0), split(capacity=1, order=0, boot=1)]) == ["capacity", "boot"]


@pytest.mark.parametrize(
    "seconds, text",
    [(0, "0"), (17, "<0.01"), (18, "0.01"), (1800, "0.50"), (3600, "1.0"), (34_200, "9.5"), (36_000, "10")],
)
def test_hours_have_about_two_digits(seconds, text):
    assert hours(seconds) == text
