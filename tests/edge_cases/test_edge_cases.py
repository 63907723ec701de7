"""Each numbered edge case of the cycle and of fair sharing names a test, and each named test exists."""

import pytest

from tests.edge_cases.table import TABLES, markdown, rows

SHARES_NUMBERS = [
    *(f"DE{n}" for n in range(1, 11)),
    *(f"HE{n}" for n in range(1, 12)),
    *(f"HR{n}" for n in range(1, 7)),
    *(f"P{n}" for n in (*range(1, 6), "6a", "6b", *range(7, 20))),
    *(f"PF{n}" for n in range(1, 11)),
    *(f"E{n}" for n in (*range(1, 20), *range(20, 23), *range(46, 91))),
]
NOT_OURS = ["E18", "E19", "E51", "E83", "E84", "E88"]
"""Of actions and sessions of Volcano's that are not here."""


def test_every_edge_case_has_a_row():
    assert [int(number) for number, _, _ in rows("cycle")] == list(range(1, 195))
    assert [number for number, _, _ in rows("fairshare")] == SHARES_NUMBERS


@pytest.mark.parametrize("table, untested", [("cycle", ["91", "92"]), ("fairshare", NOT_OURS)])
def test_only_the_listed_cases_have_no_test(table, untested):
    assert [number for number, names, _ in rows(table) if not names] == untested


@pytest.mark.parametrize("table", TABLES)
def test_every_named_test_exists_and_is_printed(table):
    printed = markdown(table)
    assert [name for _, names, _ in rows(table) for name in names if f".py::{name}`" not in printed] == []
