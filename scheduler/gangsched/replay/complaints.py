"""A released import path for ``gangsched.traces.complaints``."""

from gangsched.traces.complaints import Complaints

__all__ = ["Complaints"]
