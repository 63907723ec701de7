"""The import path that plugins use for ``gangsched_framework.state.snapshot``."""

from gangsched_framework.state.snapshot import ALL_NODES, Snapshot, Step, Trial

__all__ = ["ALL_NODES", "Snapshot", "Step", "Trial"]
