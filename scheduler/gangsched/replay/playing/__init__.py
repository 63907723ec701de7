"""Plays a trace on an engine, and records what happens. Start at ``player.py``; the ``Ledger`` is the record."""
