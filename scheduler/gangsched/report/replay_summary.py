"""A released import path for ``gangsched.replay.summary``."""

from gangsched.replay.summary import summarise

__all__ = ["summarise"]
