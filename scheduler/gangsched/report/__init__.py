"""Two released import paths: Prometheus metrics of shares, and the summary of a replay."""
