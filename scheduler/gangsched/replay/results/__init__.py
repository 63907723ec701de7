"""Turns the record of a replay into its summary, its tables and its run folder. Start at ``records.py``."""
