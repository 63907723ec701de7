"""Searches cached node results in node order: for sampling, upstream's node order and plugins called per node."""
