"""A released import path for ``gangsched.replay.results.summary``."""

from gangsched.replay.results.summary import summarise

__all__ = ["summarise"]
