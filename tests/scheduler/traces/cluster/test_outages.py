"""A table of outages as people save it."""

import pytest

from gangsched import GangschedError
from gangsched.traces.cluster.outage_times import Calendar
from gangsched.traces.cluster.outages import Outage, read_outages
from gangsched.traces.times import SECOND
from gangsched_framework.testing import make_node

HOUR = 3600 * SECOND
MONDAY = Calendar(1772438400 * SECOND)  # 2026-03-02 08:00
NODES = {
    name: make_node(name).label("rack", rack).label("nvidia.com/gpu.product", model).obj()
    for name, rack, model in (("a1", "r1", "A100"), ("a2", "r1", "H100"), ("a3", "r2", "H100"))
}


def read(tmp_path, text, calendar=None, tell=lambda _: None):
    (tmp_path / "outages.csv").write_text(text, encoding="utf-8")
    return read_outages(tmp_path / "outages.csv", NODES, calendar, tell)


@pytest.mark.parametrize(
    "text",
    [
        "node,down,up\nA1,1500,4000.5\nTotal,1500,4000.5",
        'node,down,up\na1,"1,500","4,000.5"',
        "node;down;up\na1;1.500;4.000,5",
        "node,down,up\na1,25m,1:06:40.5",
    ],
)
def test_times_are_read_as_in_a_job_table(tmp_path, text):
    assert read(tmp_path, text) == [Outage("a1", 1500 * SECOND, 4000 * SECOND + SECOND // 2)]


@pytest.mark.parametrize("row, cause", [("a1;1.500;4.000", "thousands separator"), ("a1;1740000000;", "Unix time")])
def test_a_time_that_could_be_misread_is_refused(tmp_path, row, cause):
    with pytest.raises(GangschedError, match=f"outages.csv:2: down: .*{cause}"):
        read(tmp_path, f"node;down;up\n{row}")


def test_a_huge_up_still_means_never(tmp_path):
    assert read(tmp_path, "node,down,up\na1,5,999999999", MONDAY) == [Outage("a1", 5 * SECOND, 999999999 * SECOND)]


@pytest.mark.parametrize(
    ("row", "order"),
    [
        ("2026-03-02 09:00,2026-03-02 10:00,2026-03-13", ""),
        ("2026-03-02T10:00:00+01:00,2026-03-02T10:00:00Z,2026-03-13T00:00:00Z", ""),
        ("3/2/2026 9:00 AM,3/2/2026 10:00 AM,3/13/2026", ""),
        ("02/03/2026 09:00,02/03/2026 10:00,13/03/2026", "mdy"),  # the table's own evidence wins
        ("02/03/2026 09:00,02/03/2026 10:00,2026-03-13", "dmy"),
        ("1772442000,1772445600,1773360000", ""),
    ],
)
def test_dates_count_from_the_start_of_the_trace(tmp_path, row, order):
    outages = read(tmp_path, f"node,cordon,down,up\na1,{row}", MONDAY._replace(date_order=order))
    assert outages == [Outage("a1", 2 * HOUR, 256 * HOUR, cordon=HOUR, is_dated=True)]


def test_an_outage_is_cut_at_the_start_of_the_trace(tmp_path):
    notes = []
    rows = "a1,2026-03-01,2026-03-02,2026-03-02 09:00\na2,,2026-03-01,2026-03-02 08:00\na3,,2026-03-01,"
    outages = read(tmp_path, f"node,cordon,down,up\n{rows}", MONDAY, notes.append)
    assert outages == [Outage("a1", 0, HOUR, cordon=0, is_dated=True), Outage("a3", 0, None, is_dated=True)]
    assert str(notes[-1]) == "  warning: 1 outage ends before the trace begins, so the replay leaves it out"


@pytest.mark.parametrize(
    ("cell", "names"),
    [
        ("a[1-2]", ["a1", "a2"]),
        ('"A[1,3]"', ["a1", "a3"]),
        ('"a1, a3, a1"', ["a1", "a3"]),
        ("rack=r1", ["a1", "a2"]),
        ("model = H100", ["a2", "a3"]),
        ('"rack=r1,model=H100"', ["a2"]),
    ],
)
def test_a_cell_may_name_several_nodes(tmp_path, cell, names):
    outages = read(tmp_path, f"node,down,up\n{cell},1,2")
    assert [name for outage in outages for name in outage.nodes_among(NODES)] == names


@pytest.mark.parametrize(
    ("rows", "calendar", "message"),
    [
        ("a1,,2026-03-02 10:00,", None, ":2: down: .*the trace has no dates"),
        ("a1,,2026-02-30 10:00,", MONDAY, ":2: down: .*day (is out of|30 must be in) range"),
        ("a1,,03/04/2026 10:00,", MONDAY, ":2: down: .*the day or the month may come first"),
        ("a1,,2026-03-02 10:00,12:00:00", MONDAY, ":2: up: .*because the first down is a date"),
        ("a1,,2026-03-02 10:00,2h", MONDAY, ":2: up: .*because the first down is a date"),
        ("a1,,1h,2h\na2,,2026-03-02 10:00,", MONDAY, ":3: down: .*because the first down is no date"),
        ("a1,,2026-03-02 10:00,2026-03-02 09:00", MONDAY, ":2: up: .*a time from 2026-03-02 10:00 on"),
        ("a1,,2025-03-02 10:00,2025-03-02 12:00", MONDAY, ":2: every outage ends before .* 2026-03-02 08:00:00 UTC"),
        ("a1,3h,2h,4h", None, ":2: cordon: .*a time until 2h"),
        ("a1,yes,2h,4h", None, ":2: cordon: "),
        ("a1,1h,,4h", None, ":2: down: "),
        ("a[1-4],,1,2", None, ':2: node: found text "a4"'),
        ("a[2-1],,1,2", None, ":2: node: .*a range such as"),
        ("a[1-2000000],,1,2", None, ":2: node: .*at most 1,000,000"),
        ("rack=r9,,1,2", None, ":2: node: no node has .*the values of rack are r1"),
        ("row=r1,,1,2", None, ":2: node: no node has .*their labels are .*rack"),
        ('"rack=r2,model=A100",,1,2', None, ":2: node: no node has .*its own row"),
        ("rack!=r1,,1,2", None, ":2: node: .*such as rack=r2"),
    ],
)
def test_a_bad_row_gets_one_error(tmp_path, rows, calendar, message):
    with pytest.raises(GangschedError, match=f"outages.csv{message}"):
        read(tmp_path, f"node,cordon,down,up\n{rows}", calendar)


def test_the_notes_name_the_columns_that_were_read_and_the_others(tmp_path):
    notes = []
    read(tmp_path, "Node,Drain,Down,Up,ticket\na1,1,2,3,x", tell=notes.append)
    assert notes[1:] == ["  columns: node=Node, down=Down, up=Up", "  these columns are not read: Drain, ticket"]


@pytest.mark.parametrize(
    ("row", "load", "warning"),
    [("46083.5,46083.75", 1, "a spreadsheet's dates"), ("2026-03-03,", 2, "--load moves the jobs but not the outages")],
)
def test_times_that_may_not_be_meant_get_a_warning(tmp_path, row, load, warning):
    notes = []
    read(tmp_path, f"node,down,up\na1,{row}", MONDAY._replace(load=load), notes.append)
    assert warning in notes[-1].text
