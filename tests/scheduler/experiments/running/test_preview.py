"""What a comparison or a sweep finds out about its trace before the first replay."""

import json
from contextlib import closing
from pathlib import Path

import pytest

from gangsched import InputError, ReplayOptions
from gangsched.experiments.running.preview import Preview, check_fleets, check_outage_tables
from tests.scheduler.experiments.traces import DAY, native, pod

CHANCE, OUTAGES = "so the seeds vary only what a scheduler leaves to chance", "so the seeds vary only the outages"


def table(days):
    return [dict(submit=day * DAY, duration=1, gpus=1) for day in range(days + 1)]


def list_of_pods():
    own = pod("a")
    own["metadata"]["creationTimestamp"] = "2026-01-01T00:00:00Z"
    Path("pods.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": [own]}))
    return "pods.json"


def resampled(trace, asked=None, seeds=2, has_outages=False, **options):
    notes = []
    with closing(Preview(ReplayOptions(trace=trace, **options))) as preview:
        how = preview.resample(asked, range(1, seeds + 1), has_outages, notes.append)
    return how, *(str(note).removeprefix("warning: ") for note in notes)


@pytest.mark.parametrize(
    "days, options, want",
    [
        (2, {}, ("days",)),
        (
            2,
            dict(seeds=3),
            (
                "days",
                "each seed shuffles the trace's 2 whole days, but there are only 2 possible orders, so some seeds "
                "replay the same order",
            ),
        ),
        (1, {}, ("chance", f"the trace has fewer than two whole days to reorder, {CHANCE}")),
        (5, dict(load=2, until="1d"), ("days",)),
        (1, dict(has_outages=True), ("none", f"the trace has fewer than two whole days to reorder, {OUTAGES}")),
        (
            5,
            dict(until="1d"),
            ("chance", f"up to the time of --until, the trace has fewer than two whole days to reorder, {CHANCE}"),
        ),
        (0, dict(asked="jobs", has_outages=True), ("jobs",)),
        (14, dict(asked="weeks"), ("weeks",)),
    ],
)
def test_seeds_shuffle_the_days_of_a_table_that_has_enough(days, options, want):
    assert resampled(table(days), **options) == want


def test_the_seeds_of_a_native_trace_move_no_job():
    trace = native((0, pod("a")))
    warning = (
        f"the seeds cannot vary this trace's jobs, {OUTAGES} instead; to reorder the jobs of an event trace, "
        "add --resample days or weeks"
    )
    assert resampled(trace, "jobs", has_outages=True) == ("none", warning)
    assert [resampled(trace, asked) for asked in ("none", "chance")] == [("none",), ("chance",)]


@pytest.mark.parametrize(
    "asked, has_outages, want",
    [
        ("jobs", False, ("jobs",)),
        ("jobs", True, ("jobs",)),
        (None, True, ("none", f"the trace has fewer than two whole days to reorder, {OUTAGES}")),
    ],
)
def test_the_jobs_of_a_list_are_drawn_only_on_request(asked, has_outages, want):
    assert resampled(list_of_pods(), asked, has_outages=has_outages) == want


def test_the_trace_is_read_with_the_format_the_columns_and_the_leniency_of_its_replay():
    Path("odd.csv").write_text("at,took,cards,colour\n0,1,1,a\nsoon,1,1,b\n")
    options = dict(trace="odd.csv", columns="submit=at,duration=took,gpus=cards")
    with closing(Preview(ReplayOptions(**options, format="auto", lenient=True))) as preview:
        assert [preview.column(by) for by in ("cards", "colour")] == ["gpus", "colour"]
        with pytest.raises(InputError, match='"at"'):
            preview.column("at")
    with pytest.raises(InputError, match=r"odd\.csv:3"), closing(Preview(ReplayOptions(**options))) as preview:
        preview.column("colour")
    with pytest.raises(InputError, match=r"odd\.csv:1"):
        Preview(ReplayOptions(trace="odd.csv", format="native"))


def test_a_pool_alone_needs_no_price_for_the_default_nodes():
    pool = dict(trace="jobs.csv", pool="0..1x8gpu,model=B", price="B=1")
    check_fleets([ReplayOptions(**pool)])
    with pytest.raises(InputError, match="--price A=AMOUNT"):
        check_fleets([ReplayOptions(**pool, nodes="1x8gpu,model=A")])


@pytest.mark.parametrize(
    "bad, good",
    [
        (dict(add_nodes=["1x8gpu,model=B"]), dict(add_nodes=["1x8gpu,model=A"])),
        (dict(price={"B": 1}), dict(price={"A": 1})),
    ],
)
def test_every_fleet_is_checked_that_differs_in_more_than_its_counts(bad, good):
    common = dict(trace="jobs.csv", nodes="1x8gpu,model=A", price="A=1")
    with pytest.raises(InputError, match="=AMOUNT"):
        check_fleets([ReplayOptions(**common | each) for each in (bad, good)])


def test_every_table_of_outages_is_checked():
    tables = [[dict(node="node-1", down=down, up=99)] for down in ("soon", 1)]
    runs = [ReplayOptions(trace="jobs.csv", failures=each) for each in (*tables, None)]
    check_outage_tables(runs[1:])
    with pytest.raises(InputError, match="soon"):
        check_outage_tables(runs)
