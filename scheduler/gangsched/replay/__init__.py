"""Replay: an event trace on a virtual clock.

``open_trace`` reads a trace of any known format as a stream of events, ``Player`` plays it on an ``Engine``, the
``Ledger`` records what happened. ``run.replay_trace`` puts them together.
"""
