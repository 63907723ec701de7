"""Reads an event trace in each of its forms, and moves its jobs for ``--load`` and ``--resample``."""
