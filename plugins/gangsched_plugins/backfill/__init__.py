"""Plugins that decide which jobs may start ahead of others."""

from gangsched_plugins.backfill.easy import EasyBackfill
from gangsched_plugins.backfill.no_backfill import NoBackfill

__all__ = ["EasyBackfill", "NoBackfill"]
