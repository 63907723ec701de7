"""Plugins that decide which jobs may start ahead of the first waiting job."""

from gangsched_plugins.backfill.easy import EasyBackfill
from gangsched_plugins.backfill.no_backfill import NoBackfill

__all__ = ["EasyBackfill", "NoBackfill"]
