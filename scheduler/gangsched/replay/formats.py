"""A released import path for ``gangsched.traces.formats``."""

from gangsched.traces.formats import open_trace

__all__ = ["open_trace"]
