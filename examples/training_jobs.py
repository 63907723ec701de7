"""Print a synthetic table of training jobs, for the studies that need more wide jobs than the Philly trace has.

    python examples/training_jobs.py > synthetic.csv

The sizes and durations are made up, and describe no real cluster. The jobs suit about 32 nodes of 8 GPUs.
"""

from __future__ import annotations

import argparse
import csv
import math
import random
import sys
from collections.abc import Iterator

COLUMNS = ("name", "role", "submit", "duration", "pods", "gpus", "minimum")
MEAN_GAP = 1500
"""Seconds between two arrivals."""
SHORTEST, LONGEST = 1200, 12 * 3600
NODES_OF_A_JOB = (1, 1, 1, 2, 2, 2, 4, 4, 4, 8)


def rows(count: int, seed: int) -> Iterator[tuple[str | int, ...]]:
    """A fifth of the jobs have learners and actors. The actors, and all other jobs, can run on half of their pods."""
    draw = random.Random(seed).random  # the one method that Python keeps the same in every version
    submit = 0
    for number in range(count):
        duration = round(SHORTEST * (LONGEST / SHORTEST) ** draw())
        nodes = NODES_OF_A_JOB[int(draw() * len(NODES_OF_A_JOB))]
        if draw() < 0.2:
            yield f"rl-{number}", "actor", submit, duration, 2 * nodes, 8 * nodes, nodes
            yield f"rl-{number}", "learner", submit, duration, 1, 8, 1
        else:
            yield f"train-{number}", "", submit, duration, nodes, 8 * nodes, math.ceil(nodes / 2)
        submit += round(-MEAN_GAP * math.log(1 - draw()))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--jobs", type=int, default=300)
    parser.add_argument("--seed", type=int, default=1)
    arguments = parser.parse_args()
    csv.writer(sys.stdout, lineterminator="\n").writerows([COLUMNS, *rows(arguments.jobs, arguments.seed)])


if __name__ == "__main__":
    main()
