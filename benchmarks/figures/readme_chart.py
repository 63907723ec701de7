"""Draws the chart of docs/guides/studies.md from the output of that page's study of gangs.

gangsched compare … -o json | python -m benchmarks.figures.readme_chart > docs/resamples.svg
"""

from __future__ import annotations

import json
import sys
from typing import Any

from matplotlib.figure import Figure

METRIC = "delay_mean"
TICKS = (0.25, 0.5, 1, 2, 4, 8)


def chart(comparison: dict[str, Any]) -> Figure:
    """A row for each later run: its ratio to the first run in each resample, and the effect with its interval."""
    values = {(row["run"], row["seed"]): row[METRIC] for row in comparison["resamples"]}
    effects = [each for each in comparison["effects"] if each["metric"] == METRIC and each["value"] is None]
    figure = Figure(figsize=(7.5, 1.2 + 0.55 * len(effects)), layout="constrained")
    axes = figure.subplots()
    for row, effect in enumerate(effects):
        ratios = [
            value / values[effect["against"], seed] for (run, seed), value in values.items() if run == effect["run"]
        ]
        (dots,) = axes.plot(ratios, [row + 0.15] * len(ratios), "o", color="gray", alpha=0.6, markersize=4)
        interval = [effect["ci_low"], effect["on_trace"], effect["ci_high"]]
        (line,) = axes.plot(interval, [row - 0.1] * 3, "-s", color="tab:blue", markevery=[1], linewidth=2)
        if not row:
            figure.legend(
                (dots, line),
                ("one resample", "unchanged trace, 95 % interval"),
                loc="outside upper right",
                ncols=2,
                frameon=False,
            )
    axes.axvline(1, color="black", linewidth=0.8)
    axes.set(xscale="log", ylim=(len(effects) - 0.5, -0.5))
    axes.set_xlabel(f"mean delay, relative to {effects[0]['against']}")
    axes.set_xticks(TICKS, [f"× {tick:g}" for tick in TICKS])
    axes.set_yticks(range(len(effects)), [effect["run"] for effect in effects])
    axes.minorticks_off()
    axes.spines[["top", "right"]].set_visible(False)
    return figure


if __name__ == "__main__":
    chart(json.load(sys.stdin)).savefig(sys.stdout, format="svg", metadata={"Creator": None, "Date": None})
