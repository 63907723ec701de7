"""Volcano sessions: the second scheduling algorithm over the same cluster (docs/reference/volcano.md)."""
