"""Checkpoints: the exported state of an engine as a versioned data file (docs/guides/checkpoints.md)."""
