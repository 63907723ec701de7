"""Faster answers for Volcano sessions: cached node rankings, and jobs that are known to fail."""
