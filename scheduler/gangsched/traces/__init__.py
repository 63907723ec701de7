"""Reads traces and node lists of every format into one stream of events (docs/reference/traces.md)."""
