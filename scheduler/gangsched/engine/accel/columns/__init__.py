"""Filters and scores all nodes at once, and caches the result for identical pods."""
