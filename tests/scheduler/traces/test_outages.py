"""A table of outages as people save it."""

import pytest

from gangsched import GangschedError
from gangsched.traces.outages import Outage, read_outages
from gangsched.traces.times import SECOND


def read(tmp_path, text):
    (tmp_path / "outages.csv").write_text(text, encoding="utf-8")
    return read_outages(tmp_path / "outages.csv", ["a1"])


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
