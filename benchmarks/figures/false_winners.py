"""How often ``compare`` names a winner where there is none, on histories with weekends and a rising load.

    python -m benchmarks.figures.false_winners [--histories 200] [--days 14]

Two teams draw their jobs from one process, and swap their weights. By symmetry, nothing changes for all jobs together.
"""

from __future__ import annotations

import argparse
import random
import tempfile
from collections import Counter
from pathlib import Path

from gangsched import Comparison, compare

DAY = 86_400
BUSIEST_GAP = 1700
"""The mean seconds between arrivals on a weekday at the end. They then ask for 1.4 times what the two nodes have."""
WEEKEND, FIRST_LOAD = 0.3, 0.5
QUEUE = "apiVersion: scheduling.volcano.sh/v1beta1\nkind: Queue\nmetadata: {{name: {}}}\nspec: {{weight: {}}}\n"


def history(seed: int, days: int) -> list[dict[str, object]]:
    """The load doubles from the first day to the last. A Saturday or a Sunday has 30 % of a weekday's jobs."""
    draw = random.Random(seed)
    first_weekday, length = draw.randrange(7), (days + 0.25) * DAY
    jobs, now = [], 0.0
    while now < length:
        is_weekend = (first_weekday + now // DAY) % 7 >= 5
        load = (FIRST_LOAD + (1 - FIRST_LOAD) * now / length) * (WEEKEND if is_weekend else 1)
        if draw.random() < load or not jobs:
            duration, gpus = int(1200 * 18 ** draw.random()), draw.choice([1, 2, 4, 4, 8, 8])
            jobs.append({"submit": int(now), "duration": duration, "gpus": gpus, "queue": draw.choice("ab")})
        now += draw.expovariate(1 / BUSIEST_GAP)
    return jobs


def null_comparison(seed: int, folder: Path, days: int, seeds: int = 8) -> Comparison:
    policies = {}
    for name, (a, b) in {"before": (4, 1), "after": (1, 4)}.items():
        file = folder / f"{name}.yaml"
        file.write_text(f"{QUEUE.format('a', a)}---\n{QUEUE.format('b', b)}")
        policies[name] = {"policy": "drf", "queues": str(file)}
    return compare(history(seed, days), "2x8gpu", policies=policies, seeds=seeds, quiet=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--histories", type=int, default=200)
    parser.add_argument("--days", type=int, default=14)
    options = parser.parse_args()
    clear: Counter[str] = Counter()
    with tempfile.TemporaryDirectory() as folder:
        for seed in range(options.histories):
            for effect in null_comparison(seed, Path(folder), options.days).effects:
                if effect["ci_low"] is not None:
                    clear[effect["metric"]] += effect["direction"] is not None
    for metric, count in clear.items():
        print(f"{metric}: a false clear difference in {count} of {options.histories}")


if __name__ == "__main__":
    main()
