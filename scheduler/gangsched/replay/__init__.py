"""Replay: an event trace on a virtual clock.

``run.replay_trace`` opens a trace and applies the options. ``playing`` plays it on an ``Engine``, or ``job_level``
plays a plain job table without one. ``results`` turns the record of either into figures.
"""
