"""Kueue's objects: ``objects`` reads them, and ``store`` keeps them for an engine's host."""
