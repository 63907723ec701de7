"""The import path that plugins use for ``gangsched_framework.accounting.vectors``."""

from gangsched_framework.accounting.vectors import Vector, minus, plus, stored_amounts, times

__all__ = ["Vector", "minus", "plus", "stored_amounts", "times"]
