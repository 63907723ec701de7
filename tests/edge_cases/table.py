"""Print the tests that cover each numbered edge case: ``python -m tests.edge_cases.table cycle|fairshare``.

``cycle.csv`` follows chapter 8 of the PodGroup scheduling specification. ``fairshare.csv`` follows the worked examples
and edge cases of the fair-share specification. A remark says where gangsched differs, or why a case has no test.
"""

import argparse
import csv
from pathlib import Path

from tests.locate import locate

TABLES = ("cycle", "fairshare")


def rows(table):
    """(case number, test names, remark) for each case."""
    with (Path(__file__).parent / f"{table}.csv").open(encoding="utf-8", newline="") as stream:
        return [(row["case"], row["tests"].split(), row["remark"]) for row in csv.DictReader(stream)]


def markdown(table):
    lines = ["| Case | Tests | Remark |", "|---|---|---|"]
    for number, names, remark in rows(table):
        tests = " ".join(f"`{test}`" for name in names for test in locate(name))
        lines.append(f"| {number} | {tests} | {remark} |")
    return "\n".join(lines)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("table", choices=TABLES)
    print(markdown(parser.parse_args().table))
