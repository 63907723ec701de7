"""Several replays at once: comparisons, sweeps and the HTML report."""
