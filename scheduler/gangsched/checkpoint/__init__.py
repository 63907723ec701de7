"""Checkpoints: the exported state of an engine as a versioned data file (docs/reference/engine.md)."""
