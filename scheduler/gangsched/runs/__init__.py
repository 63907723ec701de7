"""Whole replays: ``replay_trace``, the tables of its result, and the run folder."""
