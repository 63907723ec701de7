"""Plans the replays of a comparison or a sweep, and runs them in local processes or on Dask."""
